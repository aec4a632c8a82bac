/* migrations.c - see migrations.h. */
#include "console/api/migrations.h"

#include "common/base/mem.h"
#include "common/protocol/codes.h"

#define NODES_MAX 4096u /* It limits the JSON of a status, and that of its note. */

/* mqmigrate describes what it is doing in the member `step` of its note. */
static void put_step(struct jw *w, struct str note)
{
    struct json_doc *doc;
    if (json_parse(note, NODES_MAX, &doc, NULL) != 0)
        return;
    jw_put_str(w, "step", json_get_str(json_root(doc), "step"));
    json_free(doc);
}

static void put_status(struct jw *w, const struct json *status)
{
    static const char *const numbers[] = {"firstPosition", "position", "sourceEnd", "messages", "updatedAt"};
    jw_put_str(w, "broker", json_get_str(status, "brokerName"));
    jw_put_str(w, "phase", json_get_str(status, "phase"));
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        jw_put_i64(w, numbers[i], json_get_i64(status, numbers[i], 0));
    put_step(w, json_get_str(status, "note"));
}

static void write_target(const struct api_request *rq, struct jw *w, const char *address)
{
    struct answer answer = {0};
    struct json_doc *doc = NULL;
    struct err err;
    struct remoting_out request = request_of(MIGRATION_STATUS);
    jw_object(w);
    jw_put_cstr(w, "address", address);
    if (ask_ok(rq->asker, address, &request, NULL, 0, &answer, &err) == 0 &&
        json_parse(answer_body(&answer), NODES_MAX, &doc, &err) == 0)
        put_status(w, json_root(doc));
    else
        jw_put_cstr(w, "error", err.text);
    jw_end_object(w);
    json_free(doc);
    answer_release(&answer);
}

void migrations_get(struct api_request *rq)
{
    struct jw *w = reply_rows(rq);
    for (struct str list = str_of(rq->settings->migration_targets), item; settings_next(&list, &item);) {
        char *address = mem_copy(item.p, item.len);
        write_target(rq, w, address);
        free(address);
    }
    jw_end_array(w);
    jw_end_object(w);
}
