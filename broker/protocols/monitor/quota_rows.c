/* quota_rows.c - the names and labels of each quota's metrics; see quota_rows.h. */
#include "broker/protocols/monitor/quota_rows.h"

#include "broker/pipeline/quota/slots.h"
#include "broker/pipeline/quota/throttle.h"

#define GAUGE(n, h)   {.name = (n), .help = (h), .kind = METRIC_GAUGE}
#define COUNTER(n, h) {.name = (n), .help = (h), .kind = METRIC_COUNTER}

void quota_rows_offer(const struct sheet *sheet, const struct quota *quota)
{
    static const struct family families[] = {
        GAUGE("ledgermq_quota_max_messages_per_second", "the limit, or 0"),
        GAUGE("ledgermq_quota_max_bytes_per_second", "the limit, or 0"),
        GAUGE("ledgermq_quota_max_connections", "the limit, or 0"),
        COUNTER("ledgermq_quota_messages_in_total", "messages charged to the quota"),
        COUNTER("ledgermq_quota_bytes_in_total", "bytes charged to the quota"),
        GAUGE("ledgermq_quota_connections", "the user's counted connections to the leader"),
        COUNTER("ledgermq_quota_refused_sends_total", "sends over the quota's rates"),
        {0}};
    struct throttle_totals totals = throttle_totals(sheet->throttle, quota);
    const uint64_t values[] = {quota->limits[QUOTA_MESSAGES],
                               quota->limits[QUOTA_BYTES],
                               quota->limits[QUOTA_CONNECTIONS],
                               totals.messages,
                               totals.bytes,
                               slots_taken(sheet->slots, quota),
                               totals.refused_sends};
    char label[2 * QUOTA_SUBJECT_SIZE];
    metrics_escape_label(quota->subject, label);
    series_offer(sheet->series, families, totals.messages + totals.refused_sends, values, "subject=\"%s\"",
                 label);
}
