/* difference_counter.c - compares the groups a slice at a time, and keeps the counts of the last complete scan. */
#include "broker/cluster/catalogue/difference_counter.h"

#include <stdio.h>

#include "broker/cluster/catalogue/differences.h"
#include "broker/cluster/catalogue/membership.h"
#include "broker/pipeline/config/settings.h"
#include "common/base/mem.h"
#include "common/protocol/catalogue_status.h"
#include "common/runtime/metrics.h"

#define PAUSE_MS 5u /* The loop serves clients for so long between two slices. */

struct difference_counter {
    const struct front *f;
    struct timer slice;
    struct difference_scan scan;
    bool is_scanning;
    uint64_t digest; /* of the catalogue when the last scan began */
    uint64_t clean_digests[CATALOGUE_SHARDS];
    struct difference_counts shown, next;
};

bool difference_counter_escape(struct str name, char label[2 * DIFFERENCE_NAME_SIZE])
{
    char text[DIFFERENCE_NAME_SIZE];
    for (size_t i = 0; i < name.len; i++)
        if ((uint8_t)name.p[i] < ' ' || (uint8_t)name.p[i] > '~')
            return false;
    if (!str_copy(name, text, sizeof text))
        return false;
    metrics_escape_label(text, label);
    return true;
}

static void count_difference(void *arg, const struct difference *d)
{
    struct difference_counts *t = arg;
    char object[2 * DIFFERENCE_NAME_SIZE], setting[2 * DIFFERENCE_NAME_SIZE];
    if (str_is(d->setting, SETTING_DISABLED))
        t->disabled++;
    else if (object_is_account(d->object) || object_is_account(object_name(d->object)))
        t->accounts++;
    else if (t->named_count < DIFFERENCE_NAMED_MAX && difference_counter_escape(d->object, object) &&
             difference_counter_escape(d->setting, setting))
        snprintf(t->named[t->named_count++], DIFFERENCE_LABELS_SIZE, "object=\"%s\",setting=\"%s\"", object,
                 setting);
    else
        t->others++;
}

static void scan_slice(void *arg)
{
    struct difference_counter *counter = arg;
    ENSURE(counter->is_scanning);
    if (counter->f->stopped)
        return;
    counter->is_scanning = !differences_scan(state_catalogue(counter->f->state), &counter->scan);
    if (counter->is_scanning)
        timer_start(&counter->slice, PAUSE_MS);
    else
        counter->shown = counter->next;
}

static void scan_if_changed(struct difference_counter *counter)
{
    bool needs_groups = !counter->f->settings->auto_create_group;
    if (counter->is_scanning ||
        (counter->digest == membership_digest(counter->f) && counter->scan.needs_groups == needs_groups))
        return;
    counter->digest = membership_digest(counter->f);
    counter->is_scanning = true;
    memset(&counter->next, 0, sizeof counter->next);
    counter->scan = (struct difference_scan){.shard_count = membership_shards(counter->f),
                                             .clean_digests = counter->clean_digests,
                                             .needs_groups = needs_groups,
                                             .visit = count_difference,
                                             .arg = &counter->next};
    scan_slice(counter);
}

const struct difference_counts *difference_counter_read(struct difference_counter *counter)
{
    if (!membership_obstacle(counter->f) && membership_is_started(counter->f))
        scan_if_changed(counter);
    return &counter->shown;
}

struct difference_counter *difference_counter_new(const struct front *f)
{
    struct difference_counter *counter = mem_new(1, sizeof *counter);
    counter->f = f;
    timer_init(&counter->slice, f->loop, scan_slice, counter);
    return counter;
}

void difference_counter_free(struct difference_counter *counter)
{
    timer_release(&counter->slice);
    free(counter);
}
