/* fuzz_rocketmq_record.c - arbitrary bytes as RocketMQ's commit log in both framings, and as its broker.conf. Required:
 * a record lies inside its bytes and its file, and a reader that has a byte less is told to wait for it. */
#include "tools/mqmigrate/source/record.h"
#include "tools/mqmigrate/store/broker_conf.h"

static void walk(struct str log, uint64_t file_bytes, enum record_framing framing)
{
    struct record r, part;
    for (uint64_t position = 0; position < log.len; position += r.size) {
        struct str rest = {log.p + position, log.len - position};
        if (record_check(rest, position, file_bytes, framing, &r, NULL) != 0 || r.kind == RECORD_ZEROS)
            return;
        ENSURE(r.size >= RECORD_HEAD_BYTES);
        ENSURE(file_bytes == 0 || position % file_bytes + r.size <= file_bytes);
        ENSURE(r.kind != RECORD_SHORT || (r.size > rest.len && r.size <= RECORD_BYTES_MAX));
        if (r.kind != RECORD_MESSAGE)
            continue;
        ENSURE(r.size <= rest.len && r.content.bytes.p + r.content.bytes.len == rest.p + r.size);
        ENSURE(log.p + r.content.message.position == r.content.bytes.p);
        ENSURE(record_check((struct str){rest.p, r.size - 1}, position, file_bytes, framing, &part, NULL) ==
               0);
        ENSURE(part.kind == RECORD_SHORT && part.size == r.size);
    }
}

/* No value can add a line to a file that is written from it. */
static void copy_settings(struct str text)
{
    struct broker_conf conf = {0}, copy = {0};
    struct bld written = bld_of(SIZE_MAX);
    int rc = broker_conf_parse(&conf, "input", text, NULL);
    for (uint32_t i = 0; rc == 0 && i < conf.count; i++)
        broker_conf_put(&written, "key", conf.settings[i].value);
    ENSURE(broker_conf_parse(&copy, "copy", buf_str(written.b), NULL) != 0 || copy.count <= 1);
    bld_drop(&written);
    broker_conf_release(&conf);
    broker_conf_release(&copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    struct str bytes = {(const char *)input, len};
    for (uint64_t file_bytes = 0; file_bytes <= 512; file_bytes += 512) {
        walk(bytes, file_bytes, RECORD_CLASSIC);
        walk(bytes, file_bytes, RECORD_DLEDGER);
    }
    copy_settings(bytes);
    return 0;
}
