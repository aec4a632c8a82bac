/* redeliver.c - sends places in batches, and repeats a request until it has an answer; see redeliver.h. */
#include "admin/messages/redeliver.h"

#include <inttypes.h>
#include <sys/param.h>

#include "admin/operations.h"
#include "common/base/clock.h"

#define PATIENCE_MS 30000u /* One request is repeated for this long, which outlasts an election ... */
#define HURRIED_MS  3000u  /* ... or this long. */
#define PAUSE_MS    100u

static bool may_pass(int32_t code)
{
    return code == RC_SYSTEM_BUSY || code == RC_SERVICE_NOT_AVAILABLE || code == RC_FLUSH_DISK_TIMEOUT ||
           code == RC_FLUSH_SLAVE_TIMEOUT || code == RC_SLAVE_NOT_AVAILABLE;
}

/* Releases the answer. */
static int refusal_of(const char *broker, struct answer *answer, struct err *err)
{
    int rc = err_set(err, may_pass(answer->code) ? ERR_NOT_LEADER : site_error_of(answer->code, ERR_INVALID),
                     "%s: %.*s", broker, (int)answer->remark.len, answer->remark.p);
    answer_release(answer);
    return rc;
}

/* The replica that answers moves to the front, or each request would wait for a silent one. */
static int ask_once(struct place_batch *b, uint32_t count, struct str body, struct answer *answer,
                    struct err *err)
{
    struct remoting_out request = request_with(b->code, "consumerGroup", str_of(b->group));
    remoting_put_str(&request, "topic", str_of(b->topic));
    remoting_put_i64(&request, FIELD_PLACE_COUNT, count);
    if (b->code == REDELIVER) {
        remoting_put_i64(&request, FIELD_REPLAY_ID, b->replay_id);
        remoting_put_i64(&request, FIELD_ROUND, b->round);
        remoting_put_bool(&request, FIELD_AGAIN, b->is_again);
    }
    const char *address = NULL;
    if (site_reach_group(b->site, &b->broker, &request, body, answer, &address, err) != 0)
        return err->code = ERR_NOT_LEADER;
    for (uint32_t i = 1; i < b->broker.replica_count; i++)
        if (b->broker.replicas[i].address == address) {
            struct route_replica first = b->broker.replicas[0];
            b->broker.replicas[0] = b->broker.replicas[i];
            b->broker.replicas[i] = first;
            b->is_uncertain = true;
            break;
        }
    return answer->code == RC_SUCCESS ? 0 : refusal_of(b->broker.name, answer, err);
}

static int ask_until_answered(struct place_batch *b, uint32_t count, struct answer *answer, struct err *err)
{
    struct bld body = bld_of(SIZE_MAX);
    bld_bytes(&body, b->places, (size_t)count * PLACE_BYTES);
    bld_str(&body, b->new_body);
    uint64_t end_ms = clock_mono_ms() + (b->has_deadline ? HURRIED_MS : PATIENCE_MS);
    int rc = ask_once(b, count, buf_str(body.b), answer, err);
    while (rc == ERR_NOT_LEADER) {
        b->is_uncertain = true;
        if (clock_mono_ms() >= end_ms)
            break;
        asker_pause(b->site.asker, PAUSE_MS);
        rc = ask_once(b, count, buf_str(body.b), answer, err);
    }
    bld_drop(&body);
    return rc;
}

/* Takes the text before `separator` off `left`. */
static struct str next_part(struct str *left, char separator)
{
    const char *end = memchr(left->p, separator, left->len);
    struct str part = {left->p, end ? (size_t)(end - left->p) : left->len};
    *left = (struct str){part.p + part.len + (end != NULL), left->len - part.len - (end != NULL)};
    return part;
}

/* Returns the number of places that the broker has taken. */
static uint32_t read_outcomes(struct place_batch *b, struct str lines, uint32_t count)
{
    uint32_t taken = 0;
    for (; taken < count && lines.len > 1; taken++) {
        enum redelivery_outcome outcome = (uint8_t)lines.p[0];
        lines = (struct str){lines.p + 1, lines.len - 1};
        struct str ids = next_part(&lines, '\n');
        /* After a lost answer, it is our own request that has come first. */
        if (outcome == REDELIVERY_STORED || (outcome == REDELIVERY_REPEATED && b->is_uncertain))
            b->done++;
        else if (outcome != REDELIVERY_REPEATED)
            b->passed_over++;
        struct str id = next_part(&ids, ' ');
        if (b->tell)
            b->tell(b->arg, outcome, id, ids);
    }
    return taken;
}

/* A broker takes only what fits into a log entry, and has read the rest in vain. So the next request is no larger. */
static int send_some(struct place_batch *b, struct err *err)
{
    uint32_t count = b->window > 0 ? MIN(b->count, b->window) : b->count, taken = count;
    struct answer answer;
    int rc = ask_until_answered(b, count, &answer, err);
    if (rc != 0)
        return rc;
    if (b->code == REDELIVER)
        taken = read_outcomes(b, answer_body(&answer), count);
    else
        b->done += answer_i64(&answer, FIELD_PLACE_COUNT, 0);
    answer_release(&answer);
    if (taken == 0)
        return err_set(err, ERR_MALFORMED, "%s has taken none of the messages", b->broker.name);
    b->is_uncertain = false;
    b->window = taken < count ? taken : MIN(b->window + (b->window + 7) / 8, PLACES_MAX);
    b->count -= taken;
    memmove(b->places, b->places + (size_t)taken * PLACE_BYTES, (size_t)b->count * PLACE_BYTES);
    return 0;
}

int place_batch_add(struct place_batch *b, int32_t queue_id, int64_t offset, struct err *err)
{
    int rc = b->count == PLACES_MAX ? send_some(b, err) : 0;
    if (rc != 0)
        return rc;
    uint8_t *place = b->places + (size_t)b->count++ * PLACE_BYTES;
    put_be32(place, (uint32_t)queue_id);
    put_be64(place + 4, (uint64_t)offset);
    return 0;
}

int place_batch_flush(struct place_batch *b, struct err *err)
{
    int rc = 0;
    while (rc == 0 && b->count > 0)
        rc = send_some(b, err);
    return rc;
}

int place_batch_explain(const struct place_batch *b, int rc, struct err *err)
{
    if (rc == 0 || (b->done == 0 && !b->is_uncertain))
        return rc;
    return err_set(err, ERR_CLOSED, "interrupted after %" PRId64 " messages; repeat it%s to go on: %s",
                   b->done, b->round > 0 ? " without --again" : "", err->text);
}

int redeliver_check(struct site site, const struct route_broker *b, const char *group, const char *topic,
                    int64_t replay_id, struct json_doc **out, struct err *err)
{
    struct remoting_out request = request_with(REDELIVERY_CHECK, "consumerGroup", str_of(group));
    if (topic) {
        remoting_put_str(&request, "topic", str_of(topic));
        remoting_put_i64(&request, FIELD_REPLAY_ID, replay_id);
    }
    struct answer answer;
    *out = NULL;
    int rc = site_reach_group(site, b, &request, STR(""), &answer, NULL, err);
    if (rc != 0)
        return rc;
    if (answer.code != RC_SUCCESS)
        return refusal_of(b->name, &answer, err);
    if (topic)
        return site_parse(&answer, out, err);
    answer_release(&answer);
    return 0;
}
