/* quotas.c - changes, stores and loads quotas (QUOTA_PUT); see quotas.h. */
#include "broker/state/quota/quotas.h"

#include <inttypes.h>

#include "broker/state/internal.h"
#include "common/model/model.h"
#include "common/protocol/catalogue.h"

_Static_assert(TOPIC_PLAIN_MAX <= ACCOUNT_NAME_MAX, "a subject has room for the name of a topic");

struct str quota_name(struct str subject, const char *prefix)
{
    size_t len = strlen(prefix);
    return str_starts(subject, prefix) ? (struct str){subject.p + len, subject.len - len} : STR("");
}

int quota_check(struct str subject, const uint64_t limits[QUOTA_LIMITS], struct err *err)
{
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        if (limits[i] > QUOTA_LIMIT_MAX)
            return err_set(err, ERR_INVALID, "%s must be a whole number from 0 to %" PRId64,
                           model_quota_name(i), QUOTA_LIMIT_MAX);
    if (account_name_ok(quota_name(subject, QUOTA_USER)))
        return 0;
    struct str topic = quota_name(subject, QUOTA_TOPIC);
    if (str_starts(topic, RETRY_PREFIX) || str_starts(topic, DLQ_PREFIX))
        return err_set(err, ERR_INVALID, "a retry or dead-letter topic cannot have a quota");
    if (!name_ok(topic, TOPIC_PLAIN_MAX))
        return err_set(err, ERR_INVALID,
                       "a quota's subject is Topic:NAME or User:NAME with a valid name, not \"%.*s\"",
                       (int)subject.len, subject.p ? subject.p : "");
    if (limits[QUOTA_CONNECTIONS] > 0)
        return err_set(err, ERR_INVALID, "only a user can have a limit on connections");
    return 0;
}

static struct quota *quota_at(const struct state *s, uint32_t index)
{
    return (struct quota *)s->quotas.names[index];
}

static bool has_limit(const uint64_t limits[QUOTA_LIMITS])
{
    return limits[QUOTA_MESSAGES] > 0 || limits[QUOTA_BYTES] > 0 || limits[QUOTA_CONNECTIONS] > 0;
}

static void set_limits(struct state *s, struct str subject, const uint64_t limits[QUOTA_LIMITS])
{
    struct quota *quota = (struct quota *)sorted_find(&s->quotas, subject);
    if (!quota) {
        quota = mem_new(1, sizeof *quota);
        ENSURE(str_copy(subject, quota->subject, sizeof quota->subject));
        sorted_add(&s->quotas, quota->subject);
    }
    memcpy(quota->limits, limits, sizeof quota->limits);
}

static void put(struct state *s, struct str subject, const uint64_t limits[QUOTA_LIMITS])
{
    set_limits(s, subject, limits);
    uint8_t fields[QUOTA_LIMITS][sizeof(uint64_t)];
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        put_le64(fields[i], limits[i]);
    struct key key = key_named(quotas_table.letter, subject);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void drop(struct state *s, struct str subject)
{
    char *quota = sorted_find(&s->quotas, subject);
    if (!quota)
        return;
    struct key key = key_named(quotas_table.letter, subject);
    delta_delete(&s->delta, &key);
    sorted_remove(&s->quotas, quota);
    free(quota);
    s->changes.quota_deleted = true;
}

void quotas_put(struct state *s, struct str subject, const uint64_t *limits)
{
    struct err err;
    if (quota_check(subject, limits, &err) != 0)
        refuse(s, RC_INVALID_PARAMETER, "%s", err.text);
    else if (!has_limit(limits))
        drop(s, subject);
    else if (s->quotas.count >= QUOTAS_MAX && !state_quota(s, subject))
        refuse(s, RC_SYSTEM_ERROR, "a broker group can have at most %u quotas", QUOTAS_MAX);
    else
        put(s, subject, limits);
    if (s->result.code == 0)
        catalogue_note(s, OBJECT_QUOTA, subject);
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__QuotaPut *cmd = (const Ledgermq__Command__QuotaPut *)msg;
    const uint64_t limits[QUOTA_LIMITS] = {cmd->messages_per_second, cmd->bytes_per_second, cmd->connections};
    quotas_put(s, str_of(cmd->subject), limits);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct str subject = rd_str(key, rd_left(key));
    uint64_t limits[QUOTA_LIMITS];
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        limits[i] = rd_le64(value);
    if (value->bad || rd_left(value) > 0 || !has_limit(limits) || quota_check(subject, limits, NULL) != 0)
        return ERR_DAMAGED;
    set_limits(s, subject, limits);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t index = 0; index < s->quotas.count; index++) {
        const struct quota *quota = quota_at(s, index);
        h = digest_bytes(h, quota->subject, strlen(quota->subject));
        for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
            h = digest_u64(h, quota->limits[i]);
    }
    return h;
}

static void release(struct state *s)
{
    for (uint32_t index = 0; index < s->quotas.count; index++)
        free(quota_at(s, index));
    sorted_release(&s->quotas);
}

const struct table quotas_table = {
    .letter = 'Q',
    .name = "quotas",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_QUOTA_PUT, LEVEL_QUOTAS, COMMAND(quota_put), false, apply_put}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct quota *state_quota(const struct state *s, struct str subject)
{
    return (const struct quota *)sorted_find(&s->quotas, subject);
}

/* Not inlined, so that a group without quotas does not pay for its stack frame. */
__attribute__((noinline)) static const struct quota *find_by_parts(const struct state *s, const char *prefix,
                                                                   struct str name)
{
    char subject[QUOTA_SUBJECT_SIZE];
    struct wr w = wr_of(subject, sizeof subject);
    wr_bytes(&w, prefix, strlen(prefix));
    wr_bytes(&w, name.p, name.len);
    return w.full ? NULL : state_quota(s, (struct str){subject, strlen(prefix) + name.len});
}

const struct quota *state_quota_of(const struct state *s, const char *prefix, struct str name)
{
    return s->quotas.count > 0 && name.len > 0 ? find_by_parts(s, prefix, name) : NULL;
}

const struct quota *state_quota_after(const struct state *s, struct str subject)
{
    uint32_t index = sorted_behind(&s->quotas, subject);
    return index < s->quotas.count ? quota_at(s, index) : NULL;
}
