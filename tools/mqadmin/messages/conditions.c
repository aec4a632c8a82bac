/* conditions.c - see conditions.h. */
#include "tools/mqadmin/messages/conditions.h"

int conditions_read(const struct admin *a, const char *text, struct scan_filter *filter, struct err *err)
{
    filter->key = admin_value(a, admin_has(a, 'I') ? 'I' : 'k');
    filter->tags = admin_value(a, 'T');
    filter->broker = admin_value(a, 'b');
    if (admin_has(a, 'I') && (text || admin_has_any(a, "fqkTsebi")))
        return err_set(err, ERR_INVALID, "--id names one message, and goes with no other condition");
    if (filter->key && !filter->key[0])
        return err_set(err, ERR_INVALID, "the key or id is empty");
    int rc = admin_number(a, 'i', -1, 0, INT32_MAX, &filter->queue_id, err);
    rc = rc != 0 ? rc : admin_period(a, 's', &filter->begin_ms, &filter->end_ms, err);
    rc = rc != 0 ? rc : transfer_charset(a, 'E', &filter->charset, err);
    struct content_query query = {text, admin_value(a, 'f'), admin_value(a, 'q')};
    return rc != 0 ? rc : content_compile(&query, &filter->content, err);
}
