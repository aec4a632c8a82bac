/* tally_record.c - see tally_record.h. */
#include "client/telemetry/tally_record.h"

#include "client/message/wire.h"
#include "common/json/json_put.h"

#define VERSION       1
#define ID_TAIL_CHARS 12u

static const char *const names[TALLY_COUNTS] = {
    [TALLY_ACKNOWLEDGED] = "acknowledged",
    [TALLY_REPEATED] = "repeated",
    [TALLY_FAILED] = "failed",
    [TALLY_ONEWAY] = "oneway",
    [TALLY_SPOOLED] = "spooled",
    [TALLY_REPLAYED] = "replayed",
    [TALLY_FOUND] = "found",
    [TALLY_SET_ASIDE] = "setAside",
    [TALLY_DELIVERED] = "delivered",
    [TALLY_FINISHED] = "finished",
    [TALLY_GIVEN_BACK] = "givenBack",
    [TALLY_DUPLICATE] = "duplicate",
};

uint32_t tally_bin(struct str id)
{
    if (id.len <= ID_TAIL_CHARS)
        return 0;
    return (uint32_t)java_hash((struct str){id.p, id.len - ID_TAIL_CHARS}) % TALLY_BINS;
}

void tally_record_begin(struct jw *w, const struct tally_head *head)
{
    jw_object(w);
    jw_put_i64(w, "version", VERSION);
    jw_put_str(w, "client", head->client);
    jw_put_i64(w, "life", head->life);
    jw_put_i64(w, "sequence", head->sequence);
    jw_put_i64(w, "nextMillis", head->next_ms);
    jw_put_i64(w, "uncounted", head->uncounted);
    jw_put_i64(w, "previous", head->previous);
    jw_put_i64(w, "previousMillis", head->previous_ms);
    jw_put_array(w, "rows");
}

void tally_record_put(struct jw *w, const struct tally_row *row)
{
    jw_object(w);
    jw_put_i64(w, "row", row->number);
    jw_put_str(w, "topic", row->about.topic);
    jw_put_i64(w, "minute", row->about.minute);
    if (row->about.group.len > 0) {
        jw_put_str(w, "group", row->about.group);
        jw_put_str(w, "tags", row->about.tags);
    } else {
        jw_put_i64(w, "bin", row->about.bin);
    }
    for (int i = 0; i < TALLY_COUNTS; i++)
        if (row->counts[i] > 0)
            jw_put_i64(w, names[i], row->counts[i]);
    jw_end_object(w);
}

void tally_record_end(struct jw *w)
{
    jw_end_array(w);
    jw_end_object(w);
}

/* An absent number is 0. */
static bool read_number(const struct json *object, const char *key, int64_t *out)
{
    const struct json *node = json_get(object, key);
    *out = node ? json_i64(node, -1) : 0;
    return *out >= 0 && *out < TALLY_NUMBER_MAX;
}

/* An absent text is empty. */
static bool read_name(const struct json *object, const char *key, struct str *out)
{
    struct str text = json_get_str(object, key);
    *out = text.len > 0 ? text : STR("");
    return out->len <= TALLY_NAME_MAX && !memchr(out->p, '\0', out->len);
}

bool tally_record_read_head(const struct json *report, struct tally_head *out, const struct json **first_row)
{
    *first_row = json_first(report, "rows");
    return json_get_i64(report, "version", 0) == VERSION && read_name(report, "client", &out->client) &&
           read_number(report, "life", &out->life) && read_number(report, "sequence", &out->sequence) &&
           read_number(report, "nextMillis", &out->next_ms) &&
           read_number(report, "uncounted", &out->uncounted) &&
           read_number(report, "previous", &out->previous) &&
           read_number(report, "previousMillis", &out->previous_ms);
}

bool tally_record_read_row(const struct json *row, struct tally_row *out)
{
    int64_t bin;
    for (int i = 0; i < TALLY_COUNTS; i++)
        if (!read_number(row, names[i], &out->counts[i]))
            return false;
    if (!read_number(row, "bin", &bin) || bin >= TALLY_BINS)
        return false;
    out->about.bin = (uint32_t)bin;
    return read_number(row, "row", &out->number) && read_number(row, "minute", &out->about.minute) &&
           read_name(row, "topic", &out->about.topic) && out->about.topic.len > 0 &&
           read_name(row, "group", &out->about.group) && read_name(row, "tags", &out->about.tags);
}
