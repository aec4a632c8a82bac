/* drains.c - see drains.h. They are few, so whoever wants one by its source looks through all of them. */
#include "broker/state/tables/drains.h"

#include <sys/param.h>

#include "broker/state/internal.h"
#include "common/protocol/topic_config.h"

#define RECORD_MAX (sizeof(struct drain) + 16)

typedef Ledgermq__Command__DrainChange DrainChange;

static struct drain *drain_at(const struct state *s, uint32_t place)
{
    return place < s->drains.count ? (struct drain *)(void *)s->drains.names[place] : NULL;
}

static struct drain *find(const struct state *s, struct str target)
{
    return (struct drain *)(void *)sorted_find(&s->drains, target);
}

/* ---- rows and their records ---- */

static void write_text(struct wr *w, const char *text)
{
    wr_u8(w, (uint8_t)strlen(text));
    wr_bytes(w, text, strlen(text));
}

static size_t encode(const struct drain *d, uint8_t fields[RECORD_MAX])
{
    struct wr w = wr_of(fields, RECORD_MAX);
    wr_le32(&w, d->source->uid);
    write_text(&w, d->group);
    write_text(&w, d->readers);
    write_text(&w, d->key);
    wr_u8(&w, (uint8_t)d->phase);
    wr_le32(&w, d->width);
    wr_le32(&w, d->rate);
    wr_le64(&w, d->started_ms);
    wr_le64(&w, d->copied);
    wr_le64(&w, d->keyless);
    wr_le64(&w, d->expired);
    for (uint32_t i = 0; i < drain_queues(d); i++) {
        wr_le64(&w, d->switched[i]);
        wr_le64(&w, d->next[i]);
    }
    ENSURE(!w.full);
    return (size_t)(w.p - fields);
}

static void save(struct state *s, const struct drain *d)
{
    uint8_t fields[RECORD_MAX];
    struct key key = key_named(drains_table.letter, str_of(d->target));
    delta_put(&s->delta, &key, fields, encode(d, fields));
    traffic_note(s, topics_find_uid(s, d->source->uid), NULL); /* its phase decides who counts as stuck */
}

static struct drain *add(struct state *s, const struct drain *from)
{
    struct drain *d = mem_copy(from, sizeof *from);
    sorted_add(&s->drains, d->target);
    return d;
}

static void drop(struct state *s, struct drain *d)
{
    s->rewinds++; /* Its group is back at the point of switch. */
    struct key key = key_named(drains_table.letter, str_of(d->target));
    delta_delete(&s->delta, &key);
    traffic_note(s, topics_find_uid(s, d->source->uid), NULL);
    sorted_remove(&s->drains, d->target);
    free(d);
}

/* ---- what a change would do ---- */

static void take_switch(const struct state *s, struct drain *d)
{
    const struct topic_rec *source = topics_find_uid(s, d->source->uid);
    for (uint32_t i = 0; i < drain_queues(d); i++)
        d->switched[i] = d->next[i] = offset_or_zero(s, source, str_of(d->group), i);
}

static bool is_known(const struct state *s, const char *group, const struct topic *t)
{
    uint64_t offset;
    return state_group(s, str_of(group)) || state_offset(s, str_of(group), str_of(t->name), 0, &offset) == 0;
}

static int check_start(const struct state *s, const struct drain *d, struct err *err)
{
    const struct drain *rival = state_drain_of(s, str_of(d->group), d->source->uid);
    if (state_topic(s, str_of(d->target)))
        return err_set(err, ERR_INVALID, "topic %s exists: name a new one, or delete it first", d->target);
    if (d->source->queue_count > DRAIN_QUEUES_MAX || d->width < 1 || d->width > DRAIN_WIDTH_MAX)
        return err_set(err, ERR_INVALID, "from %u queues into %u: the source may have %u, the target 1 to %u",
                       d->source->queue_count, d->width, DRAIN_QUEUES_MAX, DRAIN_WIDTH_MAX);
    if (d->group[0] && !is_known(s, d->group, d->source))
        return err_set(err, ERR_INVALID, "group %s does not exist", d->group);
    if (rival)
        return err_set(err, ERR_INVALID, "the backlog of group %s goes into %s already", d->group,
                       rival->target);
    if (s->drains.count >= DRAINS_MAX)
        return err_set(err, ERR_INVALID, "there are %u relays: delete the targets of folded ones",
                       DRAINS_MAX);
    return 0;
}

static bool copy_group(const char *name, char out[GROUP_NAME_MAX + 1])
{
    return (!name[0] || group_name_ok(str_of(name))) && str_copy(str_of(name), out, GROUP_NAME_MAX + 1);
}

static bool is_same(const struct drain *a, const struct drain *b)
{
    return a->source == b->source && a->width == b->width && strcmp(a->group, b->group) == 0 &&
           strcmp(a->readers, b->readers) == 0 && strcmp(a->key, b->key) == 0;
}

static int plan_start(const struct state *s, const DrainChange *c, struct drain *d, struct err *err)
{
    *d = (struct drain){.source = state_topic(s, str_of(c->source)),
                        .phase = c->paused ? DRAIN_PAUSED : DRAIN_RUNNING,
                        .width = c->queues,
                        .started_ms = c->now_ms};
    if (!d->source)
        return err_set(err, ERR_INVALID, "topic %s does not exist", c->source);
    const struct topic *target = state_topic(s, str_of(c->target));
    if (d->source->static_topic || (target && target->static_topic))
        return err_set(err, ERR_INVALID, "a static topic cannot be part of a relay");
    if (!topic_name_ok(str_of(c->target)) || !str_copy(str_of(c->target), d->target, sizeof d->target))
        return err_set(err, ERR_INVALID, "%s", TOPIC_NAME_RULE);
    if (!copy_group(c->group, d->group) || !copy_group(c->readers[0] ? c->readers : c->group, d->readers) ||
        !str_copy(str_of(c->key), d->key, sizeof d->key))
        return err_set(err, ERR_INVALID, "group, readers or key is no possible name");
    const struct drain *old = find(s, str_of(d->target));
    if (old && old->phase < DRAIN_FOLDING && is_same(old, d)) { /* asked again */
        *d = *old;
        return 0;
    }
    take_switch(s, d);
    return check_start(s, d, err);
}

static int plan_change(const struct state *s, const DrainChange *c, struct drain *d, struct err *err)
{
    const struct drain *old = find(s, str_of(c->target));
    if (!old)
        return err_set(err, ERR_NOT_FOUND, "nothing is relayed into topic %s", c->target);
    *d = *old;
    if (c->action == DRAIN_CANCEL)
        d->phase = DRAIN_CANCELLED;
    else if (c->action == DRAIN_FOLD)
        d->phase = MAX(d->phase, DRAIN_FOLDING);
    else if (d->phase == DRAIN_FOLDED)
        return err_set(err, ERR_INVALID, "topic %s was folded back", d->target);
    else if (c->action == DRAIN_PAUSE || c->action == DRAIN_RESUME)
        d->phase = c->action == DRAIN_PAUSE ? DRAIN_PAUSED : DRAIN_RUNNING;
    else if (c->action == DRAIN_FINISH && d->phase == DRAIN_FOLDING)
        d->phase = DRAIN_FOLDED;
    else
        return err_set(err, ERR_INVALID, "topic %s is not ready for action %u", d->target, c->action);
    if (!drain_has_begun(old)) /* the group may have finished what it was holding */
        take_switch(s, d);
    return 0;
}

int state_drain_plan(const struct state *s, const DrainChange *change, struct drain *out, struct err *err)
{
    int rc =
        change->action == DRAIN_START ? plan_start(s, change, out, err) : plan_change(s, change, out, err);
    if (rc == 0 && change->rate >= 0)
        out->rate = (uint32_t)MIN(change->rate, UINT32_MAX);
    return rc;
}

/* ---- commands ---- */

/* The readers get offsets: without, consumers begin at the end by default. False: refused. */
static bool make_target(struct state *s, const struct entry *e, struct drain *d)
{
    Ledgermq__Command__TopicConfig config = LEDGERMQ__COMMAND__TOPIC_CONFIG__INIT;
    config.name = d->target;
    config.read_queues = config.write_queues = d->width;
    config.perm = PERM_READ;
    Ledgermq__Command__TopicPut put = LEDGERMQ__COMMAND__TOPIC_PUT__INIT;
    put.topic = &config;
    struct topic_rec *target = offsets_have_room(s, d->width) ? topics_put(s, e, &put) : NULL;
    for (uint32_t i = 0; target && d->readers[0] && i < d->width; i++)
        offset_put(s, target, str_of(d->readers), i, 0, (struct reset_mark){0});
    return target != NULL;
}

/* As a reset, since consumers that have run all the time are still at the point of switch. False: refused. */
static bool hand_back(struct state *s, const struct entry *e, const struct drain *d)
{
    if (!offsets_have_room(s, drain_queues(d)))
        return false;
    struct topic_rec *source = topics_find_uid(s, d->source->uid);
    for (uint32_t i = 0; d->group[0] && i < drain_queues(d); i++) {
        uint64_t offset = MAX(d->next[i], offset_or_zero(s, source, str_of(d->group), i));
        offset_pass(s, source, str_of(d->group), i, offset, (struct reset_mark){e->index, offset, 0},
                    DISPOSITION_RELAYED);
    }
    return true;
}

static void apply_change(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const DrainChange *change = (const DrainChange *)msg;
    struct drain *d = find(s, str_of(change->target)), planned;
    struct err err;
    if (state_drain_plan(s, change, &planned, &err) != 0) {
        refuse(s, RC_INVALID_PARAMETER, "%s", err.text);
    } else if (!d) {
        if (make_target(s, e, &planned))
            save(s, add(s, &planned));
    } else if (change->action == DRAIN_CANCEL) {
        drop(s, d);
    } else if (change->action != DRAIN_FINISH || hand_back(s, e, d)) {
        *d = planned;
        save(s, d);
    }
}

/* The batch begins where the drain stands, and ends within the source. *passed: over how many messages it goes. */
static bool follows(const struct state *s, const struct drain *d, const Ledgermq__Command__DrainCopy *copy,
                    uint64_t *passed)
{
    const struct topic_rec *source = topics_find_uid(s, d->source->uid);
    if (copy->n_from != drain_queues(d) || copy->n_to != copy->n_from)
        return false;
    *passed = 0;
    for (size_t i = 0; i < copy->n_from; i++) {
        if (copy->from[i] != d->next[i] || copy->to[i] < copy->from[i] || copy->to[i] > source->queues[i].max)
            return false;
        *passed += copy->to[i] - copy->from[i];
    }
    return *passed >= copy->count;
}

static bool message_at(const struct entry *e, uint32_t at, struct message *m)
{
    return message_decode((const uint8_t *)e->messages.p + at, e->messages.len - at, false, m) == 0;
}

static bool carries_copies(const struct entry *e, const struct drain *d, uint32_t count)
{
    struct message m;
    uint32_t at = 0;
    for (; count > 0; count--, at += m.total_size)
        if (!message_at(e, at, &m) || !str_is(m.topic, d->target) || (uint32_t)m.queue_id >= d->width)
            return false;
    return at == e->messages.len;
}

/* Copies pass by the de-duplication window: they would push out the names that producers rely on. */
static void store_copies(struct state *s, const struct entry *e, struct topic_rec *target)
{
    bool touched[DRAIN_WIDTH_MAX] = {0};
    struct message m;
    for (uint32_t at = 0; message_at(e, at, &m); at += m.total_size) {
        append_message(s, e, at, &m, target);
        catalogue_note_send(s, e, target, m.store_ms);
        touched[m.queue_id] = true;
    }
    for (uint32_t i = 0; i < DRAIN_WIDTH_MAX; i++)
        if (touched[i])
            tell_arrival(s, target, i);
}

/* Counts the messages that the entry passes because an operator has skipped them for the drain's group. */
static uint64_t count_skipped(const struct state *s, const struct drain *d,
                              const Ledgermq__Command__DrainCopy *copy)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < MIN(copy->n_to, drain_queues(d)); i++)
        count += state_disposition_count(s, &(struct disposition_queue){str_of(d->group), d->source, i},
                                         DISPOSITION_SKIPPED, d->next[i], copy->to[i]);
    return count;
}

static void apply_copy(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__DrainCopy *copy = (const Ledgermq__Command__DrainCopy *)msg;
    struct topic_rec *target = topics_find_uid(s, copy->target_uid);
    struct drain *d = target ? find(s, str_of(target->t.name)) : NULL;
    uint64_t passed;
    if (!d || d->phase != DRAIN_RUNNING || !follows(s, d, copy, &passed)) {
        refuse(s, RC_ILLEGAL_OPERATION, "the drain does not run, or stands elsewhere");
        return;
    }
    if (!carries_copies(e, d, copy->count)) {
        refuse(s, RC_MESSAGE_ILLEGAL, "%u well-formed messages for topic %s belong here", copy->count,
               d->target);
        return;
    }
    store_copies(s, e, target);
    uint64_t missing = passed - copy->count;
    missing -= MIN(missing, count_skipped(s, d, copy));
    memcpy(d->next, copy->to, copy->n_to * sizeof *copy->to);
    if (d->group[0] || d->copied > 0) /* "from the beginning" does not miss what was gone before */
        d->expired += missing;
    d->copied += copy->count;
    d->keyless += copy->keyless;
    save(s, d);
}

/* ---- the table ---- */

static void drop_topic(struct state *s, struct topic_rec *t)
{
    for (uint32_t i = s->drains.count; i-- > 0;)
        if (drain_at(s, i)->source == &t->t || strcmp(drain_at(s, i)->target, t->t.name) == 0)
            drop(s, drain_at(s, i));
}

static bool read_text(struct rd *r, char *out, size_t size)
{
    return str_copy(rd_str(r, rd_u8(r)), out, size);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    const struct topic *target = state_topic(s, rd_str(key, rd_left(key)));
    const struct topic_rec *source = topics_find_uid(s, rd_le32(value));
    struct drain d = {0};
    if (!target || !source || !read_text(value, d.group, sizeof d.group) ||
        !read_text(value, d.readers, sizeof d.readers) || !read_text(value, d.key, sizeof d.key))
        return ERR_DAMAGED;
    memcpy(d.target, target->name, sizeof d.target);
    d.source = &source->t;
    d.phase = rd_u8(value);
    d.width = rd_le32(value);
    d.rate = rd_le32(value);
    d.started_ms = rd_le64(value);
    d.copied = rd_le64(value);
    d.keyless = rd_le64(value);
    d.expired = rd_le64(value);
    for (uint32_t i = 0; i < drain_queues(&d) && rd_left(value) > 0; i++) {
        d.switched[i] = rd_le64(value);
        d.next[i] = rd_le64(value);
    }
    if (value->bad || rd_left(value) > 0 || d.phase > DRAIN_FOLDED || d.width < 1 ||
        d.width > MIN(target->queue_count, DRAIN_WIDTH_MAX) || s->drains.count >= DRAINS_MAX)
        return ERR_DAMAGED;
    add(s, &d);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t i = 0; i < s->drains.count; i++) {
        const struct drain *d = drain_at(s, i);
        uint8_t fields[RECORD_MAX];
        h = digest_bytes(digest_bytes(h, d->target, strlen(d->target)), fields, encode(d, fields));
    }
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->drains.count; i++)
        free(drain_at(s, i));
    sorted_release(&s->drains);
}

const struct table drains_table = {
    .letter = 'd',
    .name = "drains",
    .commands = {{CMD_DRAIN_CHANGE, LEVEL_BACKLOG, COMMAND(drain_change), false, apply_change},
                 {CMD_DRAIN_COPY, LEVEL_BACKLOG, COMMAND(drain_copy), true, apply_copy}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
};

/* ---- reading ---- */

const struct drain *state_drain(const struct state *s, struct str target)
{
    return find(s, target);
}

const struct drain *state_drain_at(const struct state *s, uint32_t place)
{
    return drain_at(s, place);
}

const struct drain *state_drain_after(const struct state *s, struct str target)
{
    return drain_at(s, sorted_behind(&s->drains, target));
}

const struct drain *state_drain_of(const struct state *s, struct str group, uint32_t topic_uid)
{
    for (uint32_t i = 0; i < s->drains.count && group.len > 0; i++) {
        const struct drain *d = drain_at(s, i);
        if (d->source->uid == topic_uid && d->phase != DRAIN_FOLDED && str_is(group, d->group))
            return d;
    }
    return NULL;
}

uint64_t state_drain_unread(const struct state *s, const struct drain *d)
{
    const struct topic_rec *target = topics_find(s, str_of(d->target));
    uint64_t unread = 0;
    for (uint32_t i = 0; target && d->readers[0] && i < d->width; i++)
        unread += target->queues[i].max - offset_in_queue(s, target, str_of(d->readers), i);
    return unread;
}
