/* skip.c - carries out an operator's skip of one message; see skip.h. */
#include "broker/messaging/skip/skip.h"

#include <sys/param.h>

#include "broker/messaging/consume/guard.h"
#include "broker/messaging/consume/harvest.h"
#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/letter_entry.h"
#include "broker/messaging/consume/reset.h"
#include "broker/messaging/consume/reset_notice.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/remote_members.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "common/protocol/skip.h"
#include "proto/command.pb-c.h"

struct skip {
    const struct skipping *skipping;
    struct pending *request;
    struct skip_args args;
    uint32_t topic_uid;
    struct clients *remote;
    struct buf *bytes; /* It holds `message`, once that has been read. */
    struct message message;
    struct skip_plan plan;
};

static void release(struct skip *k)
{
    if (k->remote)
        clients_free(k->remote);
    buf_unref(k->bytes);
    free(k);
}

static void end(struct skip *k)
{
    gate_end(k->request);
    release(k);
}

static void refuse(struct skip *k, const struct err *why)
{
    reply_code(&k->request->reply, why->code == ERR_BUSY ? RC_SYSTEM_BUSY : RC_ILLEGAL_OPERATION, "%s",
               why->text);
    end(k);
}

/* Returns true if this replica no longer leads. The request then starts over at the next leader. */
static bool has_given_back(struct skip *k)
{
    const struct front *f = k->skipping->f;
    if (!f->stopped && gate_can_read(f->gate) && gate_can_write(f->gate))
        return false;
    gate_again(k->request);
    release(k);
    return true;
}

static void answer(struct skip *k)
{
    static const char *const states[] = {[SKIP_WAITING] = "waiting",
                                         [SKIP_DELIVERED] = "delivered",
                                         [SKIP_RETRYING] = "retrying",
                                         [SKIP_SKIPPED] = "skipped",
                                         [SKIP_FINISHED] = "finished"};
    const struct skip_plan *plan = &k->plan;
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "state", states[plan->state]);
    if (k->args.position < 0)
        jw_put_i64(&w, "offset", k->args.offset);
    jw_put_str(&w, "msgId", message_property(k->message.properties, PROP_UNIQ_KEY));
    jw_put_str(&w, "keys", message_property(k->message.properties, "KEYS"));
    jw_put_cstr(&w, "client", plan->client);
    jw_put_u64(&w, "batchMates", plan->batch_mates);
    if (plan->is_in_memory) {
        jw_put_object(&w, "pulled");
        jw_put_bool(&w, "byJava", plan->is_client_java);
        jw_put_u64(&w, "resumeOffset", plan->resume_offset);
        jw_put_u64(&w, "givenEnd", plan->given_end);
        jw_put_u64(&w, "receivedEnd", plan->received_end);
        jw_put_u64(&w, "rewinds", plan->rewinds);
        jw_end_object(&w);
    }
    jw_end_object(&w);
    reply_body(&k->request->reply, &body);
    end(k);
}

/* ---- telling the consumer ---- */

static void tell_to_drop(const struct skip *k)
{
    const struct front *f = k->skipping->f;
    struct str group = str_of(k->args.group);
    const struct client *member = skip_plan_member(f, k->remote, group, str_of(k->args.client));
    if (!member)
        return; /* It has left, and the queue's next owner is not given the message. */
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, RESET_CONSUMER_CLIENT_OFFSET, 0, true);
    remoting_put_str(&out, "topic", str_of(k->args.topic));
    remoting_put_str(&out, "group", group);
    remoting_put_i64(&out, FIELD_SKIPPED_POSITION, (int64_t)k->message.position);
    remoting_put_i64(&out, FIELD_SKIPPED_STORE_MS, (int64_t)k->message.store_ms);
    const struct client_group *here = clients_group(f->clients, CLIENT_CONSUMER, group);
    if (here && clients_member(here, str_of(member->id)))
        push_oneway(k->skipping->resetting->pushes, &member->handle, &out, STR(""));
    else
        remote_members_tell(f, group, member, &out, STR(""));
}

static void announce_reset(struct skip *k, dl_index_t entry)
{
    const struct front *f = k->skipping->f;
    const struct topic *t = state_topic_by_uid(f->state, k->topic_uid);
    const struct reset_mark *mark =
        state_reset_mark(f->state, str_of(k->args.group), str_of(k->args.topic), k->args.queue_id);
    if (!t || !mark || mark->entry != entry)
        return;
    struct reset *r = reset_new(f, k->skipping->resetting);
    memcpy(r->group, k->args.group, sizeof r->group);
    r->time_ms = -1;
    r->remote = k->remote;
    k->remote = NULL;
    if (reset_add(r, t, k->args.queue_id, (int64_t)mark->offset, &(struct err){0}) == 0)
        reset_notices_add(k->skipping->resetting->reset_notices, r, entry);
    reset_free(r);
}

/* ---- the entry ---- */

static void on_decided(void *ctx, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct skip *k = ctx;
    if (gate_reply_if_failed(&k->request->reply, err, result)) {
        end(k);
        return;
    }
    LOG_INFO("message skipped", "group=%s topic=%s queue=%u offset=%lld position=%llu", k->args.group,
             k->args.topic, k->args.queue_id, (long long)k->args.offset,
             (unsigned long long)k->message.position);
    if (k->plan.resets)
        announce_reset(k, e->index);
    else if (k->plan.is_in_memory)
        tell_to_drop(k);
    answer(k);
}

/* Adds to the plan what the consumer has told. Fails if another consumer, or another start, has the queue by now. */
static int take_consumers_word(struct skip *k, struct err *err)
{
    const struct skip_args *args = &k->args;
    struct skip_plan *plan = &k->plan;
    if (!plan->is_in_memory || (!args->client_drops && args->finished_end <= plan->resume_offset))
        return 0;
    if ((plan->client[0] && strcmp(plan->client, args->client) != 0) ||
        (!args->client_drops && (args->finished_end > plan->received_end || args->rewinds != plan->rewinds)))
        return err_set(err, ERR_INVALID, "nothing was skipped: the queue has just changed hands; try again");
    plan->resets = !args->client_drops;
    plan->resume_offset = MAX(plan->resume_offset, args->finished_end);
    return 0;
}

static void propose_skip(struct skip *k, const struct skip_target *target)
{
    const struct front *f = k->skipping->f;
    const struct skip_plan *plan = &k->plan;
    Ledgermq__Command__MessageSkip command = LEDGERMQ__COMMAND__MESSAGE_SKIP__INIT;
    Ledgermq__Command__DueRef retry = LEDGERMQ__COMMAND__DUE_REF__INIT;
    char lite_topic[LITE_TOPIC_MAX + 1];
    ENSURE(str_copy(plan->lite_topic, lite_topic, sizeof lite_topic)); /* A lite topic of this name exists. */
    ENSURE(target->topic);
    command.group = k->args.group;
    command.topic_uid = target->topic->uid;
    command.queue_id = target->queue_id;
    command.offset = target->offset;
    command.resets = plan->resets;
    command.resume_offset = plan->resume_offset;
    command.reset = guard_last_reset(
        f, &(struct offset_name){target->group, str_of(target->topic->name), target->queue_id});
    command.lite_topic = lite_topic;
    command.lite_offset = plan->lite_offset;
    if (plan->state == SKIP_RETRYING) {
        retry.due_ms = plan->retry.due_ms;
        retry.position = plan->retry.position;
        command.retry = &retry;
    }
    propose_buf(f->proposals, lite_topic[0] ? CMD_LITE_SKIP : CMD_MESSAGE_SKIP,
                letter_entry_pack(f, &command.base, target->group, &k->message, plan->attempts), on_decided,
                k);
}

static void plan_and_skip(struct skip *k, struct skip_target target)
{
    target.group = str_of(k->args.group);
    target.message = &k->message;
    target.remote = k->remote;
    struct err err;
    int rc = target.topic
                 ? skip_plan_make(k->skipping->resetting, k->skipping->delays, &target, &k->plan, &err)
                 : err_set(&err, ERR_INVALID, "topic %s has been deleted", k->args.topic);
    if (rc == 0 && !k->args.dry_run && k->plan.state == SKIP_FINISHED)
        rc = err_set(&err, ERR_INVALID, "nothing was skipped: group %s has gone past the message",
                     k->args.group);
    if (rc == 0 && !k->args.dry_run)
        rc = take_consumers_word(k, &err);
    if (rc != 0)
        refuse(k, &err);
    else if (k->args.dry_run || (k->plan.state == SKIP_SKIPPED && !k->plan.resets && !k->plan.is_in_memory))
        answer(k);
    else
        propose_skip(k, &target);
}

/* ---- reading the message ---- */

static void refuse_unread(struct skip *k, int rc)
{
    struct err err;
    if (rc == 0 || rc == ERR_NOT_FOUND)
        err_set(&err, ERR_INVALID, "topic %s has no such message", k->args.topic);
    else
        err_set(&err, rc, "the message cannot be read: %s", err_text(rc));
    refuse(k, &err);
}

static void keep_message(struct skip *k, struct buf *bytes)
{
    k->bytes = buf_ref(bytes);
    ENSURE(message_decode(bytes->data, bytes->len, false, &k->message) == 0); /* Its reader has checked it. */
}

static void on_retry_fetched(void *arg, int rc, struct buf *bytes, const struct message *m)
{
    struct skip *k = arg;
    if (has_given_back(k))
        return;
    /* The request is authorized for the topic that it names, so the retry must be on its way there. */
    if (rc != 0 || !str_is(m->topic, TOPIC_DELAYED) ||
        !str_is(message_property(m->properties, PROP_REAL_TOPIC), k->args.topic)) {
        refuse_unread(k, rc);
        return;
    }
    keep_message(k, bytes);
    plan_and_skip(k, (struct skip_target){.topic = state_topic(k->skipping->f->state, STR(TOPIC_DELAYED)),
                                          .queue_id = (uint32_t)m->queue_id,
                                          .offset = m->queue_offset});
}

static void read_message(void *arg, int rc);

static void on_read(void *arg, const struct crop *crop)
{
    struct skip *k = arg;
    struct state *state = k->skipping->f->state;
    if (has_given_back(k))
        return;
    if (crop->err == ERR_AGAIN) {
        int rc = state_load_rows(state, str_of(k->args.topic), k->args.queue_id, crop->next, read_message, k);
        if (rc != 0)
            refuse_unread(k, rc);
    } else if (crop->count == 0) {
        refuse_unread(k, crop->err);
    } else {
        keep_message(k, crop->body);
        plan_and_skip(k, (struct skip_target){.topic = state_topic_by_uid(state, k->topic_uid),
                                              .queue_id = k->args.queue_id,
                                              .offset = (uint64_t)k->args.offset,
                                              .position = crop->position});
    }
}

static void read_message(void *arg, int rc)
{
    struct skip *k = arg;
    const struct front *f = k->skipping->f;
    struct skip_args *args = &k->args;
    if (has_given_back(k))
        return;
    const struct topic *t = state_topic(f->state, str_of(args->topic));
    uint64_t min, max;
    if (rc != 0 || !t || state_queue_bounds(f->state, str_of(args->topic), args->queue_id, &min, &max) != 0) {
        refuse_unread(k, rc);
        return;
    }
    if (args->offset < 0) {
        struct lag lag =
            lag_as_committed(k->skipping->resetting->group_progress, str_of(args->group), t, args->queue_id);
        args->offset = (int64_t)place_stalled_offset(&lag.place);
    }
    if ((uint64_t)args->offset < min || (uint64_t)args->offset >= max) {
        refuse_unread(k, 0);
        return;
    }
    k->topic_uid = t->uid;
    harvest_start(f, k->skipping->resetting->group_progress,
                  &(struct harvest_order){.group = str_of(args->group),
                                          .topic = str_of(args->topic),
                                          .topic_uid = t->uid,
                                          .queue_id = args->queue_id,
                                          .from = (uint64_t)args->offset,
                                          .end = (uint64_t)args->offset + 1,
                                          .count_max = 1,
                                          .keeps_skipped = true,
                                          .done = on_read,
                                          .arg = k});
}

static void on_members(void *ctx, struct clients *remote)
{
    struct skip *k = ctx;
    const struct front *f = k->skipping->f;
    k->remote = remote;
    if (k->args.position < 0)
        read_message(k, 0);
    else if (!has_given_back(k))
        fetch_for_client(f->state, f->store, (uint64_t)k->args.position, on_retry_fetched, k);
}

void skip_start(const struct skipping *skipping, const struct request *req, const struct skip_args *args)
{
    struct skip *k = mem_new(1, sizeof *k);
    *k = (struct skip){.skipping = skipping, .request = gate_keep(req), .args = *args};
    remote_members_find(skipping->resetting->remote_members, str_of(args->group), on_members, k);
}
