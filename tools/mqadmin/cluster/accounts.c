/* accounts.c - see accounts.h. */
#include "tools/mqadmin/cluster/accounts.h"

#include "admin/plans/accounts.h"
#include "common/json/json_put.h"

#define TEXT_MAX 4096u /* bytes of a list in a column */

struct remoting_out accounts_request(int32_t code, const char *key, struct str value)
{
    return value.len > 0 ? request_with(code, key, value) : request_of(code);
}

int accounts_load(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                  struct json_doc **doc, struct err *err)
{
    struct answer r;
    *doc = NULL;
    int rc = site_ask_group(a->site, b, q, STR(""), &r, err);
    if (rc != 0 || answer_body(&r).len > 0)
        return rc != 0 ? rc : site_parse(&r, doc, err);
    answer_release(&r);
    return 0;
}

/* There is a line for each request. */
static void report_change(struct admin *a, const struct plan *p, const char *address)
{
    const char *object = p->steps->kind == &user_kind ? "user" : "acl";
    bool creates = p->steps->kind == &user_kind ? share_names_has(&p->steps->named, FIELD_DEFINITION)
                                                : !json_get_bool(p->args, "updates", false);
    for (const struct step *s = p->steps; s < p->steps + (p->steps->after ? 1 : p->count); s++)
        report_done(a, address, "%s %s to %s success%s%s.",
                    !s->after ? "delete"
                    : creates ? "create"
                              : "update",
                    object, address, s->remark ? ", but " : "", s->remark ? s->remark : "");
}

int accounts_run(struct admin *a, struct planning *change, struct err *err)
{
    if (!change->report)
        change->report = report_change;
    int rc = planning_run_direct(a, change, err);
    planning_release(change);
    return rc;
}

int accounts_refuse_empty(const struct admin *a, char letter, struct err *err)
{
    const char *list = admin_value(a, letter);
    struct str item;
    if (list && !admin_next_item(&list, ", ", &item))
        return err_set(err, ERR_INVALID, "-%c is empty", letter);
    return 0;
}

void accounts_put_list_option(struct jw *w, const char *key, const char *list)
{
    if (!list)
        return;
    jw_put_array(w, key);
    for (struct str item; admin_next_item(&list, ", ", &item);)
        jw_str(w, item);
    jw_end_array(w);
}

void accounts_report_list(struct admin *a, const struct json *list, const char *if_empty)
{
    char text[TEXT_MAX] = "";
    size_t len = 0;
    for (const struct json *item = list ? list->first : NULL; item && len < sizeof text; item = item->next)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%.*s", len ? "," : "", (int)item->text.len,
                                item->text.p);
    if (a->json)
        report_node(a, list);
    else
        report_text(a, len ? text : if_empty);
}

int accounts_load_user(struct admin *a, const struct route_broker *b, struct str name, bool with_password,
                       struct json_doc **doc, struct err *err)
{
    struct remoting_out q = accounts_request(AUTH_GET_USER, "username", name);
    int rc = accounts_load(a, b, &q, doc, err);
    if (rc == 0 && !*doc)
        return err_set(err, ERR_IO, "%s has no user %.*s", b->replicas[0].address, (int)name.len, name.p);
    if (rc == 0 && with_password && json_get_str(json_root(*doc), "password").len == 0)
        return err_set(err, ERR_NO_PERMISSION, "%s tells a password only to the key of a Super user",
                       b->replicas[0].address);
    return rc;
}

void accounts_report_broker(struct admin *a, const struct route_broker *b)
{
    report_text(a, b->name[0] ? b->name : b->replicas[0].address);
}
