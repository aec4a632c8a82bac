/* steps.c - builds and proposes entries of lease steps; see steps.h. */
#include "broker/messaging/consume/steps.h"

#include "broker/messaging/consume/pop_progress.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"

/* Adjacent steps of one group on one topic. */
struct batch {
    char *group;
    uint32_t topic_uid, first_step, step_count;
};

/* One call of steps_add. */
struct caller {
    steps_fn done;
    void *arg;
    uint32_t batch, first_step;
};

struct entry {
    STAILQ_ENTRY(entry) link;
    struct proposal proposal;
    const struct state *state;
    struct bld encoded;
    struct batch *batches;
    struct caller *callers;
    uint32_t batch_count, batch_cap, caller_count, caller_cap, step_count, message_count;
};

struct steps {
    const struct front *f;
    STAILQ_HEAD(, entry) queued;
    struct entry *last; /* It takes further steps. It is NULL while nothing is queued. */
    bool is_urgent;     /* A queued step may not linger, so the timer is due in the next turn. */
    struct timer timer;
};

static void on_decided(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct entry *entry = ctx;
    const uint8_t *outcomes = err == 0 && r->code == 0 ? state_lease_outcomes(entry->state) : NULL;
    (void)e;
    for (uint32_t i = 0; i < entry->caller_count; i++) {
        const struct caller *caller = &entry->callers[i];
        const struct batch *batch = &entry->batches[caller->batch];
        caller->done(caller->arg,
                     &(struct steps_result){.err = err,
                                            .apply = r,
                                            .outcomes = outcomes ? outcomes + caller->first_step : NULL,
                                            .group = str_of(batch->group),
                                            .topic_uid = batch->topic_uid});
    }
    for (uint32_t i = 0; i < entry->batch_count; i++)
        free(entry->batches[i].group);
    bld_drop(&entry->encoded);
    free(entry->batches);
    free(entry->callers);
    free(entry);
}

static void propose_entry(const struct front *f, struct entry *entry)
{
    Ledgermq__Command__LeaseBatch *batches = mem_new(entry->batch_count, sizeof *batches);
    Ledgermq__Command__LeaseSteps command = LEDGERMQ__COMMAND__LEASE_STEPS__INIT;
    command.batches = (Ledgermq__Command__LeaseBatch **)mem_new(entry->batch_count, sizeof(void *));
    command.n_batches = entry->batch_count;
    command.lease_ms = pop_progress_time(f);
    for (uint32_t i = 0; i < entry->batch_count; i++) {
        const struct batch *batch = &entry->batches[i];
        ledgermq__command__lease_batch__init(&batches[i]);
        batches[i].group = batch->group;
        batches[i].topic_uid = batch->topic_uid;
        batches[i].steps.data = entry->encoded.b->data + (size_t)batch->first_step * LEASE_STEP_BYTES;
        batches[i].steps.len = (size_t)batch->step_count * LEASE_STEP_BYTES;
        command.batches[i] = &batches[i];
    }
    propose(f->proposals, &entry->proposal, CMD_LEASE_STEPS, propose_pack(f->proposals, &command.base),
            on_decided, entry);
    free((void *)command.batches);
    free(batches);
}

void steps_flush(struct steps *s)
{
    for (struct entry *entry; (entry = STAILQ_FIRST(&s->queued));) {
        STAILQ_REMOVE_HEAD(&s->queued, link);
        if (entry == s->last)
            s->last = NULL;
        if (!s->f->stopped && gate_role(s->f->gate)->serving)
            propose_entry(s->f, entry);
        else
            on_decided(entry, ERR_NOT_LEADER, NULL, NULL);
    }
    s->is_urgent = false;
    timer_stop(&s->timer);
}

void steps_flush_if_urgent(struct steps *s)
{
    if (s->is_urgent)
        steps_flush(s);
}

static void on_timer(void *arg)
{
    steps_flush(arg);
}

static uint32_t count_messages(const struct lease_step *steps, uint32_t count)
{
    uint32_t messages = 0;
    for (uint32_t i = 0; i < count; i++)
        messages += steps[i].kind == LEASE_SKIP || steps[i].kind == LEASE_DROP ? 0 : steps[i].count;
    return messages;
}

static struct entry *entry_with_room(struct steps *s, uint32_t steps, uint32_t messages)
{
    if (s->last && s->last->step_count + steps <= LEASE_STEPS_MAX &&
        s->last->message_count + messages <= LEASE_MESSAGES_MAX)
        return s->last;
    s->last = mem_new(1, sizeof *s->last);
    s->last->state = s->f->state;
    s->last->encoded = bld_of((size_t)LEASE_STEPS_MAX * LEASE_STEP_BYTES);
    STAILQ_INSERT_TAIL(&s->queued, s->last, link);
    return s->last;
}

static struct batch *batch_for(struct entry *entry, struct str group, uint32_t topic_uid)
{
    struct batch *last = entry->batch_count > 0 ? &entry->batches[entry->batch_count - 1] : NULL;
    if (last && last->topic_uid == topic_uid && str_is(group, last->group))
        return last;
    entry->batches = mem_grow(entry->batches, entry->batch_count, &entry->batch_cap, sizeof *entry->batches);
    last = &entry->batches[entry->batch_count++];
    *last = (struct batch){mem_copy(group.p, group.len), topic_uid, entry->step_count, 0};
    return last;
}

static void enqueue(struct steps *s, struct str group, uint32_t topic_uid, const struct lease_step *steps,
                    uint32_t count, steps_fn done, void *arg)
{
    uint32_t messages = count_messages(steps, count);
    struct entry *entry = entry_with_room(s, count, messages);
    batch_for(entry, group, topic_uid)->step_count += count;
    uint8_t *room = bld_room(&entry->encoded, (size_t)count * LEASE_STEP_BYTES);
    ENSURE(room);
    for (uint32_t i = 0; i < count; i++) {
        struct lease_step step = steps[i];
        step.receiver = (uint16_t)(entry->caller_count + 1);
        lease_step_encode(&step, room + (size_t)i * LEASE_STEP_BYTES);
    }
    entry->callers =
        mem_grow(entry->callers, entry->caller_count, &entry->caller_cap, sizeof *entry->callers);
    entry->callers[entry->caller_count++] =
        (struct caller){done, arg, entry->batch_count - 1, entry->step_count};
    entry->step_count += count;
    entry->message_count += messages;
}

void steps_add(struct steps *s, struct str group, uint32_t topic_uid, const struct lease_step *steps,
               uint32_t count, steps_fn done, void *arg)
{
    if (!s->is_urgent)
        timer_start(&s->timer, 0);
    s->is_urgent = true;
    enqueue(s, group, topic_uid, steps, count, done, arg);
}

void steps_add_lingering(struct steps *s, struct str group, uint32_t topic_uid, const struct lease_step *step,
                         steps_fn done, void *arg)
{
    if (STAILQ_EMPTY(&s->queued))
        timer_start(&s->timer, STEPS_LINGER_MS);
    enqueue(s, group, topic_uid, step, 1, done, arg);
}

struct steps *steps_new(const struct front *f)
{
    struct steps *s = mem_new(1, sizeof *s);
    s->f = f;
    state_lease_set_budget(f->state, (uint64_t)f->settings->leases_max_bytes);
    STAILQ_INIT(&s->queued);
    timer_init(&s->timer, f->loop, on_timer, s);
    return s;
}

void steps_free(struct steps *s)
{
    ENSURE(s->f->stopped || STAILQ_EMPTY(&s->queued));
    steps_flush(s);
    timer_release(&s->timer);
    free(s);
}
