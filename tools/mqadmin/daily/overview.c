/* overview.c - prints what the console's list of topics shows, from the same census. */
#include "tools/mqadmin/daily/overview.h"

#include <unistd.h>

#include "admin/stats/summary.h"
#include "common/protocol/reserve_time.h"
#include "tools/mqadmin/cli/report.h"

#define HOUR_MINUTES 60
#define DAY_MINUTES  1440

bool overview_is_wanted(const struct admin *a)
{
    return !a->json && isatty(STDOUT_FILENO);
}

/* "Normal" is said only of a topic that is nothing else. */
static void report_type(struct admin *a, enum topic_type type, uint32_t traits)
{
    static const char *const types[TOPIC_TYPES] = {
        [TYPE_NORMAL] = "Normal", [TYPE_FIFO] = "FIFO",
        [TYPE_DELAY] = "Delay",   [TYPE_TRANSACTION] = "Transaction",
        [TYPE_RETRY] = "Retry",   [TYPE_DLQ] = "Dead letters",
        [TYPE_SYSTEM] = "System"};
    static const struct {
        enum topic_trait bit;
        const char *word;
    } words[] = {{TRAIT_STATIC, "Static"},
                 {TRAIT_COMPACTED, "Compacted"},
                 {TRAIT_LITE, "Lite"},
                 {TRAIT_PRIORITY, "Priority"},
                 {TRAIT_MIXED, "Mixed"}};
    struct bld text = bld_of(SIZE_MAX);
    if (type != TYPE_NORMAL && type < TOPIC_TYPES)
        bld_str(&text, str_of(types[type]));
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (traits & words[i].bit)
            bld_fmt(&text, "%s%s", text.b ? "," : "", words[i].word);
    report_str(a, text.b ? buf_str(text.b) : str_of(types[TYPE_NORMAL]));
    bld_drop(&text);
}

void overview_report_type(struct admin *a, const struct census_topic *topic, const struct share *share)
{
    report_type(a, topic->type, share->traits);
}

static void report_retention(struct admin *a, struct kept_time kept, const char *remark)
{
    if (!kept.by)
        report_none(a, "-");
    else if (kept.minutes >= RESERVE_FOREVER)
        report_text(a, "forever");
    else if (kept.minutes % DAY_MINUTES == 0)
        report_fmt(a, "%lld d%s", (long long)kept.minutes / DAY_MINUTES, remark);
    else if (kept.minutes % HOUR_MINUTES == 0)
        report_fmt(a, "%lld h%s", (long long)kept.minutes / HOUR_MINUTES, remark);
    else
        report_fmt(a, "%lld min%s", (long long)kept.minutes, remark);
}

void overview_report_retention(struct admin *a, const struct share *share)
{
    report_retention(a, share_kept(share), "");
}

static void report_figure(struct admin *a, double figure)
{
    report_known(a, is_known(figure), is_known(figure) ? (int64_t)figure : 0);
}

/* Where broker groups differ, it shows the shortest retention. */
static void report_topic(struct admin *a, const struct census_topic *t)
{
    struct kept_time least = topic_kept(t);
    uint32_t traits = 0;
    for (const struct share *share = t->shares; share; share = share->next)
        traits |= share->traits;
    struct summary s = summary_of_topic(t);
    report_type(a, t->type, traits);
    report_retention(a, least, least.differs ? " or more" : "");
    report_i64(a, s.queues);
    report_figure(a, s.messages);
    report_double(a, figure_max(s.in_rate, 0));
    report_i64(a, s.readings);
    report_figure(a, figure_if(s.readings > 0, s.lag));
}

void overview_report(struct admin *a, const struct census *census, const struct share_names *topics)
{
    static const struct column columns[] = {{"#Topic", "topic", -28},
                                            {"#Type", "type", -11},
                                            {"#Retention", "retention", -10},
                                            {"#Queues", "queues", 7},
                                            {"#Messages", "messages", 11},
                                            {"#In/s", "inRate", 9},
                                            {"#Groups", "groups", 7},
                                            {"#Lag", "lag", 9},
                                            {0}};
    report_table(a, NULL, columns);
    for (uint32_t i = 0; i < topics->count; i++) {
        const struct census_topic *t = census_topic(census, str_of(topics->at[i]));
        report_text(a, topics->at[i]);
        if (t && t->shares)
            report_topic(a, t);
        else
            for (const struct column *c = columns + 1; c->title; c++)
                report_none(a, "-");
    }
}
