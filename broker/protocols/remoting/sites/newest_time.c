/* newest_time.c - reads back from the end of the log, in growing steps; see newest_time.h. */
#include "broker/protocols/remoting/sites/newest_time.h"

#include <sys/param.h>

#include "broker/state/state.h"
#include "common/base/mem.h"
#include "dledger/store/record.h"
#include "dledger/store/store.h"

#define READ_BYTES  (1u << 20)
#define GROWTH      16u
#define ENTRIES_MAX 4096u

struct search {
    const struct front *f;
    void (*done)(void *arg, uint64_t wall_ms);
    void *arg;
    uint64_t entries, found_ms;
};

static void step(struct search *s);

static void finish(struct search *s)
{
    s->done(s->arg, s->found_ms);
    free(s);
}

static void on_loaded(void *arg, int err, struct buf *records, dl_index_t first, dl_index_t last)
{
    struct search *s = arg;
    uint64_t newest_ms = 0;
    struct record_head head;
    (void)first, (void)last;
    for (uint32_t at = 0; err == 0 && at < records->len && record_head_read(records->data + at, &head);
         at += head.len)
        if (head.kind >= DL_KIND_FIRST_APP)
            newest_ms = MAX(newest_ms, state_entry_time(head.kind, records->data + at + DL_RECORD_HEAD,
                                                        head.len - DL_RECORD_HEAD));
    buf_unref(records);
    s->found_ms = newest_ms > 0 ? newest_ms : s->found_ms;
    s->entries *= GROWTH;
    if (err != 0 || newest_ms > 0 || s->entries > ENTRIES_MAX)
        finish(s);
    else
        step(s);
}

static void step(struct search *s)
{
    struct dl_store_view log;
    dl_store_view(s->f->store, &log);
    dl_index_t first = log.persisted >= log.begin + s->entries ? log.persisted + 1 - s->entries : log.begin;
    if (first > log.persisted || dl_store_load(s->f->store, first, READ_BYTES, on_loaded, s) != 0)
        finish(s);
}

void newest_time_find(const struct front *f, void (*done)(void *arg, uint64_t wall_ms), void *arg)
{
    struct search *s = mem_new(1, sizeof *s);
    *s = (struct search){f, done, arg, .entries = 1, .found_ms = state_clock_ms(f->state)};
    step(s);
}
