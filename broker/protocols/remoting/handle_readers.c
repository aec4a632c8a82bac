/* handle_readers.c - an operator lists the readers that retention knows (GET_READERS), or releases one. */
#include <sys/param.h>

#include "broker/pipeline/replica/level.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/light/config.h"
#include "broker/state/light/light.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define LISTED_MAX     10000u /* Limits the rows of one answer; the others are counted. */
#define ROWS_PER_PIECE 16u

struct reader_list {
    struct answer answer;
    char topic[TOPIC_NAME_MAX + 1], group[GROUP_NAME_MAX + 1]; /* Empty matches all. */
    bool only_unread;
    uint64_t count;
};

static const char *kind_of(const struct reader_id *id)
{
    if (id->client.len > 0)
        return "broadcasting";
    if (id->light_queue.len == 0)
        return "uncommitted";
    return id->topic_uid == 0 ? "lightQueue" : "liteTopic";
}

/* `t` is NULL for a plain light queue. */
static uint64_t count_unread(const struct state *s, const struct known_reader *r, const struct topic *t)
{
    if (!t || r->id.light_queue.len > 0) {
        const struct light_queue *q = light_find(s, (struct light_name){r->id.topic_uid, r->id.light_queue});
        return light_end(q) - MIN(light_progress(s, q, r->id.group).offset, light_end(q));
    }
    uint64_t count = 0, min, max;
    for (uint32_t i = 0; state_queue_bounds(s, str_of(t->name), i, &min, &max) == 0; i++) {
        uint64_t first = r->id.client.len > 0 ? reader_first_unread(r, t, i) : 0;
        count += max - MIN(MAX(first, min), max);
    }
    return count;
}

static void write_reader(struct reader_list *l, const struct known_reader *r)
{
    const struct admin_handlers *handlers = l->answer.user;
    const struct front *f = l->answer.f;
    const struct topic *t = r->id.topic_uid != 0 ? state_topic_by_uid(f->state, r->id.topic_uid) : NULL;
    struct str topic = t ? str_of(t->name) : r->id.light_queue;
    if (r->members || reader_is_release_mark(r) || (l->topic[0] && !str_is(topic, l->topic)) ||
        (l->group[0] && !str_is(r->id.group, l->group)) || reader_tracker_is_redundant(f->state, r))
        return;
    uint64_t unread = count_unread(f->state, r, t);
    if ((l->only_unread && unread == 0) || l->count++ >= LISTED_MAX)
        return;
    struct jw *w = &l->answer.w;
    jw_object(w);
    jw_put_cstr(w, "broker", f->settings->broker_name);
    jw_put_cstr(w, "kind", kind_of(&r->id));
    jw_put_str(w, "group", r->id.group);
    jw_put_str(w, "topic", topic);
    jw_put_str(w, "liteTopic", t ? r->id.light_queue : STR(""));
    jw_put_str(w, "clientId", r->id.client);
    jw_put_u64(w, "unread", unread);
    jw_put_u64(w, "expiryTime", reader_tracker_expiry_ms(handlers->reader_tracker, r));
    jw_end_object(w);
}

static bool write_next(struct answer *a)
{
    struct reader_list *l = (struct reader_list *)a;
    for (uint32_t i = 0; i < ROWS_PER_PIECE; i++) {
        const struct known_reader *r = walk_next(&a->walk);
        if (!r) {
            jw_end_array(&a->w);
            jw_put_u64(&a->w, "omitted", l->count - MIN(l->count, LISTED_MAX));
            jw_end_object(&a->w);
            return false;
        }
        write_reader(l, r);
    }
    return true;
}

void handle_reader_list(struct request *req)
{
    struct reader_list *l = answer_new(req, sizeof *l, write_next);
    if (!str_copy(remoting_str(req->cmd, "topic"), l->topic, sizeof l->topic) ||
        !str_copy(remoting_str(req->cmd, "group"), l->group, sizeof l->group)) {
        answer_refuse(&l->answer, RC_INVALID_PARAMETER, "the name of the topic or group is too long");
        return;
    }
    l->only_unread = remoting_bool_or(req->cmd, "onlyUnread", false);
    jw_object(&l->answer.w);
    jw_put_array(&l->answer.w, "readers");
    state_walk_readers(l->answer.f->state, answer_new_walk(&l->answer));
    answer_start(&l->answer);
}

/* Returns true if the group has a row on the topic itself, or for its lite topics. */
static bool reads_topic(const struct state *s, struct reader_id id)
{
    bool has_own_row = state_reader(s, &id) != NULL;
    id.light_queue = STR(READER_ALL_LITE_TOPICS);
    return has_own_row || state_reader(s, &id);
}

void handle_reader_release(struct request *req)
{
    const struct front *f = req->context;
    if (!level_require(req, LEVEL_READERS, "releasing a reader"))
        return;
    struct str topic = remoting_str(req->cmd, "topic");
    const struct topic *t = state_topic(f->state, topic);
    struct reader_id id = {t ? t->uid : 0, t ? remoting_str(req->cmd, FIELD_LITE_TOPIC) : topic,
                           remoting_str(req->cmd, "group"), remoting_str(req->cmd, "clientId")};
    bool is_whole_topic = t && id.light_queue.len == 0 && id.client.len == 0;
    uint8_t key[READER_KEY_MAX];
    if (id.group.len == 0 || reader_key(&id, key) == 0 ||
        (is_whole_topic ? !reads_topic(f->state, id) : !state_reader(f->state, &id))) {
        reply_code(
            &req->reply, RC_QUERY_NOT_FOUND,
            "no such reader is known; a group that has committed offsets is released by resetting them");
        return;
    }
    id = reader_id_of_key(key);
    Ledgermq__Command__ReaderChange change, *list = &change;
    enum reader_action on_topic = lite_group_config(state_group(f->state, id.group)).wildcard
                                      ? READER_RELEASE_WILDCARD
                                      : READER_RELEASE_TOPIC;
    reader_tracker_describe(&id, is_whole_topic ? on_topic : READER_RELEASE, &change);
    Ledgermq__Command__ReadersChange command = LEDGERMQ__COMMAND__READERS_CHANGE__INIT;
    command.changes = &list;
    command.n_changes = 1;
    gate_propose_command(req, CMD_READERS_CHANGE, &command.base);
}
