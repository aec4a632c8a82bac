/* backup.c - backup: the broker makes it, and is asked until it is ready. */
#include "common/codes.h"
#include "tools/mqadmin/ask.h"
#include "tools/mqadmin/report.h"

#define POLL_MS 200u

static int ask_backup(struct admin *a, bool begin, struct json_doc **out, struct err *err)
{
    struct remoting_out q;
    struct answer r;
    remoting_request(&q, REMOTING_JSON, BACKUP, 0, false);
    remoting_put_str(&q, "name", str_of(admin_value(a, 'd')));
    remoting_put_str(&q, "begin", str_of(begin ? "true" : "false"));
    int rc = ask_ok(a->asker, admin_value(a, 'b'), &q, NULL, 0, &r, err);
    return rc == 0 ? site_parse(&r, out, err) : rc;
}

static void print_backup(const struct admin *a, const struct json *made)
{
    struct str dir = json_get_str(made, "dir");
    if (a->json) {
        struct admin_out json;
        admin_out_begin(&json);
        jw_node(&json.w, made);
        admin_out_print(&json);
        return;
    }
    printf("%.*s on the machine of %s: entries up to %lld, %lld bytes, checked\n", (int)dir.len, dir.p,
           admin_value(a, 'b'), (long long)json_get_i64(made, "lastIndex", 0),
           (long long)json_get_i64(made, "bytes", 0));
}

static int backup(struct admin *a, struct err *err)
{
    struct json_doc *doc;
    int rc = ask_backup(a, true, &doc, err);
    while (rc == 0) {
        const struct json *now = json_root(doc);
        struct str error = json_get_str(now, "error");
        bool ready = json_get_bool(now, "ready", false);
        if (a->dry_run)
            ready = true;
        else if (ready)
            print_backup(a, now);
        else if (error.len > 0)
            rc = err_set(err, ERR_IO, "%.*s", (int)error.len, error.p);
        else if (!json_get(now, "ready"))
            rc = err_set(err, ERR_MALFORMED, "%s does not say whether the backup is ready",
                         admin_value(a, 'b'));
        json_free(doc);
        if (ready || rc != 0)
            break;
        loop_turn(asker_loop(a->asker), POLL_MS);
        rc = ask_backup(a, false, &doc, err);
    }
    return rc;
}

static const struct admin_verb backup_verb = {
    "backup",
    "Copy log and state of a running replica, checked, to a directory on its machine",
    backup,
    VERB_CHANGES,
    {{'b', "brokerAddr", OPT_REQUIRED, "address of the replica"},
     {'d', "name", OPT_REQUIRED, "of a new directory in the broker's storePathBackup"}}};

const struct admin_subject backup_verbs = {"Backups", {&backup_verb}};
