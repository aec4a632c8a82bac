/* trace_record.c - see trace_record.h. One table says which fields each kind has, for writing and for reading. */
#include "client/telemetry/trace_record.h"

#include "common/base/cut.h"

#define FIELD_END      '\1'
#define RECORD_END     '\2'
#define FIELDS_MAX     16u /* behind the kind */
#define OLD_PUB_FIELDS 12u /* such a record has no offset id, and `success` in its place */

struct field {
    enum { FIELD_NONE, FIELD_TEXT, FIELD_NUMBER, FIELD_BOOL } type;
    size_t at; /* in struct trace_record */
};
#define TEXT(name)   {FIELD_TEXT, offsetof(struct trace_record, name)}
#define NUMBER(name) {FIELD_NUMBER, offsetof(struct trace_record, name)}
#define BOOL(name)   {FIELD_BOOL, offsetof(struct trace_record, name)}

static const struct layout {
    const char *name;
    uint32_t required; /* fields that the oldest clients write */
    struct field fields[FIELDS_MAX + 1];
} layouts[TRACE_KINDS] = {
    [TRACE_PUB] = {"Pub",
                   11,
                   {NUMBER(time_ms), TEXT(region), TEXT(group), TEXT(topic), TEXT(id), TEXT(tags), TEXT(keys),
                    TEXT(store_host), NUMBER(body_bytes), NUMBER(cost_ms), NUMBER(type), TEXT(offset_id),
                    BOOL(success), TEXT(client), NUMBER(attempts), TEXT(durability)}},
    [TRACE_SUB_BEFORE] = {"SubBefore",
                          6,
                          {NUMBER(time_ms), TEXT(region), TEXT(group), TEXT(request_id), TEXT(id),
                           NUMBER(retries), TEXT(keys), TEXT(client)}},
    [TRACE_SUB_AFTER] = {"SubAfter",
                         4,
                         {TEXT(request_id), TEXT(id), NUMBER(cost_ms), BOOL(success), TEXT(keys),
                          NUMBER(result), NUMBER(time_ms), TEXT(group)}},
    [TRACE_END_TRANSACTION] = {"EndTransaction",
                               12,
                               {NUMBER(time_ms), TEXT(region), TEXT(group), TEXT(topic), TEXT(id), TEXT(tags),
                                TEXT(keys), TEXT(store_host), NUMBER(type), TEXT(transaction_id),
                                TEXT(decision), BOOL(was_asked)}},
    [TRACE_RECALL] = {"Recall",
                      6,
                      {NUMBER(time_ms), TEXT(region), TEXT(group), TEXT(topic), TEXT(id), BOOL(success)}},
};

/* ---- writing ---- */

static void write_text(struct bld *out, struct str text)
{
    uint8_t *room = bld_room(out, text.len);
    for (size_t i = 0; room && i < text.len; i++)
        room[i] = text.p[i] == FIELD_END || text.p[i] == RECORD_END ? ' ' : (uint8_t)text.p[i];
}

void trace_record_write(struct bld *out, const struct trace_record *r)
{
    bld_str(out, str_of(layouts[r->kind].name));
    for (const struct field *f = layouts[r->kind].fields; f->type != FIELD_NONE; f++) {
        const void *value = (const char *)r + f->at;
        char digits[I64_TEXT_MAX];
        bld_bytes(out, &(char){FIELD_END}, 1);
        if (f->type == FIELD_TEXT)
            write_text(out, *(const struct str *)value);
        else if (f->type == FIELD_NUMBER)
            bld_bytes(out, digits, i64_text(*(const int64_t *)value, digits));
        else
            bld_str(out, *(const bool *)value ? STR("true") : STR("false"));
    }
    bld_bytes(out, &(char){RECORD_END}, 1);
}

/* ---- reading ---- */

/* Behind the kind; empty ones too. */
static uint32_t count_fields(struct str line)
{
    uint32_t count = 0;
    for (size_t i = 0; i < line.len; i++)
        count += line.p[i] == FIELD_END;
    return count;
}

static bool read_field(const struct field *f, struct str text, struct trace_record *r)
{
    void *value = (char *)r + f->at;
    int64_t number;
    if (f->type == FIELD_TEXT) /* Java and Go write "null" for what a message does not have */
        *(struct str *)value = str_is(text, "null") ? STR("") : text;
    else if (f->type == FIELD_BOOL)
        *(bool *)value = str_is(text, "true");
    else if (str_to_i64(text, &number) && number >= -TRACE_NUMBER_MAX && number <= TRACE_NUMBER_MAX)
        *(int64_t *)value = number;
    else
        return false;
    return true;
}

int trace_record_read(struct str *left, struct trace_record *r)
{
    struct str line = str_cut(left, RECORD_END);
    uint32_t present = count_fields(line);
    struct str name = str_cut(&line, FIELD_END);
    *r = (struct trace_record){.success = true};
    while (!str_is(name, layouts[r->kind].name))
        if (++r->kind == TRACE_KINDS)
            return ERR_UNSUPPORTED;
    const struct layout *l = &layouts[r->kind];
    uint32_t count = 0;
    /* An optional field that cannot be read ends the record: a newer client may have put something else there. */
    while (count < present && l->fields[count].type != FIELD_NONE &&
           read_field(&l->fields[count], str_cut(&line, FIELD_END), r))
        count++;
    if (r->kind == TRACE_PUB && count == OLD_PUB_FIELDS) {
        r->success = str_is(r->offset_id, "true");
        r->offset_id = STR("");
    }
    return count >= l->required ? 0 : ERR_MALFORMED;
}

bool trace_record_is_about(const struct trace_record *r, struct str id)
{
    for (struct str left = r->id; left.len > 0;)
        if (str_eq(str_cut(&left, ','), id))
            return true;
    return false;
}
