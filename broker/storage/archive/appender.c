/* appender.c - see appender.h. */
#include "broker/storage/archive/appender.h"

#include <sys/param.h>

#include "broker/pipeline/request/standby.h"
#include "broker/storage/archive/base/log_copy.h"
#include "broker/storage/archive/stretch.h"
#include "broker/storage/archive/upload.h"
#include "broker/storage/retention/retention.h"
#include "common/base/mem.h"

#define STRETCHES_PER_RETENTION 4u /* so that messages expire soon after their time */
/* Under load the next object takes over the last one's buffer, whose pages the kernel would have to supply anew. */
#define SPARE_KEPT_MS 5000u

struct append {
    struct change change; /* first */
    struct appender *appender;
    struct stretch *stretch;
    struct log_span log;
    struct buf *buffer; /* in which its objects are built */
    dl_pos_t damaged;
};

static void fail(struct appender *p)
{
    p->generation = 0;
    p->rest_until_ms = loop_now_ms(p->publisher->a->f->loop) + ARCHIVE_RETRY_MS;
}

static void pack(struct append *append)
{
    const struct rows *topics = &append->stretch->contents.topics;
    Ledgermq__Command__ArchiveAppend m = LEDGERMQ__COMMAND__ARCHIVE_APPEND__INIT;
    m.n_series = topics->count;
    m.series = mem_new(m.n_series, sizeof *m.series);
    for (uint32_t i = 0; i < topics->count; i++)
        m.series[i] = ((const struct topic_change *)rows_at(topics, i))->series;
    change_pack(&append->change, &append->stretch->contents, &m.base, &m.change);
    free(m.series);
}

static int upload(struct task *task)
{
    struct append *append = (struct append *)task;
    struct stretch *stretch = append->stretch;
    struct change_contents *contents = &stretch->contents;
    int rc = 0;
    for (struct stretch_part *part = stretch->parts; rc == 0 && part < stretch->parts + stretch->part_count;
         part++) {
        if (part->draft.messages.count == 0)
            continue;
        struct archive_object o = change_object(&append->change, part->series, contents->from, contents->to);
        part->draft.reused = &append->buffer;
        object_draft_set_parts(&part->draft, append->log.parts, append->log.count);
        rc =
            upload_object(append->change.publisher->a->vault, &part->draft, &o, &append->damaged, &task->err);
        rows_add(&contents->objects, &o);
        object_draft_release(&part->draft);
    }
    log_span_release(&append->log);
    if (rc == 0)
        pack(append);
    return rc;
}

static void replace_spare(struct appender *p, struct buf *spare)
{
    buf_unref(p->spare);
    p->spare = spare;
}

static void end(struct change *change, bool is_published)
{
    struct append *append = (struct append *)change;
    if (change->task.rc == ERR_MALFORMED)
        archive_suspect_log(change->publisher->a, append->damaged);
    if (!is_published)
        fail(append->appender);
    append->appender->count--;
    replace_spare(append->appender, append->buffer);
    log_span_release(&append->log);
    stretch_free(append->stretch);
    free(append);
}

static void on_copied(void *arg, const struct log_span *span, const struct err *err)
{
    struct append *append = arg;
    struct task *task = &append->change.task;
    if (span) {
        append->log = *span;
        task_start(task, append->change.publisher->a->builders, upload, publisher_on_ready);
        return;
    }
    task->err = *err;
    task->rc = err->code;
    publisher_on_ready(task);
}

static void on_collected(void *arg, struct stretch *stretch, const struct err *err)
{
    struct appender *p = arg;
    struct archive_context *a = p->publisher->a;
    p->is_collecting = false;
    if (!stretch) {
        archive_note_failure(a, "writing objects", err);
        fail(p);
        return;
    }
    if (p->generation != a->generation || p->generation == 0 || standby_is_on(a->f->settings, a->f->state) ||
        (p->may_skip && stretch->bytes == 0)) {
        stretch_free(stretch);
        return;
    }
    struct append *append = mem_new(1, sizeof *append);
    publisher_add(p->publisher, &append->change, CMD_ARCHIVE_APPEND, end);
    append->appender = p;
    append->stretch = stretch;
    append->buffer = p->spare;
    p->spare = NULL;
    p->count++;
    p->next = stretch->contents.to;
    archive_wake(a);
    log_copy(a, stretch->contents.from, stretch->bytes, on_copied, append);
}

void appender_look(struct appender *p)
{
    struct archive_context *a = p->publisher->a;
    const struct front *f = a->f;
    uint64_t now_ms = loop_now_ms(f->loop), object_bytes = (uint64_t)a->settings->object_bytes;
    if (now_ms >= p->last_ms + SPARE_KEPT_MS)
        replace_spare(p, NULL);
    if (a->generation == 0 || p->is_collecting || now_ms < p->rest_until_ms)
        return;
    if (p->count == 0) {
        p->generation = a->generation;
        p->next = state_archive(f->state)->head.end;
    }
    uint64_t waiting = state_place(f->state).end - p->next;
    uint64_t interval_ms =
        MIN((uint64_t)a->settings->interval_ms, a->shortest_retention_ms / STRETCHES_PER_RETENTION);
    bool is_needed = waiting >= object_bytes || retention_wanted(a->retention) > p->next;
    if (p->generation != a->generation || p->count >= a->settings->uploads || waiting == 0 ||
        (!is_needed && now_ms < p->last_ms + interval_ms))
        return;
    p->is_collecting = true;
    p->may_skip = !is_needed;
    p->last_ms = now_ms;
    stretch_collect(a, p->next, p->next + MIN(waiting, object_bytes), on_collected, p);
}
