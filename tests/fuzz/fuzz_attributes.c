/*
 * fuzz_attributes.c - any bytes as changes of a topic's attributes: as JSON if they are some, else as "+k=v,-k". What
 * is accepted can be read back, and a request without changes leaves it as it is.
 */
#include "broker/pipeline/config/attributes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Values are compared, not texts: a byte that is no UTF-8 is written as an escape first, and as U+FFFD itself then. */
static void check_kept(const char *attributes)
{
    char again[ATTRIBUTES_JSON_SIZE];
    struct json_doc *first, *second;
    ENSURE(attributes_change(attributes, STR(""), NULL, again, NULL) == 0);
    ENSURE(json_parse(str_of(attributes), 100, &first, NULL) == 0);
    ENSURE(json_parse(str_of(again), 100, &second, NULL) == 0);
    for (const struct json *a = json_root(first)->first, *b = json_root(second)->first; a || b;
         a = a->next, b = b->next)
        ENSURE(a && b && str_eq(a->key, b->key) && str_eq(a->text, b->text));
    json_free(first);
    json_free(second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str text = {(const char *)data, size};
    struct json_doc *doc;
    const struct json *map = json_parse(text, 1000, &doc, NULL) == 0 ? json_root(doc) : NULL;
    char after[ATTRIBUTES_JSON_SIZE];
    struct err err;
    if (attributes_change("{\"durability\":\"strict\"}", map ? STR("") : text, map, after, &err) == 0 &&
        *after)
        check_kept(after);
    json_free(doc);
    return 0;
}
