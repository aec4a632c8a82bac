/* logical.c - finds and prints the logical queues of physical ones; see logical.h. */
#include "tools/mqadmin/topics/logical.h"

#include "common/base/mem.h"
#include "tools/mqadmin/cli/report.h"

struct named_layout {
    char topic[SITE_TOPIC_MAX];
    struct static_layout layout;
};

int64_t logical_find(struct admin *a, struct logical_names *names, const char *topic, const char *broker,
                     int64_t id)
{
    if (topic[0] == '%') /* Such a topic is never static. */
        return -1;
    uint32_t i = names->count;
    while (i > 0 && strcmp(names->topics[i - 1].topic, topic) != 0)
        i--;
    if (i == 0) {
        struct err ignored; /* The verb reports a group that does not answer. */
        names->topics = mem_grow(names->topics, names->count, &names->cap, sizeof *names->topics);
        struct named_layout *added = &names->topics[names->count];
        i = ++names->count;
        str_copy(str_of(topic), added->topic, sizeof added->topic);
        (void)!static_layout_of_topic(a->site, topic, &added->layout, &ignored);
        names->has_static |= added->layout.mapping.queue_count > 0;
    }
    return static_layout_logical(&names->topics[i - 1].layout, broker, id);
}

void logical_report(struct admin *a, int64_t logical_id)
{
    report_known(a, logical_id >= 0, logical_id);
}

void logical_release(struct logical_names *names)
{
    for (uint32_t i = 0; i < names->count; i++)
        static_layout_release(&names->topics[i].layout);
    free(names->topics);
}
