/*
 * fuzz_content.c - reads arbitrary bytes as a query and, behind the first NUL, as a body. The query is tried as a text
 * and as a field. An ASCII text must be found in a body that has it, and an excerpt must keep to its size.
 */
#include "admin/messages/content.h"
#include "common/base/cut.h"
#include "common/base/mem.h"

#define EXCERPT_BYTES 16U

/* Returns false only if a valid query has looked at the body, and found nothing. */
static bool may_match(struct content_query query, struct str body)
{
    struct content *c;
    struct err err;
    if (content_compile(&query, &c, &err) != 0)
        return true;
    enum content_verdict verdict = content_match(c, &(struct stored){.body = body});
    (void)content_match(c, &(struct stored){.body = STR("{}"), .properties = body});
    ENSURE(content_excerpt(c, body, EXCERPT_BYTES).text.len <= EXCERPT_BYTES);
    content_free(c);
    return verdict != CONTENT_NO_MATCH;
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    struct str body = {(const char *)input, len}, typed = str_cut(&body, '\0');
    char *query = mem_copy(typed.p, typed.len);
    bool is_ascii = true;
    for (size_t i = 0; i < typed.len; i++)
        is_ascii &= !(typed.p[i] & 0x80);
    bool is_in_body = body.len > 0 && memmem(body.p, body.len, query, typed.len);
    ENSURE(may_match((struct content_query){.text = query}, body) || !is_ascii || !is_in_body);
    (void)may_match((struct content_query){.field = query}, body);
    free(query);
    return 0;
}
