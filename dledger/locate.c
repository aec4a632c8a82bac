/* locate.c - see locate.h. */
#include "dledger/locate.h"

#include "common/base/mem.h"

struct locate {
    struct dl_store *store;
    dl_pos_t position;
    dl_index_t first, last; /* it is one of these */
    dl_locate_fn done;
    void *arg;
};

static void read_middle(struct locate *l);

static void finish(struct locate *l, const struct record_head *head)
{
    l->done(l->arg, head);
    free(l);
}

static void on_loaded(void *arg, int err, struct buf *records, dl_index_t first, dl_index_t last)
{
    struct locate *l = arg;
    struct record_head head;
    (void)last;
    bool good = err == 0 && record_head_read(records->data, &head);
    buf_unref(records);
    if (!good) {
        finish(l, NULL);
    } else if (l->position < head.pos) {
        l->last = first - 1;
        read_middle(l);
    } else if (l->position >= head.pos + head.len) {
        l->first = first + 1;
        read_middle(l);
    } else {
        finish(l, &head);
    }
}

static void read_middle(struct locate *l)
{
    if (l->first > l->last ||
        dl_store_load(l->store, l->first + (l->last - l->first) / 2, DL_RECORD_HEAD, on_loaded, l) != 0)
        finish(l, NULL);
}

void dl_locate(struct dl_store *store, dl_pos_t position, dl_index_t last, dl_locate_fn done, void *arg)
{
    struct locate *l = mem_new(1, sizeof *l);
    *l = (struct locate){store, position, dl_store_first_at(store, position), last, done, arg};
    read_middle(l);
}
