/*
 * append.c - stores the messages of another group's outbox (STATIC_APPEND, see outbox.c).
 *
 * They were accepted when they were sent, so permissions and quotas are not checked again. Only the first ones, whose
 * queues are open here, are stored; the response says how many. Those of a topic that was deleted here go to this
 * group's outbox, which drops them. So they are in the log, where mqrecover restore-topic finds them.
 */
#include "broker/cluster/static/private.h"
#include "broker/cluster/static/resends.h"
#include "broker/messaging/produce/entry.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/responses/queue_ref.h"
#include "broker/state/static/deleted.h"
#include "broker/storage/retention/disk_space.h"
#include "common/base/clock.h"

#define MESSAGES_MAX 256u

struct append {
    struct pending *request;
    uint32_t undecided, stored;
    bool has_failed;
    struct receipt receipt;
    uint64_t offsets[MESSAGES_MAX]; /* of the messages in the sender's outbox */
};

static void end_entry(struct append *a)
{
    if (--a->undecided > 0)
        return;
    if (a->stored > 0) {
        a->receipt.offset = a->offsets[a->stored - 1] + 1;
        resends_record_receipt(a->request->context, &a->receipt);
        reply_field(&a->request->reply, "stored", a->stored);
    } else {
        reply_code(&a->request->reply, RC_NOT_LEADER_FOR_QUEUE, "the queue takes no messages here now");
    }
    gate_end(a->request);
    free(a);
}

/* Entries are decided in their order, except that the refusal of a later one may come first. Then too few are counted,
 * and are sent again. */
static void on_stored(void *ctx, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct append *a = ctx;
    (void)e;
    a->has_failed |= err != 0 || r->code != 0;
    a->stored += !a->has_failed;
    end_entry(a);
}

/* Gives a message its own topic and queue. Returns false if that queue is not open here. */
static bool readdress(const struct front *f, struct message *m, uint8_t *properties)
{
    const struct topic *t = unpark_message(m) ? state_topic(f->state, m->topic) : NULL;
    if (!t || !t->static_topic)
        return false;
    fit_queue(m, t, gate_role(f->gate)->term);
    if ((m->sys_flag & SYS_TRANSACTION) == SYS_COMMIT)
        m->properties = properties_unparked(m->properties, properties);
    return str_is(m->topic, t->name);
}

/* Returns the entry for a message, or NULL if it cannot be stored here. */
static struct buf *make_entry(const struct front *f, struct message m)
{
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    if (state_static_was_deleted(f->state, message_property(m.properties, PROP_REAL_TOPIC)))
        m.topic = STR(TOPIC_OUTBOX);
    else if (!readdress(f, &m, properties))
        return NULL;
    m.sys_flag &= ~(MESSAGE_ONCE | MESSAGE_AGAIN); /* It would count as a repetition of its parked form. */
    m.queue_offset = m.position = 0;
    m.store_ms = clock_wall_ms();
    m.store = f->store_host;
    return entry_of_message(&m);
}

void static_handle_append(struct request *req)
{
    struct statics *statics = req->user;
    const struct front *f = statics->f;
    struct str left = req->cmd->body;
    struct receipt receipt;
    if (!resends_admit(req, &receipt))
        return;
    const char *why;
    if (disk_space_is_short(statics->disk_space, &why)) {
        reply_code(&req->reply, RC_SYSTEM_BUSY, "the disk of broker group %s is full: %s",
                   f->settings->broker_name, why);
        return;
    }
    struct message m;
    if (message_decode((const uint8_t *)left.p, left.len, false, &m) == 0 && unpark_message(&m) &&
        !state_topic(f->state, m.topic) && !state_static_was_deleted(f->state, m.topic)) {
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST,
                   "broker group %s has lost topic %.*s: restore the group, or run updateStaticTopic",
                   f->settings->broker_name, (int)m.topic.len, m.topic.p);
        return;
    }
    struct append *a = mem_new(1, sizeof *a);
    a->request = gate_keep(req);
    a->receipt = receipt;
    a->undecided = 1;
    while (a->undecided <= MESSAGES_MAX &&
           message_decode((const uint8_t *)left.p, left.len, false, &m) == 0 && message_body_is_intact(&m)) {
        struct buf *entry = make_entry(f, m);
        if (!entry)
            break;
        a->offsets[a->undecided - 1] = m.queue_offset;
        a->undecided++;
        propose_buf(f->proposals, CMD_MESSAGES, entry, on_stored, a);
        left = (struct str){left.p + m.total_size, left.len - m.total_size};
    }
    end_entry(a);
}
