/* log_copy.c - see log_copy.h. */
#include "broker/storage/archive/base/log_copy.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/mem.h"
#include "dledger/store/store.h"

#define PIECE_BYTES (1u << 20)

struct copy {
    const struct archive_context *a;
    dl_pos_t from;
    struct buf *bytes;
    log_copied_fn done;
    void *arg;
};

static void read_next(void *arg, int rc)
{
    struct copy *c = arg;
    struct buf *bytes = c->bytes;
    struct err err = {0};
    if (archive_is_stopped(c->a))
        rc = ERR_CLOSED;
    if (rc == 0 && bytes->len < bytes->cap) {
        struct dl_range piece = {c->from + bytes->len, MIN(PIECE_BYTES, bytes->cap - bytes->len),
                                 bytes->data + bytes->len};
        bytes->len += piece.len;
        rc = dl_store_read_async(c->a->f->store, &piece, 1, read_next, c);
        if (rc == 0)
            return;
    }
    struct log_span span = {0};
    if (rc == 0)
        log_span_add(&span, bytes, buf_str(bytes));
    else
        err_set(&err, rc == ERR_CLOSED ? rc : ERR_IO,
                "the log cannot be read from position %" PRIu64 " on: %s", c->from, err_text(rc));
    buf_unref(bytes);
    c->done(c->arg, rc == 0 ? &span : NULL, &err);
    free(c);
}

void log_copy(const struct archive_context *a, dl_pos_t from, uint32_t len, log_copied_fn done, void *arg)
{
    struct log_span span = {0};
    if (log_tail_read(&a->tail, from, len, &span)) {
        done(arg, &span, &(struct err){0});
        return;
    }
    struct copy *c = mem_new(1, sizeof *c);
    *c = (struct copy){a, from, buf_new(len), done, arg};
    read_next(c, 0);
}
