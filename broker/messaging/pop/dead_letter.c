/* dead_letter.c - see dead_letter.h. */
#include "broker/messaging/pop/dead_letter.h"

#include <stdio.h>

#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/consume/letter_entry.h"
#include "broker/messaging/consume/pop_progress.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

struct dead_letter {
    struct dispatcher *d;
    struct lease_step end; /* It names the lease, and keeps rounds away from it as a claim. */
    uint32_t attempts;
    steps_fn done; /* It is NULL unless a consumer has asked for the dead letter. */
    void *arg;
};

static void note_failure(const struct dead_letter *letter, const struct steps_result *result)
{
    const struct dispatcher *d = letter->d;
    if (result->err == ERR_NOT_LEADER || result->err == ERR_LOST || result->err == ERR_BUSY)
        return;
    char why[ERR_TEXT_MAX];
    snprintf(why, sizeof why, "it cannot be moved to the dead-letter queue: %.160s",
             result->err ? err_text(result->err) : result->apply->remark);
    failures_note(d->pops->group_progress, (struct group_queue){d->group, d->topic_uid, letter->end.queue_id},
                  letter->end.offset, why);
}

static void finish(void *arg, const struct steps_result *result)
{
    struct dead_letter *letter = arg;
    struct dispatcher *d = letter->d;
    claims_remove(&d->claims, &letter->end, true);
    d->users--;
    d->pops->dead_letters--;
    if (!result->outcomes) {
        note_failure(letter, result);
        dispatcher_pause(d);
    }
    dispatcher_wake(d);
    if (letter->done)
        letter->done(letter->arg, result);
    free(letter);
}

static void on_decided(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    const struct dispatcher *d = ((struct dead_letter *)ctx)->d;
    const uint8_t *outcomes = err == 0 && r->code == 0 ? state_lease_outcomes(d->pops->f->state) : NULL;
    (void)e;
    finish(ctx, &(struct steps_result){err, r, outcomes, d->group, d->topic_uid});
}

static void propose_copy(struct dead_letter *letter, const struct message *original)
{
    struct dispatcher *d = letter->d;
    const struct front *f = d->pops->f;
    Ledgermq__Command__LeaseDeadLetter command = LEDGERMQ__COMMAND__LEASE_DEAD_LETTER__INIT;
    command.group = d->names;
    command.topic_uid = d->topic_uid;
    command.queue_id = letter->end.queue_id;
    command.offset = letter->end.offset;
    command.pop_ms = letter->end.pop_ms;
    steps_flush(d->pops->steps); /* An ack that came in time must not be overtaken. */
    struct buf *entry = letter_entry_pack(f, &command.base, d->group, original, letter->attempts);
    propose_buf(f->proposals, CMD_LEASE_DEAD_LETTER, entry, on_decided, letter);
}

/* Returns true if the consumer of the last attempt has extended its lease since that was found due, or is about to. */
static bool is_renewed(const struct dead_letter *letter)
{
    const struct dispatcher *d = letter->d;
    const struct lease_step *end = &letter->end;
    const struct topic *t = dispatcher_topic(d);
    const struct lease *lease =
        t ? state_lease_from(state_lease_queue(d->pops->f->state, d->group, t, end->queue_id), end->offset)
          : NULL;
    return claims_have_renewal(&d->claims, end->queue_id, end->offset) ||
           (lease && lease->offset == end->offset &&
            !state_lease_is_due(lease, pop_progress_time(d->pops->f)));
}

static void read_message(void *arg, int err);

static void on_read(void *arg, const struct crop *crop)
{
    struct dead_letter *letter = arg;
    const struct dispatcher *d = letter->d;
    const struct front *f = d->pops->f;
    struct message m;
    if (!gate_role(f->gate)->serving) {
        on_decided(letter, ERR_NOT_LEADER, NULL, NULL);
    } else if (crop->err == ERR_AGAIN) {
        if (state_load_rows(f->state, d->topic, letter->end.queue_id, crop->next, read_message, letter) != 0)
            on_decided(letter, ERR_BUSY, NULL, NULL);
    } else if (crop->err != 0) {
        on_decided(letter, crop->err, NULL, NULL);
    } else if (crop->count == 0) { /* Retention has deleted the message, so only its lease is left to end. */
        steps_add(d->pops->steps, d->group, d->topic_uid, &letter->end, 1, finish, letter);
    } else if (!letter->done && is_renewed(letter)) {
        on_decided(letter, ERR_BUSY, NULL, NULL);
    } else {
        ENSURE(message_decode(crop->body->data, crop->body->len, false, &m) == 0);
        propose_copy(letter, &m);
    }
}

static void read_message(void *arg, int err)
{
    struct dead_letter *letter = arg;
    const struct dispatcher *d = letter->d;
    if (err || d->pops->f->stopped) {
        on_decided(letter, err ? err : ERR_NOT_LEADER, NULL, NULL);
        return;
    }
    harvest_start(d->pops->f, d->pops->group_progress,
                  &(struct harvest_order){.group = d->group,
                                          .topic = d->topic,
                                          .topic_uid = d->topic_uid,
                                          .queue_id = letter->end.queue_id,
                                          .from = letter->end.offset,
                                          .end = letter->end.offset + 1,
                                          .count_max = 1,
                                          .done = on_read,
                                          .arg = letter});
}

int dead_letter_start(struct dispatcher *d, uint32_t queue_id, const struct lease *lease, steps_fn done,
                      void *arg)
{
    if (d->pops->dead_letters == DEAD_LETTERS_MAX)
        return ERR_BUSY;
    struct dead_letter *letter = mem_new(1, sizeof *letter);
    *letter = (struct dead_letter){.d = d,
                                   .end = {.kind = LEASE_ACK,
                                           .queue_id = queue_id,
                                           .offset = lease->offset,
                                           .count = 1,
                                           .pop_ms = lease->pop_ms},
                                   .attempts = lease->attempt,
                                   .done = done,
                                   .arg = arg};
    d->users++;
    d->pops->dead_letters++;
    claims_add(&d->claims, &letter->end);
    read_message(letter, 0);
    return 0;
}

void dead_letter_exhausted(struct dispatcher *d, uint32_t queue_id, const struct lease *lease)
{
    if (dead_letter_start(d, queue_id, lease, NULL, NULL) != 0)
        dispatcher_pause(d);
}
