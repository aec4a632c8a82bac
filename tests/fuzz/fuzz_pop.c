/* fuzz_pop.c - any bytes as a receipt handle and as a batch ack. What is accepted must survive being written again. */
#include "common/protocol/pop.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_same_delivery(const struct pop_handle *a, const struct pop_handle *b)
{
    return a->queue_id == b->queue_id && a->offset == b->offset && a->pop_time_ms == b->pop_time_ms;
}

static void check_handle(struct str input)
{
    struct pop_handle handle, again;
    char text[POP_HANDLE_MAX];
    if (pop_handle_parse(input, &handle, NULL) != 0)
        return;
    ENSURE(pop_handle_parse((struct str){text, pop_handle_format(&handle, text)}, &again, NULL) == 0);
    ENSURE(is_same_delivery(&handle, &again) && str_eq(handle.broker, again.broker));
}

static void check_written(const struct pop_handle *handles, uint32_t count)
{
    static struct pop_batch_ack acks[POP_BATCH_ACKS_MAX];
    struct bld body = bld_of(1u << 20);
    struct json_doc *doc;
    uint32_t read;
    pop_batch_write(&body, STR("g"), STR("T"), handles, count);
    ENSURE(json_parse(buf_str(body.b), 20000, &doc, NULL) == 0);
    ENSURE(pop_batch_read(json_root(doc), acks, &read, NULL) == 0 && read == count);
    for (uint32_t i = 0; i < count; i++)
        ENSURE(is_same_delivery(&handles[i], &acks[i].handle));
    json_free(doc);
    bld_drop(&body);
}

static void check_batch(struct str input)
{
    static struct pop_batch_ack acks[POP_BATCH_ACKS_MAX];
    static struct pop_handle handles[POP_BATCH_ACKS_MAX];
    struct json_doc *doc;
    uint32_t count;
    if (json_parse(input, 20000, &doc, NULL) != 0)
        return;
    if (pop_batch_read(json_root(doc), acks, &count, NULL) == 0 && count > 0) {
        /* The writer wants each message once and in order, so the offsets are spread out. */
        for (uint32_t i = 0; i < count; i++) {
            handles[i] = acks[i].handle;
            handles[i].broker = STR("b");
            handles[i].offset = (i > 0 ? handles[i - 1].offset + 1 : 0) + acks[i].handle.offset % 512;
        }
        check_written(handles, count);
    }
    json_free(doc);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_handle((struct str){(const char *)data, size});
    check_batch((struct str){(const char *)data, size});
    return 0;
}
