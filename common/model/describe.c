/* describe.c - writes the rows as JSON, for the console's forms, the reference page and the test of all rows. */
#include "common/json/json_put.h"
#include "common/model/model.h"

static const char *const kinds[] = {"topic", "group", "quota", "role", "user", "retention"};
static const char *const types[] = {"switch", "number",  "word",      "text",   "topicName", "retentionTime",
                                    "share",  "numbers", "roleNames", "object", "attributes"};
static const char *const flags[] = {"fixed",           "needsArchive", "perMember",       "internal",
                                    "noEffect",        "ours",         "fixedInRocketMQ", "sinceRocketMQ5",
                                    "zeroIsUnlimited", "anyValue"};
static const char *const triggers[] = {NULL, "changed", "lower", "higher", "bitsAdded", "writeBitChanges"};

static void put_optional(struct jw *w, const char *key, const char *text)
{
    if (text)
        jw_put_cstr(w, key, text);
}

static void write_row(struct jw *w, const struct model_row *row)
{
    char text[MODEL_TEXT_SIZE];
    jw_object(w);
    jw_put_cstr(w, "kind", kinds[row->kind]);
    jw_put_cstr(w, "name", row->name);
    put_optional(w, "parent", row->parent ? model_name(row->parent) : NULL);
    jw_put_cstr(w, "field", model_field(row, text));
    jw_put_cstr(w, "type", types[row->type]);
    jw_put_cstr(w, "form", model_form(row, false, text));
    put_optional(w, "plain", row->plain);
    put_optional(w, "plainWords", row->plain_words);
    put_optional(w, "default", row->usual);
    put_optional(w, "initial", row->initial);
    put_optional(w, "words", row->words);
    jw_put_i64(w, "min", row->min);
    jw_put_i64(w, "max", row->max);
    jw_put_array(w, "flags");
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (row->flags & (1u << i))
            jw_cstr(w, flags[i]);
    jw_end_array(w);
    put_optional(w, "losesMessages", triggers[row->loses]);
    put_optional(w, "movesKeys", triggers[row->moves]);
    put_optional(w, "widensAccess", triggers[row->widens]);
    jw_put_cstr(w, "help", row->help);
    jw_end_object(w);
}

void model_describe(struct jw *w)
{
    jw_object(w);
    jw_put_array(w, "rows");
    for (enum model_kind kind = 0; kind < MODEL_KINDS; kind++)
        for (const struct model_row *row = model_rows(kind); row; row = model_next(row))
            write_row(w, row);
    jw_end_array(w);
    jw_end_object(w);
}
