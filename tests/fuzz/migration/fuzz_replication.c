/* fuzz_replication.c - arbitrary bytes from a RocketMQ master's replication port, or as a DLedger entry. Every record
 * must be intact and at its position, and a stream without a fault must give the same records however it is cut. */
#include <sys/param.h>

#include "tools/mqmigrate/live/dledger_entry.h"
#include "tools/mqmigrate/live/ha_stream.h"

#define FILE_BYTES 512u
#define FAILED     UINT64_MAX

static void check_record(const struct source_record *record, uint64_t position, uint64_t end)
{
    ENSURE(record->message.position == position && position + record->bytes.len == end);
    ENSURE(message_body_is_intact(&record->message));
}

static bool take_records(struct ha_stream *s)
{
    for (struct record r; ha_stream_peek(s, &r, NULL) == 0; ha_stream_skip(s, &r)) {
        if (r.kind == RECORD_SHORT)
            return true;
        ENSURE(r.size > 0);
        if (r.kind == RECORD_MESSAGE)
            check_record(&r.content, s->position, s->position + r.size);
    }
    return false;
}

/* Returns the position that was reached. */
static uint64_t replicate(struct str bytes, bool is_controller, size_t step)
{
    struct ha_stream s;
    ha_stream_init(&s, is_controller, FILE_BYTES, 0, 0);
    bool is_good = true;
    for (size_t at = 0; is_good && at < bytes.len; at += step)
        is_good = ha_stream_feed(&s, (struct str){bytes.p + at, MIN(step, bytes.len - at)}, NULL) == 0 &&
                  take_records(&s);
    uint64_t position = is_good ? s.position : FAILED;
    ha_stream_free(&s);
    return position;
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    struct str bytes = {(const char *)input, len};
    for (int is_controller = 0; is_controller < 2; is_controller++)
        ENSURE(replicate(bytes, is_controller, len) == replicate(bytes, is_controller, 1 + len % 17));
    struct dledger_entry entry;
    struct err err;
    if (dledger_entry_parse(bytes, 0, &entry, &err) == 0 && entry.body)
        check_record(&entry.record, entry.position + RECORD_ENTRY_BYTES, entry.end);
    buf_unref(entry.body);
    return 0;
}
