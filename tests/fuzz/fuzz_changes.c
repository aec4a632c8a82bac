/* fuzz_changes.c - arbitrary bytes as an answer to STATS_CHANGES. Required: a record that is read can be written, and
 * reads the same again. */
#include "common/protocol/changes.h"

static void round_trip(const struct change *c)
{
    struct bld out = bld_of(4096);
    struct change again;
    change_write(&out, c);
    struct rd r = rd_of(out.b->data, out.b->len);
    ENSURE(change_read(&r, &again) == 0 && rd_left(&r) == 0);
    ENSURE(again.kind == c->kind && str_eq(again.name, c->name));
    ENSURE(c->kind != CHANGE_PLACE || memcmp(&again.place, &c->place, sizeof c->place) == 0);
    bld_drop(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    struct rd page = rd_of(input, len);
    struct change c;
    while (change_read(&page, &c) == 0) {
        if (c.kind < CHANGE_KINDS)
            round_trip(&c);
    }
    return 0;
}
