/*
 * export_lost.c - mqrecover export-lost: saves the messages of a superseded replica that the promoted site lacks.
 *
 * They are in entries whose index or term is above that of the promotion's base. The log is read twice: first for
 * what became of its timers and transactions, then for the messages. Retries and dead letters are saved too, because a
 * running consumer commits its offset at the new site, behind their originals.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "broker/pipeline/message/parking.h"
#include "broker/process/startup/recovery_notes.h"
#include "broker/state/base/command.h"
#include "broker/state/base/compact.h"
#include "broker/state/state.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/files/stream.h"
#include "common/protocol/codes.h"
#include "dledger/core/epoch.h"
#include "proto/command.pb-c.h"
#include "tools/mqrecover/commands.h"
#include "tools/mqrecover/lost/lost_line.h"
#include "tools/mqrecover/lost/lost_log.h"
#include "tools/mqrecover/lost/lost_state.h"
#include "tools/mqrecover/opened_log.h"
#include "tools/mqrecover/owner.h"
#include "tools/mqrecover/replay.h"
#include "tools/mqrecover/report.h"

/* The first commit, rollback or recall of the transaction or timer whose message is at `position`. */
struct decision {
    uint64_t position;
    dl_index_t entry;
    bool is_committed; /* Otherwise it was recalled or rolled back. */
    uint64_t time_ms;
};

struct export
{
    struct lost_log log;
    struct lost_state *state;
    const char *broker;
    FILE *file;
    dl_pos_t first_pos; /* No entry is missing from here on. */
    uint64_t promotion_ms;
    struct decision *decisions;
    uint32_t decision_count, decision_cap;
    uint64_t messages, earlier_commits, earlier_withdrawals;
};

/* The two parts of an entry whose command carries messages. */
struct carried {
    struct str command, messages;
    uint64_t position;
};

static struct carried split(const struct dl_entry *e)
{
    struct rd body = rd_of(dl_entry_body(e), dl_entry_body_len(e));
    struct carried c = {.command = rd_str(&body, rd_le32(&body))};
    c.position = e->pos + e->len - rd_left(&body);
    c.messages = rd_str(&body, rd_left(&body));
    return c;
}

/* ---- Decisions ---- */

static void add_decision(struct export *x, const struct dl_entry *e, uint64_t position, bool is_committed)
{
    if (position < x->first_pos && x->log.last_missing == 0) {
        ++*(is_committed ? &x->earlier_commits : &x->earlier_withdrawals);
        return;
    }
    x->decisions = mem_grow(x->decisions, x->decision_count, &x->decision_cap, sizeof *x->decisions);
    x->decisions[x->decision_count++] = (struct decision){
        position, e->index, is_committed, state_entry_time(e->kind, dl_entry_body(e), dl_entry_body_len(e))};
}

static void note_decision(void *arg, const struct dl_entry *e)
{
    struct export *x = arg;
    if (e->index == MAX(x->log.first, x->log.last_missing + 1))
        x->first_pos = e->pos;
    if (e->kind == CMD_HALF_END) {
        struct str bytes = split(e).command;
        Ledgermq__Command__HalfEnd *m =
            ledgermq__command__half_end__unpack(NULL, bytes.len, (const uint8_t *)bytes.p);
        if (m && (m->outcome == HALF_COMMITTED || m->outcome == HALF_ROLLED_BACK))
            add_decision(x, e, m->position, m->outcome == HALF_COMMITTED);
        ledgermq__command__half_end__free_unpacked(m, NULL);
    } else if (e->kind == CMD_MESSAGE_RECALL) {
        Ledgermq__Command__MessageRecall *m =
            ledgermq__command__message_recall__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
        if (m && m->row)
            add_decision(x, e, m->row->position, false);
        ledgermq__command__message_recall__free_unpacked(m, NULL);
    }
}

static int by_position_and_entry(const void *left, const void *right)
{
    const struct decision *a = left, *b = right;
    if (a->position != b->position)
        return a->position < b->position ? -1 : 1;
    return (a->entry > b->entry) - (a->entry < b->entry);
}

static const struct decision *find_decision(const struct export *x, uint64_t position)
{
    uint32_t low = 0, high = x->decision_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (x->decisions[middle].position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low < x->decision_count && x->decisions[low].position == position ? &x->decisions[low] : NULL;
}

/* ---- Messages ---- */

static void write_message(struct export *x, const struct dl_entry *e, const struct message *m,
                          uint64_t position, const char *transaction, int64_t logical_id)
{
    const struct decision *commit = transaction ? find_decision(x, position) : NULL;
    struct lost_message lost = {*m,
                                x->broker,
                                transaction,
                                e->index,
                                position,
                                logical_id,
                                .commit_ms = commit ? commit->time_ms : 0,
                                .fork_position = x->log.first > 1 ? x->first_pos : 0,
                                .promotion_ms = x->promotion_ms};
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    /* A retry keeps the properties of its original, and must not become a half message again. */
    if (!transaction && message_property(m->properties, "TRAN_MSG").len > 0)
        lost.m.properties = properties_with(m->properties, (const char *[]){"TRAN_MSG", NULL}, STR(""), text);
    struct buf *line = lost_line(&lost);
    (void)fwrite(line->data, line->len, 1, x->file); /* finish_file checks for errors. */
    buf_unref(line);
    x->messages++;
}

/* A delay becomes the time at which it ends. */
static struct str properties_at(struct str properties, uint64_t due_ms, uint8_t *text)
{
    static const char *const dropped[] = {
        PROP_REAL_TOPIC,  PROP_REAL_QUEUE,    "DELAY",        "TIMER_DELAY_SEC",
        "TIMER_DELAY_MS", "TIMER_DELIVER_MS", "TIMER_OUT_MS", NULL};
    char due[64];
    snprintf(due, sizeof due, "TIMER_DELIVER_MS\1%" PRIu64 "\2", due_ms);
    return properties_with(properties, dropped, str_of(due), text);
}

/* `position` is where the message was stored first. */
static void write_parked(struct export *x, const struct dl_entry *e, struct message m, uint64_t position,
                         uint64_t due_ms)
{
    const struct decision *decision = find_decision(x, position);
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    bool is_half = str_is(m.topic, TOPIC_HALVES);
    if ((decision && !decision->is_committed) || !unpark_message(&m))
        return;
    m.properties =
        is_half ? properties_unparked(m.properties, text) : properties_at(m.properties, due_ms, text);
    write_message(x, e, &m, position,
                  !is_half   ? NULL
                  : decision ? "committed"
                             : "undecided",
                  lost_state_is_static(x->state, m.topic) ? m.queue_id : -1);
}

static void write_new_parked(struct export *x, const struct dl_entry *e)
{
    struct carried c = split(e);
    struct message m;
    if (compact_decode_either((const uint8_t *)c.messages.p, c.messages.len, &m) != 0)
        return;
    Ledgermq__Command__MessageLater *later =
        e->kind == CMD_MESSAGE_LATER
            ? ledgermq__command__message_later__unpack(NULL, c.command.len, (const uint8_t *)c.command.p)
            : NULL;
    write_parked(x, e, m, c.position, later ? later->due_ms : m.store_ms);
    ledgermq__command__message_later__free_unpacked(later, NULL);
}

/* Retention has stored these again, before it deleted their first entries. The new site may have some of them. */
static void write_moved(struct export *x, const struct dl_entry *e)
{
    struct carried c = split(e);
    struct message m;
    Ledgermq__Command__MessagesMove *move =
        ledgermq__command__messages_move__unpack(NULL, c.command.len, (const uint8_t *)c.command.p);
    for (size_t i = 0, at = 0;
         move && i < move->n_rows && at < c.messages.len &&
         compact_decode_either((const uint8_t *)c.messages.p + at, c.messages.len - at, &m) == 0;
         i++, at += m.total_size)
        if (move->rows[i]->position < x->first_pos)
            write_parked(x, e, m, move->rows[i]->position, move->rows[i]->due_ms);
    ledgermq__command__messages_move__free_unpacked(move, NULL);
}

static void write_messages(void *arg, const struct dl_entry *e)
{
    struct export *x = arg;
    struct message m;
    lost_state_note_entry(x->state, e);
    if (e->kind == CMD_MESSAGE_LATER || e->kind == CMD_HALF_PUT)
        write_new_parked(x, e);
    if (e->kind == CMD_MESSAGES_MOVE && x->log.last_missing != 0)
        write_moved(x, e);
    for (uint32_t at = 0, len = dl_entry_body_len(e);
         command_has_only_messages(e->kind) && at < len &&
         compact_decode_either(dl_entry_body(e) + at, len - at, &m) == 0;
         at += m.total_size) {
        uint64_t position = e->pos + DL_RECORD_HEAD + at;
        write_message(x, e, &m, position, NULL, lost_state_logical_queue(x->state, &m, position));
    }
}

/* ---- The log ---- */

static dl_index_t first_behind(const struct dl_core_start *log, struct dl_log_end base)
{
    dl_index_t first = base.index + 1;
    for (uint32_t i = 0; i < log->run_count; i++)
        if (log->runs[i].term > base.term && log->runs[i].first < first)
            first = log->runs[i].first;
    return first;
}

/* The base of a promotion says where our log parts from the other only if we have the promotion before it. */
static dl_index_t first_lost(const struct dl_core_start *log, const struct dl_promotion *own,
                             const struct dl_promotion *by)
{
    if (own->term == by->previous_term)
        return first_behind(log, by->base);
    if (own->previous_term == by->previous_term) /* Both sites were promoted. */
        return MIN(first_behind(log, by->base), first_behind(log, own->base));
    dl_term_t last_term = log->run_count > 0 ? log->runs[log->run_count - 1].term : 0;
    if (own->term < by->previous_term && dl_epoch_of(by->previous_base.term) <= dl_epoch_of(last_term))
        return first_behind(log, by->previous_base);
    puts("After several promotions it is not known where the histories part, so the whole log is saved. "
         "Before you "
         "send the file, remove what was stored before the first promotion that this replica has missed.");
    return 1;
}

/* Creates the file as the user who runs mqrecover, and not as the owner of the store. */
static int open_file(struct export *x, const char *path, struct err *err)
{
    owner_suspend();
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), cause = errno;
    owner_resume();
    x->file = fd >= 0 ? fdopen(fd, "w") : NULL;
    if (x->file)
        return 0;
    err_set(err, ERR_IO, "%s: %s", path, strerror(cause));
    return ERR_IO;
}

static int finish_file(struct export *x, const char *path, int rc, struct err *err)
{
    bool is_written = fflush(x->file) == 0 && !ferror(x->file) && fsync(fileno(x->file)) == 0;
    if (rc == 0 && !is_written)
        rc = err_set(err, ERR_IO, "%s: cannot be written: %s", path, strerror(errno));
    (void)fclose(x->file);
    owner_suspend();
    if (rc != 0)
        (void)unlink(path);
    owner_resume();
    return rc;
}

static int export_log(struct export *x, const struct dl_promotion *by, const char *path, struct err *err)
{
    struct dl_core_start local;
    dl_store_start(x->log.store, &local);
    const struct dl_promotion *own = &dl_store_members(x->log.store)->promotion;
    x->log.first = MAX(first_lost(&local, own, by), 1);
    x->log.origin = lost_state_origin(x->state);
    x->log.writers = lost_state_writers(x->state);
    int rc = lost_log_read(&x->log, note_decision, x, err);
    if (rc == 0 && x->log.is_mixed) {
        x->decision_count = 0;
        x->earlier_commits = x->earlier_withdrawals = 0;
        rc = lost_log_read(&x->log, note_decision, x, err);
    }
    rc = rc != 0 ? rc : open_file(x, path, err);
    if (rc != 0)
        return rc;
    if (own->term == by->previous_term && x->log.last_missing == 0)
        x->promotion_ms = dl_epoch_of(by->term) * 1000;
    if (x->decision_count > 0)
        qsort(x->decisions, x->decision_count, sizeof *x->decisions, by_position_and_entry);
    return finish_file(x, path, lost_log_read(&x->log, write_messages, x, err), err);
}

static void report_export(const struct export *x, const char *path)
{
    escape_printf("Saved %" PRIu64 " messages in %s. Send them with `mqadmin resendLost`.\n", x->messages,
                  path);
    if (x->earlier_commits + x->earlier_withdrawals > 0)
        printf("The new site lacks %" PRIu64 " commits and %" PRIu64
               " rollbacks or recalls of messages that it has. It "
               "asks the producers about such transactions, and delivers such timers.\n",
               x->earlier_commits, x->earlier_withdrawals);
}

/* A damaged state must not keep the log's messages from being saved, so `replay` is then left zeroed. */
static void open_state(struct replay *replay, const struct stopped_store *t, struct dl_store *store)
{
    struct err err;
    if (replay_open(replay, t->dir, t->group, t->self, &err) == 0 &&
        replay_local_log(replay, store, &err) == 0)
        return;
    escape_printf("The state cannot be used, so only the local log is read: %s.\n", err.text);
    replay_close(replay);
}

static int report_missing(const struct lost_log *log, struct err *err)
{
    escape_printf("Retention has deleted entries from %" PRIu64 " to %" PRIu64
                  ", and they cannot be read back: %s.\n",
                  log->first_missing, log->last_missing, log->cause.text);
    return err_set(
        err, ERR_NOT_FOUND,
        "the file is incomplete. Try another replica, or make the archive readable and export again. "
        "`mqrecover rejoin --force` gives the missing messages up");
}

int command_export_lost(struct stopped_store *t, const struct command_options *options, struct err *err)
{
    if (stream_is_standard(options->output))
        return err_set(err, ERR_INVALID,
                       "-o must name a file: rejoin deletes these messages, and a pipe may lose them");
    struct superseded_note note;
    int rc = superseded_note_read(t->dir, &note, err);
    if (rc == ERR_NOT_FOUND)
        return err_set(
            err, ERR_INVALID,
            "this replica knows of no promotion: start its broker until it says that it is fenced");
    if (rc != 0)
        return rc;
    report_store(t);
    struct opened_log log;
    rc = opened_log_open(&log, t, err);
    struct export x = {.log = {.target = t, .store = log.store}, .broker = t->settings->broker_name};
    if (rc == 0) {
        struct replay replay;
        open_state(&replay, t, log.store);
        x.state = lost_state_new(replay.state);
        rc = export_log(&x, &note.by, options->output, err);
        lost_state_free(x.state);
        replay_close(&replay);
    }
    opened_log_close(&log);
    free(x.decisions);
    note.is_exported |= x.log.last_missing == 0;
    rc = rc != 0 ? rc : superseded_note_write(t->dir, &note, err);
    if (rc == 0)
        report_export(&x, options->output);
    if (rc == 0 && x.log.last_missing != 0)
        rc = report_missing(&x.log, err);
    return rc;
}
