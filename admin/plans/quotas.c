/* quotas.c - reads and writes the quota of a step; see quotas.h. */
#include "admin/plans/quotas.h"

#include <sys/param.h>

#include "admin/plans/fields.h"
#include "admin/plans/named.h"
#include "common/json/json_put.h"
#include "common/model/model.h"
#include "common/protocol/quota.h"
#include "common/text/spelling.h"
#include "common/text/user_file.h"

#define QUOTED_MAX 40u /* An error quotes this many bytes of a wrong value. */

/* ---- values ---- */

static void read_limits(const struct json *object, int64_t limits[QUOTA_LIMITS])
{
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        limits[i] = json_get_i64(object, model_quota_name(i), 0);
}

static void parse_limits(const char *value, int64_t limits[QUOTA_LIMITS])
{
    struct json_doc *doc = value_parse(value);
    read_limits(json_root(doc), limits);
    json_free(doc);
}

static void set_value(char **value, const int64_t limits[QUOTA_LIMITS])
{
    static const enum quota_limit by_name[QUOTA_LIMITS] = {QUOTA_BYTES, QUOTA_CONNECTIONS, QUOTA_MESSAGES};
    if (limits[QUOTA_MESSAGES] == 0 && limits[QUOTA_BYTES] == 0 && limits[QUOTA_CONNECTIONS] == 0) {
        value_set(value, NULL);
        return;
    }
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    for (size_t i = 0; i < QUOTA_LIMITS; i++)
        jw_put_i64(&w, model_quota_name(by_name[i]), limits[by_name[i]]);
    jw_end_object(&w);
    ENSURE(value_take(value, &text));
}

void quotas_value_of(char **value, const struct json *row)
{
    int64_t limits[QUOTA_LIMITS];
    read_limits(row, limits);
    set_value(value, limits);
}

/* Bytes take the units of a size setting. Counts take none, because 10k could mean 10,000 or 10,240. */
static int parse_limit(enum quota_limit limit, struct str text, int64_t *out, struct err *err)
{
    bool is_size = limit == QUOTA_BYTES;
    if (spelling_number(text, is_size ? "bytes" : NULL, out) && *out >= 0 && *out <= QUOTA_LIMIT_MAX)
        return 0;
    return err_set(err, ERR_INVALID,
                   "%s must be a whole number from 0 (no limit) to %" PRId64
                   " in plain digits%s, not \"%.*s\"",
                   model_quota_name(limit), QUOTA_LIMIT_MAX, is_size ? " or a size such as 10m" : "",
                   (int)MIN(text.len, QUOTED_MAX), text.p ? text.p : "");
}

static int change_limit(const struct json *member, int64_t limits[QUOTA_LIMITS], struct err *err)
{
    enum quota_limit i = 0;
    while (i < QUOTA_LIMITS && !str_is(member->key, model_quota_name(i)))
        i++;
    if (i == QUOTA_LIMITS)
        return err_set(err, ERR_INVALID, "\"%.*s\" is not messagesPerSecond, bytesPerSecond or connections",
                       (int)member->key.len, member->key.p);
    return parse_limit(i, user_trim(json_str(member)), &limits[i], err);
}

int quotas_change(struct step *s, const struct json *settings, struct err *err)
{
    if (!settings || settings->type != JSON_OBJECT || !settings->first)
        return err_set(err, ERR_INVALID,
                       "give at least one of messagesPerSecond, bytesPerSecond and connections");
    int64_t limits[QUOTA_LIMITS];
    parse_limits(s->before, limits);
    for (const struct json *member = settings->first; member; member = member->next)
        if (change_limit(member, limits, err) != 0)
            return ERR_INVALID;
    if (limits[QUOTA_CONNECTIONS] > 0 && !str_starts(str_of(s->subject), QUOTA_USER))
        return err_set(err, ERR_INVALID, "only a user can have a limit on connections");
    set_value(&s->after, limits);
    return 0;
}

/* ---- requests ---- */

/* An empty subject asks for all quotas. */
static int ask_quotas(struct plan *p, const char *broker, const char *subject, struct json_doc **out,
                      struct err *err)
{
    struct remoting_out request = request_with(GET_QUOTAS, "subject", str_of(subject));
    int rc = plan_ask_json(p, broker, &request, STR(""), out, err);
    return rc == ERR_UNSUPPORTED ? err_set(err, rc, "%s runs a version without quotas", broker) : rc;
}

static int read_quota(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    if (s->is_absent)
        return fields_read(p->context.site, p->context.members, s, count, err);
    struct json_doc *doc;
    int rc = ask_quotas(p, s->broker, s->subject, &doc, err);
    const struct json *row = site_first(doc, "quotas");
    quotas_value_of(&s->now, row);
    if (s->after && !json_get_bool(row, "exists", true))
        plan_warn(p, "subjectMissing");
    json_free(doc);
    return rc;
}

static int write_quota(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    int64_t limits[QUOTA_LIMITS];
    parse_limits(s->after, limits);
    struct remoting_out request = request_with(UPDATE_QUOTA, "subject", str_of(s->subject));
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        remoting_put_i64(&request, model_quota_name(i), limits[i]);
    return plan_tell(p, s->broker, &request, STR(""), NULL, err);
}

const struct step_kind quota_kind = {.name = "quota",
                                     .of_subjects = true,
                                     .prefix = OBJECT_QUOTA,
                                     .value_of = quotas_value_of,
                                     .read = read_quota,
                                     .write = write_quota,
                                     .weigh = plan_spare_equal};

int quotas_gather(struct plan *p, const char *broker, struct err *err)
{
    struct json_doc *doc;
    int rc = ask_quotas(p, broker, "", &doc, err);
    for (const struct json *row = site_first(doc, "quotas"); row && rc == 0; row = row->next) {
        struct step *s = named_add_one(p, &quota_kind, broker, json_get_str(row, "subject"));
        quotas_value_of(&s->before, row);
        if (!s->before)
            rc = err_set(err, ERR_MALFORMED, "%s lists a quota without a limit", broker);
    }
    json_free(doc);
    return rc == ERR_UNSUPPORTED ? 0 : rc;
}

/* ---- previews ---- */

int preview_set_quota(struct plan *p, struct err *err)
{
    int rc = named_add(p, &quota_kind, err);
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = quotas_change(&p->steps[i], json_get(p->args, "settings"), err);
    return rc;
}

int preview_delete_quota(struct plan *p, struct err *err)
{
    return named_add_existing(p, &quota_kind, err);
}
