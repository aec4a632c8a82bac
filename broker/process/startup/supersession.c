/* supersession.c - see supersession.h. */
#include "broker/process/startup/supersession.h"

#include <inttypes.h>

#include "broker/process/startup/recovery_notes.h"
#include "common/base/log.h"
#include "common/base/mem.h"

static void announce(const struct dl_promotion *by)
{
    LOG_ERROR("another site was promoted, and this replica is fenced: stop it, and run `mqrecover "
              "export-lost` and `mqrecover rejoin`",
              "term=%" PRIu64 " last_shared_entry=%" PRIu64 " see=docs/operate/sites.md", by->term,
              by->base.index);
}

int supersession_open(struct supersession *s, const char *store_dir, struct dl_promotion *by, struct err *err)
{
    struct superseded_note note;
    *s = (struct supersession){.store_dir = store_dir};
    int rc = superseded_note_read(store_dir, &note, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    *by = s->by = note.by;
    announce(by);
    return 0;
}

struct writing {
    struct job job;
    struct supersession what;
};

static void write_run(struct job *job)
{
    const struct supersession *s = &((struct writing *)job)->what;
    struct err err;
    if (superseded_note_write(s->store_dir, &(struct superseded_note){.by = s->by}, &err) != 0)
        LOG_ERROR("the fence is not on disk, so a restart lifts it until the next contact", "cause=\"%s\"",
                  err.text);
}

static void write_done(struct job *job)
{
    free(job);
}

void supersession_store(struct supersession *s, const struct dl_node *node, struct worker *worker)
{
    if (s->by.term == dl_node_promotion(node)->term || !worker)
        return;
    s->by = *dl_node_promotion(node);
    struct writing *w = mem_new(1, sizeof *w);
    *w = (struct writing){{.run = write_run, .done = write_done}, *s};
    announce(&s->by);
    int rc = worker_submit(worker, &w->job);
    ENSURE(rc == 0);
}
