/*
 * master_queues.c - finds the queues of a running broker with pipelined requests.
 *
 * No request lists the consume queues. The table of topics names most of them, but a topic that has been shrunk keeps
 * its higher queues, so those are probed until one has never had a message.
 */
#include "tools/mqmigrate/live/master_queues.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "common/protocol/static_mapping.h"
#include "common/protocol/topic_config.h"
#include "tools/mqmigrate/live/log_index.h"
#include "tools/mqmigrate/live/master_tables.h"

#define PULL_HAS_SUBSCRIPTION 4
#define QUEUE_LIST_MAX        8000000 /* Limits the queues of a broker. */

/* RocketMQ 4 stores messages in these before it lists them. */
static const char *const unlisted_topics[] = {TOPIC_HALVES, "RMQ_SYS_TRANS_OP_HALF_TOPIC", TOPIC_DELAYED,
                                              NULL};

struct query {
    const struct master *master;
    struct source_queue *queues;
};

static void queue_request(struct remoting_out *request, int32_t code, const struct source_queue *queue)
{
    remoting_request(request, REMOTING_JSON, code, 0, false);
    remoting_put_str(request, "topic", queue->topic);
    remoting_put_i64(request, "queueId", queue->id);
    remoting_put_bool(request, FIELD_LOGICAL, false);
}

static int parse_offset(const struct master *m, const struct remoting_cmd *response, uint64_t *out,
                        struct err *err)
{
    *out = 0;
    if (response->code == RC_TOPIC_NOT_EXIST)
        return 0;
    int64_t offset = 0;
    int rc = master_check_response(m, response, err);
    if (rc == 0 && remoting_i64(response, "offset", &offset) != 0)
        return err_set(err, ERR_MALFORMED, "%s sent no offset for a queue", m->address);
    *out = (uint64_t)MAX(offset, 0);
    return rc;
}

static bool build_max(void *arg, uint32_t i, struct remoting_out *request, struct str *body)
{
    (void)body;
    queue_request(request, GET_MAX_OFFSET, &((struct query *)arg)->queues[i]);
    return true;
}

static int take_max(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    const struct query *q = arg;
    q->queues[i].min = 0;
    return parse_offset(q->master, response, &q->queues[i].max, err);
}

static bool build_min(void *arg, uint32_t i, struct remoting_out *request, struct str *body)
{
    (void)body;
    const struct source_queue *queue = &((struct query *)arg)->queues[i];
    queue_request(request, GET_MIN_OFFSET, queue);
    return queue->max > 0;
}

static int take_min(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    const struct query *q = arg;
    uint64_t min;
    int rc = parse_offset(q->master, response, &min, err);
    q->queues[i].min = MIN(min, q->queues[i].max);
    return rc;
}

int master_read_bounds(struct master *m, struct source_queue *queues, uint32_t count, struct err *err)
{
    struct query q = {m, queues};
    int rc = batch_run(&m->session, m->address, (struct batch){count, build_max, take_max, &q}, err);
    return rc != 0 ? rc
                   : batch_run(&m->session, m->address, (struct batch){count, build_min, take_min, &q}, err);
}

bool master_shows_rows(const struct master *m)
{
    return m->version >= VERSION_4_7_0;
}

static void rows_request(struct remoting_out *request, const struct source_queue *queue, uint64_t offset,
                         uint64_t count)
{
    queue_request(request, QUERY_CONSUME_QUEUE, queue);
    remoting_put_i64(request, "index", (int64_t)offset);
    remoting_put_i64(request, "count", (int64_t)count);
}

/* Reads one field of up to *count rows. A broker that has none of them says so, by an empty list or a remark. */
static int parse_rows(const struct master *m, const struct remoting_cmd *response, const char *field,
                      int64_t *values, uint32_t *count, struct err *err)
{
    struct json_doc *doc = NULL;
    int rc = response->body.len > 0 ? master_parse(m, response, &doc, err)
                                    : master_check_response(m, response, err);
    bool is_complete = (doc && json_get(json_root(doc), "queueData")) || response->remark.len > 0;
    uint32_t found = 0;
    for (const struct json *row = site_first(doc, "queueData"); row && found < *count; row = row->next) {
        is_complete &= json_get(row, field) != NULL;
        /* A queue that RocketMQ has rebuilt from the middle begins with blank rows, whose position is 0. */
        bool is_blank = json_get_i64(row, "physicSize", 0) == INT32_MAX;
        values[found++] = is_blank ? -1 : json_get_i64(row, field, -1);
    }
    json_free(doc);
    *count = found;
    if (rc == 0 && !is_complete)
        return err_set(err, ERR_MALFORMED, "%s shows a consume queue without %s", m->address, field);
    return rc;
}

void master_position_request(struct remoting_out *request, const struct source_queue *queue, uint64_t offset)
{
    rows_request(request, queue, offset, 1);
}

void master_locate_request(const struct master *m, struct remoting_out *request,
                           const struct source_queue *queue, uint64_t offset)
{
    uint64_t position;
    if (master_shows_rows(m)) {
        master_position_request(request, queue, offset);
    } else if (m->index && log_index_position(m->index, queue, offset, &position)) {
        queue_request(request, VIEW_MESSAGE_BY_ID, queue);
        remoting_put_i64(request, "offset", (int64_t)position);
    } else {
        queue_request(request, PULL_MESSAGE, queue);
        remoting_put_str(request, "consumerGroup", STR(TOOLS_GROUP));
        remoting_put_i64(request, "queueOffset", (int64_t)offset);
        remoting_put_i64(request, "maxMsgNums", 1);
        remoting_put_i64(request, "sysFlag", PULL_HAS_SUBSCRIPTION);
        remoting_put_str(request, "subscription", STR("*"));
        remoting_put_i64(request, "commitOffset", 0);
        remoting_put_i64(request, "suspendTimeoutMillis", 0);
        remoting_put_i64(request, "subVersion", 0);
    }
}

static int parse_message_position(const struct master *m, const struct remoting_cmd *response,
                                  uint64_t *position, struct err *err)
{
    struct message message = {0};
    int rc = master_check_response(m, response, err);
    if (rc == 0 &&
        message_decode((const uint8_t *)response->body.p, response->body.len, false, &message) != 0)
        return err_set(err, ERR_MALFORMED, "%s sent a malformed message", m->address);
    *position = message.position;
    return rc;
}

int master_position_parse(const struct master *m, const struct remoting_cmd *response, uint64_t *position,
                          struct err *err)
{
    if (!master_shows_rows(m))
        return parse_message_position(m, response, position, err);
    int64_t found = -1;
    int rc = parse_rows(m, response, "physicOffset", &found, &(uint32_t){1}, err);
    if (rc == 0 && found < 0)
        return err_set(err, ERR_LOST, "%s has just deleted the message; try again", m->address);
    *position = (uint64_t)found;
    return rc;
}

struct tag_codes {
    const struct master *master;
    int64_t *codes;
    uint32_t count;
};

static int take_tag_codes(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    (void)i;
    struct tag_codes *to = arg;
    return parse_rows(to->master, response, "tagsCode", to->codes, &to->count, err);
}

int master_tag_codes(struct master *m, const struct source_queue *rows, int64_t *codes, uint32_t *count,
                     struct err *err)
{
    *count = 0;
    if (!master_shows_rows(m))
        return 0;
    struct tag_codes to = {.master = m, .count = (uint32_t)(rows->max - rows->min)};
    to.codes = codes;
    struct remoting_out request;
    rows_request(&request, rows, rows->min, to.count);
    int rc = batch_run_one(&m->session, m->address, &request, take_tag_codes, &to, err);
    *count = rc == 0 ? to.count : 0;
    return rc;
}

/* Bisects all queues at once. The first message at or after `from` lies between `min` and `highs[i]`. */
struct search {
    const struct master *master;
    struct source_queue *queues;
    uint64_t *highs, from;
    uint32_t round;
    bool is_open;
};

/* Tries the likely cases before bisecting: no message has expired, or all have. */
static uint64_t next_probe(const struct search *s, uint32_t i)
{
    uint64_t low = s->queues[i].min, high = s->highs[i];
    return s->round == 0 ? low : s->round == 1 ? high - 1 : low + (high - low) / 2;
}

static bool build_probe(void *arg, uint32_t i, struct remoting_out *request, struct str *body)
{
    (void)body;
    const struct search *s = arg;
    master_position_request(request, &s->queues[i], next_probe(s, i));
    return s->queues[i].min < s->highs[i];
}

static int take_probe(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    struct search *s = arg;
    uint64_t position = 0;
    int rc = master_position_parse(s->master, response, &position, err);
    if (rc != 0 && rc != ERR_LOST)
        return rc;
    if (rc == 0 && position >= s->from) {
        s->highs[i] = next_probe(s, i);
        s->queues[i].first_position = position;
    } else {
        s->queues[i].min = next_probe(s, i) + 1;
    }
    s->is_open |= s->queues[i].min < s->highs[i];
    return 0;
}

static int find_in_log(struct master *m, uint64_t position, struct source_queue *queues, uint32_t count,
                       struct err *err)
{
    if (!log_index_covers(m->index, position)) {
        struct json_doc *topics;
        int rc = master_table(m, SOURCE_TOPICS, &topics, err);
        if (rc != 0)
            return rc;
        log_index_create(m, position, topics);
    }
    return log_index_find_from(m->index, position, queues, count, err);
}

int master_find_messages_from(struct master *m, uint64_t position, struct source_queue *queues,
                              uint32_t count, struct err *err)
{
    if (!master_shows_rows(m))
        return find_in_log(m, position, queues, count, err);
    int rc = 0;
    struct search s = {m, queues, mem_new(count, sizeof *s.highs), position, 0, true};
    for (uint32_t i = 0; i < count; i++)
        s.highs[i] = queues[i].max;
    for (; rc == 0 && s.is_open; s.round++) {
        s.is_open = false;
        rc = batch_run(&m->session, m->address, (struct batch){count, build_probe, take_probe, &s}, err);
    }
    free(s.highs);
    return rc;
}

int master_find_first_messages(struct master *m, struct source_queue *queues, uint32_t count, struct err *err)
{
    return master_find_messages_from(m, m->log_begin, queues, count, err);
}

static void append(struct queue_list *list, struct source_queue queue)
{
    list->at = mem_grow(list->at, list->count, &list->capacity, sizeof *list->at);
    /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): mem_grow has made room. */
    list->at[list->count++] = queue;
}

static int too_many(const struct master *m, struct err *err)
{
    return err_set(err, ERR_TOO_LARGE, "%s has more than %d queues", m->address, QUEUE_LIST_MAX);
}

/* The topic of delay levels is listed with 18 queues, however many levels there are. */
static int64_t count_levels(const struct master *m)
{
    const char *levels = master_setting(m, "messageDelayLevel");
    int64_t count = 0;
    for (struct str level; addresses_next_word(&levels, &level);)
        count++;
    return count;
}

/* Adds the topic's queues to `list`, and the first queue after them to `probes`. */
static int add_topic(const struct master *m, struct str topic, int64_t count, struct queue_list *list,
                     struct queue_list *probes, struct err *err)
{
    count = MAX(count, str_is(topic, TOPIC_DELAYED) ? count_levels(m) : 0);
    if (count > QUEUE_LIST_MAX - (int64_t)list->count)
        return too_many(m, err);
    for (uint32_t id = 0; id <= count; id++)
        append(id < count ? list : probes, (struct source_queue){.topic = topic, .id = id});
    return 0;
}

static int read_and_probe(struct master *m, struct queue_list *list, struct queue_list *probes,
                          struct err *err)
{
    int rc = master_read_bounds(m, list->at, list->count, err);
    while (rc == 0 && probes->count > 0) {
        rc = list->count > QUEUE_LIST_MAX ? too_many(m, err)
                                          : master_read_bounds(m, probes->at, probes->count, err);
        uint32_t found = 0;
        for (uint32_t i = 0; rc == 0 && i < probes->count; i++) {
            struct source_queue queue = probes->at[i];
            if (queue.max == 0)
                continue;
            append(list, queue);
            queue.id++;
            probes->at[found++] = queue;
        }
        probes->count = found;
    }
    return rc;
}

int master_list_queues(struct master *m, const struct json_doc *topics, struct queue_list *list,
                       struct err *err)
{
    const struct json *table = json_get(json_root(topics), "topicConfigTable");
    struct queue_list probes = {0};
    int rc = 0;
    for (const struct json *row = table->first; rc == 0 && row; row = row->next) {
        int64_t count =
            MAX(json_get_i64(row, FIELD_READ_QUEUES, 0), json_get_i64(row, FIELD_WRITE_QUEUES, 0));
        rc = add_topic(m, row->key, count, list, &probes, err);
    }
    for (const char *const *name = unlisted_topics; rc == 0 && *name; name++)
        if (!json_get(table, *name))
            rc = add_topic(m, str_of(*name), 0, list, &probes, err);
    rc = rc != 0 ? rc : read_and_probe(m, list, &probes, err);
    free(probes.at);
    return rc;
}

static bool is_unlisted(struct str topic)
{
    for (const char *const *name = unlisted_topics; *name; name++)
        if (str_is(topic, *name))
            return true;
    return false;
}

static int list_one_topic(struct master *m, struct str topic, struct queue_list *list, struct err *err)
{
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, GET_TOPIC_STATS_INFO, 0, false);
    remoting_put_str(&request, "topic", topic);
    struct json_doc *stats = NULL;
    int rc = is_unlisted(topic) ? 0 : master_json(m, &request, &stats, err);
    if (rc != 0)
        return rc == ERR_NO_ROUTE ? 0 : rc;
    struct queue_list probes = {0};
    rc = add_topic(m, topic, stats ? json_count(json_get(json_root(stats), "offsetTable")) : 0, list, &probes,
                   err);
    rc = rc != 0 ? rc : read_and_probe(m, list, &probes, err);
    free(probes.at);
    json_free(stats);
    return rc;
}

int master_queues(struct master *m, struct str topic, source_queue_fn *fn, void *arg, struct err *err)
{
    struct json_doc *topics = NULL;
    struct queue_list list = {0};
    uint64_t indexed;
    int rc = master_await_index(m, &indexed, err);
    if (rc == 0 && topic.len == 0)
        rc = master_table(m, SOURCE_TOPICS, &topics, err);
    if (rc == 0)
        rc = topics ? master_list_queues(m, topics, &list, err) : list_one_topic(m, topic, &list, err);
    /* If a queue is empty, none of the indexed records belongs to it. */
    for (uint32_t i = 0; i < list.count; i++)
        list.at[i].first_position = indexed;
    rc = rc != 0 ? rc : master_find_first_messages(m, list.at, list.count, err);
    for (uint32_t i = 0; rc == 0 && i < list.count; i++)
        rc = fn(arg, &list.at[i], err);
    free(list.at);
    json_free(topics);
    return rc;
}
