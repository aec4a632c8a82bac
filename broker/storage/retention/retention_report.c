/*
 * retention_report.c - see retention_report.h. Names of topics and groups have no character that a label, a log line
 * or a list would have to escape (broker/state/base/names.h).
 */
#include "broker/storage/retention/retention_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/json/json_put.h"
#include "common/protocol/light_names.h"
#include "common/runtime/metrics.h"

#define DAY_MS           86400000u
#define INFO_READERS_MAX 10u
#define READER_TEXT_MAX  (sizeof(struct reader_name) + 64)

static const struct reader_name other_readers = {"*", "*"};

static const struct {
    const char *name, *sentence;
} blocks[BLOCKS] = {
    [BLOCK_NONE] = {"", "retention is no longer blocked"},
    [BLOCK_UNREAD] = {"unread", "sends are refused: the log is full of unread messages"},
    [BLOCK_LINKED] = {"linked", "the disk is filling, and deleting messages would free nothing: a backup or "
                                "a snapshot has hard links to them"},
    [BLOCK_OTHER_FILES] =
        {"otherFiles",
         "the disk is filling with other files, and deleting all messages would not free enough"},
    [BLOCK_REPLICA] = {"replica", "retention waits for a replica that needs the oldest messages"},
    [BLOCK_ARCHIVE] = {"archive", "retention waits until the archive has the oldest messages"},
};

/* ---- losses ---- */

static void log_loss(const struct reader_name *reader, uint64_t messages, const char *cause)
{
    LOG_ERROR("deleting unread messages", "topic=%s group=%s messages=%" PRIu64 " cause=%s",
              light_name_as_field(str_of(reader->topic)).text,
              light_name_as_field(str_of(reader->group[0] ? reader->group : "(none)")).text, messages, cause);
}

void report_log_losses(const struct unread_result *found, const char *cause)
{
    for (uint32_t i = 0; i < found->loss_count; i++)
        log_loss(&found->losses[i].reader, found->losses[i].messages, cause);
    if (found->unlisted_messages > 0)
        log_loss(&other_readers, found->unlisted_messages, cause);
}

static struct reader_losses *find_row(struct retention_report *r, const struct reader_name *reader)
{
    for (struct reader_losses *row = r->readers; row < r->readers + r->reader_count; row++)
        if (strcmp(row->reader.topic, reader->topic) == 0 && strcmp(row->reader.group, reader->group) == 0)
            return row;
    return NULL;
}

/* In a full table a new reader takes the place of one that has lost nothing for a day. NULL: there is none. */
static struct reader_losses *add_row(struct retention_report *r, const struct reader_name *reader,
                                     uint64_t now_ms)
{
    struct reader_losses *row = NULL;
    if (r->reader_count < REPORT_READERS_MAX ||
        (reader == &other_readers && r->reader_count == REPORT_READERS_MAX))
        row = &r->readers[r->reader_count++];
    for (uint32_t i = 0; !row && i < r->reader_count; i++)
        if (r->readers[i].last_ms + DAY_MS < now_ms &&
            strcmp(r->readers[i].reader.topic, other_readers.topic) != 0)
            row = &r->readers[i];
    if (row)
        *row = (struct reader_losses){.reader = *reader};
    return row;
}

/* Returns false if the reader has no row, and can get none. The row of the other readers always fits. */
static bool count_loss(struct retention_report *r, const struct reader_name *reader, uint64_t messages,
                       uint64_t now_ms)
{
    struct reader_losses *row = find_row(r, reader);
    if (!row)
        row = add_row(r, reader, now_ms);
    if (!row)
        return false;
    row->messages += messages;
    r->unread_messages += messages;
    row->last_ms = r->unread_ms = now_ms;
    return true;
}

void report_count_losses(struct retention_report *r, const struct unread_result *found, uint64_t now_ms)
{
    uint64_t others = found->unlisted_messages;
    for (uint32_t i = 0; i < found->loss_count; i++)
        if (!count_loss(r, &found->losses[i].reader, found->losses[i].messages, now_ms))
            others += found->losses[i].messages;
    if (others > 0)
        ENSURE(count_loss(r, &other_readers, others, now_ms));
}

/* ---- what blocks retention ---- */

_Static_assert(UNREAD_HOLDERS_MAX *READER_TEXT_MAX < REPORT_TEXT_MAX, "all listed holders fit");

void report_name_holders(const struct unread_result *found, char text[REPORT_TEXT_MAX])
{
    uint32_t listed = MIN(found->holder_count, UNREAD_HOLDERS_MAX);
    size_t len = 0;
    text[0] = '\0';
    for (uint32_t i = 0; i < listed; i++) {
        const struct reader_name *reader = &found->holders[i].reader;
        const char *comma = i > 0 ? ", " : "";
        if (reader->group[0])
            len += (size_t)snprintf(text + len, REPORT_TEXT_MAX - len, "%sgroup %s on topic %s", comma,
                                    reader->group, reader->topic);
        else
            len += (size_t)snprintf(text + len, REPORT_TEXT_MAX - len, "%stopic %s (no group)", comma,
                                    reader->topic);
    }
    if (found->holder_count > listed)
        snprintf(text + len, REPORT_TEXT_MAX - len, ", and %u more", found->holder_count - listed);
}

void report_name_largest(const char *broker, const struct holder *holder, uint32_t more,
                         char text[REPORT_TEXT_MAX])
{
    const char *group = holder->reader.group, *topic = holder->reader.topic;
    char others[32] = "", command[HOLDER_COMMAND_SIZE];
    if (more > 0)
        snprintf(others, sizeof others, ", and %u more", more);
    holder_format_command(holder->kind, str_of(group), str_of(topic), str_of(broker), command);
    if (holder->kind == HOLDER_POLICY)
        snprintf(text, REPORT_TEXT_MAX, "the retention of topic %s%s. Shorten it with: %s", topic, others,
                 command);
    else if (holder->kind == HOLDER_OPERATOR)
        snprintf(text, REPORT_TEXT_MAX, "topic %s%s. Handle them, or give them up with: %s", topic, others,
                 command);
    else
        snprintf(text, REPORT_TEXT_MAX, "group %s on topic %s%s. Consume them, or give them up with: %s",
                 group, topic, others, command);
}

void report_block(struct retention_report *r, enum retention_block block, const char *by)
{
    if (block != r->block && block == BLOCK_NONE)
        LOG_INFO(blocks[block].sentence, "was=%s", blocks[r->block].name);
    else if (block != r->block)
        LOG_WARN(blocks[block].sentence, "cause=%s by=\"%s\"", blocks[block].name, by);
    else if (block != BLOCK_NONE)
        LOG_WARN_EVERY(60000, "retention is still blocked", "cause=%s by=\"%s\"", blocks[block].name, by);
    r->block = block;
    snprintf(r->blocked_by, sizeof r->blocked_by, "%s", by);
}

/* ---- metrics ---- */

/* `kind` is that of a holder, or NULL. */
static void print_reader(struct bld *out, const char *name, const char *labels,
                         const struct reader_name *reader, const char *kind, uint64_t value)
{
    char topic[2 * sizeof reader->topic], group[2 * sizeof reader->group], own[2 * READER_TEXT_MAX];
    metrics_escape_label(reader->topic, topic);
    metrics_escape_label(reader->group, group);
    int len = snprintf(own, sizeof own, "topic=\"%s\",group=\"%s\"", topic, group);
    if (kind)
        snprintf(own + len, sizeof own - (size_t)len, ",kind=\"%s\"", kind);
    metrics_value(out, name, labels, own, value);
}

static void print_counter(struct bld *out, const char *name, const char *help, const char *labels,
                          uint64_t value)
{
    metrics_family(out, name, help, METRIC_COUNTER);
    metrics_value(out, name, labels, "", value);
}

/* A counter that appears with its first value shows no increase, so the alert needs the age. */
void report_print_metrics(const struct retention_report *r, const char *labels, struct bld *out)
{
    static const char total[] = "ledgermq_unread_deleted_total",
                      age[] = "ledgermq_unread_deleted_age_seconds", blocked[] = "ledgermq_retention_blocked";
    uint64_t now_ms = clock_wall_ms();
    metrics_family(out, total, "unread messages deleted while this replica led, by `topic` and `group`",
                   METRIC_COUNTER);
    for (const struct reader_losses *row = r->readers; row < r->readers + r->reader_count; row++)
        print_reader(out, total, labels, &row->reader, NULL, row->messages);
    metrics_family(out, age, "time since the last such deletion, by `topic` and `group`", METRIC_GAUGE);
    for (const struct reader_losses *row = r->readers; row < r->readers + r->reader_count; row++)
        print_reader(out, age, labels, &row->reader, NULL, (now_ms - MIN(row->last_ms, now_ms)) / 1000);
    print_counter(out, "ledgermq_forced_deletions_total",
                  "deletions for diskSpaceCleanForciblyRatio while this replica led", labels,
                  r->forced_count);
    print_counter(out, "ledgermq_forced_deleted_bytes_total", "bytes removed by forced deletions", labels,
                  r->forced_bytes);
    metrics_family(out, blocked, "1 when this leader cannot delete what it should, for this cause",
                   METRIC_GAUGE);
    for (enum retention_block block = BLOCK_UNREAD; block < BLOCKS; block++) {
        char own[32];
        snprintf(own, sizeof own, "cause=\"%s\"", blocks[block].name);
        metrics_value(out, blocked, labels, own, r->block == block);
    }
}

static void print_gauge(struct bld *out, const char *name, const char *help, const char *labels,
                        uint64_t value)
{
    metrics_family(out, name, help, METRIC_GAUGE);
    metrics_value(out, name, labels, "", value);
}

void report_print_owed(struct owed_report r, const char *labels, struct bld *out)
{
    static const char bytes[] = "ledgermq_holder_bytes", messages[] = "ledgermq_holder_messages";
    const struct holder *first = r.owed->holders, *end = first + MIN(r.owed->holder_count, OWED_HOLDERS_MAX);
    print_gauge(out, "ledgermq_owed_bytes",
                "estimated size of the messages that no deletion may take; 0 on a follower", labels,
                r.pressure->owed_bytes);
    print_gauge(out, "ledgermq_owed_limit_bytes",
                "that size from which a short disk refuses their topics; 0 with an archive or on a follower",
                labels, r.pressure->limit_bytes);
    print_gauge(out, "ledgermq_owed_full_timestamp_seconds",
                "when that limit is reached at the present growth; 0 without growth", labels,
                r.pressure->full_ms / 1000);
    print_gauge(out, "ledgermq_carried_bytes", "size of the objects in which the log carries older messages",
                labels, r.carried_bytes);
    print_counter(out, "ledgermq_carried_bytes_total", "bytes of such objects written while this replica led",
                  labels, r.written_bytes);
    metrics_family(out, bytes,
                   "estimated size of what the ten largest holders are owed, by `topic`, `group` and `kind`",
                   METRIC_GAUGE);
    for (const struct holder *h = first; h < end; h++)
        print_reader(out, bytes, labels, &h->reader, holder_kind_name(h->kind), h->sum.bytes);
    metrics_family(out, messages, "messages that those holders are owed, by `topic`, `group` and `kind`",
                   METRIC_GAUGE);
    for (const struct holder *h = first; h < end; h++)
        print_reader(out, messages, labels, &h->reader, holder_kind_name(h->kind), h->sum.messages);
}

/* ---- request 28 ---- */

/* "kind,group,topic,messages,bytes;...", the largest first. */
static void put_holders(const struct owed *owed, struct jw *w)
{
    char text[OWED_HOLDERS_MAX * (2 * sizeof(struct escaped_name) + 64)] = "";
    size_t len = 0;
    for (const struct holder *h = owed->holders;
         h < owed->holders + MIN(owed->holder_count, OWED_HOLDERS_MAX); h++)
        len += (size_t)snprintf(
            text + len, sizeof text - len, "%s%s,%s,%s,%" PRIu64 ",%" PRIu64, len > 0 ? ";" : "",
            holder_kind_name(h->kind), light_name_as_field(str_of(h->reader.group)).text,
            light_name_as_field(str_of(h->reader.topic)).text, h->sum.messages, h->sum.bytes);
    jw_put_cstr(w, "owedHolders", text);
}

void report_put_owed(struct owed_report r, struct jw *w)
{
    jw_put_u64_text(w, "owedBytes", r.pressure->owed_bytes);
    jw_put_u64_text(w, "owedLimitBytes", r.pressure->limit_bytes);
    jw_put_u64_text(w, "owedFullTime", r.pressure->full_ms);
    jw_put_u64_text(w, "carriedBytes", r.carried_bytes);
    put_holders(r.owed, w);
}

/* "topic,group,messages,ms;...", the newest first. */
static void put_newest_losses(const struct retention_report *r, struct jw *w)
{
    char text[INFO_READERS_MAX * (2 * sizeof(struct escaped_name) + 64)] = "";
    bool listed[REPORT_READERS_MAX + 1] = {false};
    size_t len = 0;
    for (uint32_t count = 0; count < MIN(r->reader_count, INFO_READERS_MAX); count++) {
        const struct reader_losses *newest = NULL;
        for (uint32_t i = 0; i < r->reader_count; i++)
            if (!listed[i] && (!newest || r->readers[i].last_ms > newest->last_ms))
                newest = &r->readers[i];
        ENSURE(newest);
        listed[newest - r->readers] = true;
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%s,%s,%" PRIu64 ",%" PRIu64,
                                count > 0 ? ";" : "", light_name_as_field(str_of(newest->reader.topic)).text,
                                light_name_as_field(str_of(newest->reader.group)).text, newest->messages,
                                newest->last_ms);
    }
    jw_put_cstr(w, "unreadDeleted", text);
}

void report_put_info(const struct retention_report *r, struct jw *w)
{
    jw_put_u64_text(w, "unreadDeletedMessages", r->unread_messages);
    jw_put_u64_text(w, "unreadDeletedTime", r->unread_ms);
    put_newest_losses(r, w);
    jw_put_u64_text(w, "forcedDeletions", r->forced_count);
    jw_put_u64_text(w, "forcedDeletionTime", r->forced_ms);
    jw_put_cstr(w, "retentionBlocked", blocks[r->block].name);
    jw_put_cstr(w, "retentionBlockedBy", r->blocked_by);
}
