/* damage.c - see damage.h. */
#include "broker/pipeline/replica/damage.h"

#include <stdio.h>

#include "common/base/log.h"
#include "common/runtime/metrics.h"

static const char *const names[DAMAGE_KINDS] = {"segment",     "segment_index", "hard_state",
                                                "queue_index", "lmdb",          "snapshot"};

void damage_found(struct damage *d, enum damage_kind kind, const char *what)
{
    if (d->now[kind][0])
        return;
    snprintf(d->now[kind], sizeof d->now[kind], "%s", what);
    d->found[kind]++;
    LOG_ERROR("damage found", "kind=%s what=\"%s\"", names[kind], what);
}

static void note_repair(struct damage *d, enum damage_kind kind, const char *what, const char *how)
{
    snprintf(d->last_repair, sizeof d->last_repair, "%s: %s", what, how);
    d->repaired[kind]++;
    LOG_WARN("damage repaired", "kind=%s what=\"%s\" how=\"%s\"", names[kind], what, how);
}

void damage_repaired(struct damage *d, enum damage_kind kind, const char *how)
{
    char what[ERR_TEXT_MAX];
    memcpy(what, d->now[kind], sizeof what);
    d->now[kind][0] = '\0';
    if (what[0])
        note_repair(d, kind, what, how);
}

void damage_found_and_repaired(struct damage *d, enum damage_kind kind, const char *what, const char *how)
{
    d->found[kind]++;
    note_repair(d, kind, what, how);
}

const char *damage_now(const struct damage *d)
{
    for (int kind = 0; kind < DAMAGE_KINDS; kind++)
        if (d->now[kind][0])
            return d->now[kind];
    return NULL;
}

static void print_kinds(struct bld *out, const char *labels, const char *name, const char *help,
                        const uint64_t counts[DAMAGE_KINDS])
{
    metrics_family(out, name, help, METRIC_COUNTER);
    for (int kind = 0; kind < DAMAGE_KINDS; kind++) {
        char own[32];
        snprintf(own, sizeof own, "kind=\"%s\"", names[kind]);
        metrics_value(out, name, labels, own, counts[kind]);
    }
}

static void print_one(struct bld *out, const char *labels, const char *name, const char *help,
                      enum metric_kind kind, uint64_t value)
{
    metrics_family(out, name, help, kind);
    metrics_value(out, name, labels, "", value);
}

void damage_print_metrics(const struct damage *d, const char *labels, struct bld *out)
{
    print_one(out, labels, "ledgermq_damaged", "1 while corruption on this disk awaits repair", METRIC_GAUGE,
              damage_now(d) != NULL);
    print_kinds(out, labels, "ledgermq_damage_found_total", "corruptions found, by kind of file", d->found);
    print_kinds(out, labels, "ledgermq_damage_repaired_total", "corruptions repaired", d->repaired);
    print_one(out, labels, "ledgermq_scrubbed_bytes_total", "bytes that the scrubber has checked",
              METRIC_COUNTER, d->scrubbed_bytes);
    print_one(out, labels, "ledgermq_scrub_passes_total", "completed passes of the scrubber", METRIC_COUNTER,
              d->scrub_passes);
}
