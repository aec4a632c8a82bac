/* arguments.c - reads the shared arguments of the redelivery plans; see arguments.h. */
#include "admin/plans/redelivery/arguments.h"

int redelivery_read_text(const struct plan *p, const char *key, char *text, size_t size, const char **out,
                         struct err *err)
{
    const struct json *node = json_get(p->args, key);
    struct str value = node ? json_str(node) : STR("");
    *out = NULL;
    if (!value.p || !str_copy(value, text, size) || strlen(text) < value.len)
        return err_set(err, ERR_INVALID, "%s: a text of at most %zu bytes is wanted", key, size - 1);
    *out = value.len > 0 ? text : NULL;
    return 0;
}

static int read_number(const struct plan *p, const char *key, int64_t *value, struct err *err)
{
    return json_get(p->args, key) ? plan_number(p, key, 0, INT64_MAX, value, err) : 0;
}

int redelivery_read_filter(const struct plan *p, struct redelivery_texts *texts, struct scan_filter *out,
                           struct err *err)
{
    char charset_text[PLAN_NAME_MAX + 1];
    const char *group, *charset;
    *out = scan_everything(NULL);
    if (redelivery_read_text(p, "group", texts->group, sizeof texts->group, &group, err) ||
        redelivery_read_text(p, "tag", texts->tags, sizeof texts->tags, &out->tags, err) ||
        redelivery_read_text(p, "key", texts->key, sizeof texts->key, &out->key, err) ||
        redelivery_read_text(p, "broker", texts->broker, sizeof texts->broker, &out->broker, err) ||
        redelivery_read_text(p, "charset", charset_text, sizeof charset_text, &charset, err) ||
        read_number(p, "queueId", &out->queue_id, err) || read_number(p, "from", &out->begin_ms, err) ||
        read_number(p, "to", &out->end_ms, err))
        return ERR_INVALID;
    if (!group)
        return err_set(err, ERR_INVALID, "group: the name of a consumer group is wanted");
    return charset_open(charset, &out->charset, err);
}
