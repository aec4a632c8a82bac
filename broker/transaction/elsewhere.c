/* elsewhere.c - see elsewhere.h. */
#include "broker/transaction/elsewhere.h"

#include "broker/clients/clients.h"
#include "broker/request/gate.h"
#include "broker/service/admission.h"
#include "broker/state/base/names.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/codes.h"

/* So many a follower looks at each second, and the leader knows. Of others nobody is asked before they come to it. */
#define GROUPS_MAX 10000u
#define KNOWN_MS   3000u /* a group is taken to be there so long after it was named */
#define TIMEOUT_MS 3000u
#define FIRST_ID   (UINT64_MAX - UINT32_MAX) /* and the replica's number; connections count from 1 */
#define PRODUCER   "producerGroup"
#define NAMES_MAX  ((GROUP_NAME_MAX + 1) * GROUPS_MAX)

struct group_there {
    char name[GROUP_NAME_MAX + 1];
    dl_peer_t replica; /* which has named it last */
    uint64_t until_ms; /* loop time */
    UT_hash_handle hh;
};

struct elsewhere {
    const struct front *f;
    void (*on_come)(struct hasten *h);
    struct group_there *groups; /* who was named longest ago comes first */
};

/* ---- sending ---- */

static void on_answer(void *arg, int err, const uint8_t *frame, uint32_t len)
{
    (void)arg, (void)err, (void)frame, (void)len; /* see elsewhere.h: what is lost comes again */
}

static void send_to(const struct front *f, dl_peer_t replica, const struct remoting_out *out, struct str body)
{
    struct buf *frame;
    if (remoting_encode(out, body.p, body.len, &frame) != 0)
        return;
    struct dl_relay r = {.left_ms = TIMEOUT_MS, .frame = {(const char *)frame->data, frame->len}};
    (void)!f->transport->relay(f->transport->impl, replica, &r, TIMEOUT_MS, on_answer, NULL);
    buf_unref(frame);
}

void elsewhere_tell(struct elsewhere *e)
{
    const struct front *f = e->f;
    dl_peer_t leader = gate_role(f->gate)->leader;
    if (leader == DL_NOBODY || leader == f->self || state_half_count(f->state) == 0)
        return;
    struct bld names = bld_of(NAMES_MAX);
    struct walk walk;
    const struct client_group *g;
    clients_walk_groups(f->clients, CLIENT_PRODUCER, &walk);
    for (uint32_t n = 0; n < GROUPS_MAX && (g = walk_next(&walk)); n++) {
        if (state_half_count_of(f->state, str_of(g->name)) > 0)
            bld_fmt(&names, "%s\n", g->name);
    }
    walk_end(&walk);
    struct buf *body = bld_take(&names);
    if (body && body->len > 0) {
        struct remoting_out out;
        remoting_request(&out, REMOTING_JSON, PRODUCERS_HERE, 0, true);
        send_to(f, leader, &out, (struct str){(const char *)body->data, body->len});
    }
    buf_unref(body);
}

bool elsewhere_is_id(uint64_t id)
{
    return id > FIRST_ID;
}

void elsewhere_ask(struct elsewhere *e, uint64_t id, struct str group, struct remoting_out *out,
                   struct str body)
{
    remoting_put_str(out, PRODUCER, group);
    send_to(e->f, (dl_peer_t)(id - FIRST_ID), out, body);
}

/* ---- the leader: who is where ---- */

static struct group_there *find(const struct elsewhere *e, struct str name)
{
    struct group_there *g;
    HASH_FIND(hh, e->groups, name.p, name.len, g);
    return g;
}

static void forget(struct elsewhere *e, struct group_there *g)
{
    HASH_DEL(e->groups, g);
    free(g);
}

uint64_t elsewhere_find(const struct elsewhere *e, struct str group)
{
    const struct dl_transport *t = e->f->transport;
    const struct group_there *g = find(e, group);
    return g && loop_now_ms(e->f->loop) < g->until_ms && t->is_up(t->impl, g->replica) ? FIRST_ID + g->replica
                                                                                       : 0;
}

bool elsewhere_or_here(const struct elsewhere *e, struct str group)
{
    return clients_group(e->f->clients, CLIENT_PRODUCER, group) || elsewhere_find(e, group);
}

static void note(struct elsewhere *e, dl_peer_t replica, struct str name)
{
    const struct front *f = e->f;
    if (!group_name_ok(name))
        return;
    bool was_away = !elsewhere_or_here(e, name);
    struct group_there *g = find(e, name);
    if (g)
        forget(e, g);
    else if (HASH_COUNT(e->groups) >= GROUPS_MAX)
        forget(e, e->groups);
    g = mem_new(1, sizeof *g);
    ENSURE(str_copy(name, g->name, sizeof g->name));
    g->replica = replica;
    g->until_ms = loop_now_ms(f->loop) + KNOWN_MS;
    HASH_ADD_KEYPTR(hh, e->groups, g->name, name.len, g);
    if (was_away && state_half_count_of(f->state, name) > 0)
        e->on_come(f->hasten);
}

static void note_all(struct elsewhere *e, dl_peer_t replica, struct str names)
{
    const char *end;
    while (names.len > 0 && (end = memchr(names.p, '\n', names.len))) {
        struct str name = {names.p, (size_t)(end - names.p)};
        note(e, replica, name);
        names = (struct str){end + 1, names.len - name.len - 1};
    }
}

/* ---- the follower: a question for one of its producers ---- */

static void pass_on(const struct front *f, const struct remoting_cmd *cmd, struct str frame)
{
    const struct client_group *g = clients_group(f->clients, CLIENT_PRODUCER, remoting_str(cmd, PRODUCER));
    const struct client_handle *member = g ? admission_next_producer(f, g, remoting_str(cmd, "topic")) : NULL;
    /* Who does not read must not be cut off for questions. */
    if (member && client_handle_backlog(member) <= settings_backlog_max(f->settings) / 2)
        client_handle_notify(member, buf_copy(frame.p, frame.len));
}

bool elsewhere_take(struct elsewhere *e, dl_peer_t from, const struct remoting_cmd *cmd, struct str frame)
{
    if (cmd->code == PRODUCERS_HERE)
        note_all(e, from, cmd->body);
    else if (cmd->code == CHECK_TRANSACTION_STATE)
        pass_on(e->f, cmd, frame);
    else
        return false;
    return true;
}

struct elsewhere *elsewhere_new(const struct front *f, void (*on_come)(struct hasten *h))
{
    struct elsewhere *e = mem_new(1, sizeof *e);
    e->f = f;
    e->on_come = on_come;
    return e;
}

void elsewhere_free(struct elsewhere *e)
{
    while (e->groups)
        forget(e, e->groups);
    free(e);
}
