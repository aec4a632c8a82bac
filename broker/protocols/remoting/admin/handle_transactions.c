/*
 * handle_transactions.c - which transactions are undecided (TRANSACTION_LIST), and what became of one
 * (TRANSACTION_STATUS). These are not RocketMQ's requests: `mqadmin reconcile` and `mqadmin tx status` send them.
 *
 * A list has the oldest first, and at most LIST_MAX; who wants more asks again with `from`. What the broker does not
 * know by heart, such as the topic, is in the half message (VIEW_MESSAGE_BY_ID).
 */
#include <string.h>

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define LIST_MAX 1000u

static void put_half(const struct front *f, struct jw *w, const struct half *h)
{
    char id[MESSAGE_ID_CHARS + 1];
    uint64_t position = state_client_position(f->state, h->position);
    message_id_format(&f->store_host, position, id);
    jw_put_cstr(w, "offsetMsgId", id);
    jw_put_u64(w, "commitLogOffset", position);
    jw_put_u64(w, "tranStateTableOffset", h->queue_offset);
    jw_put_cstr(w, "producerGroup", h->group);
    jw_put_u64(w, "checks", h->checks);
    jw_put_u64(w, "nextCheckTimestamp", h->due_ms);
}

/* ---- the list ---- */

struct halves_answer {
    struct answer answer;           /* first */
    char group[GROUP_NAME_MAX + 1]; /* "": all */
    uint64_t from;                  /* position of the next to look at */
    uint32_t left;                  /* how many more are wanted */
};

static bool write_halves(struct answer *a)
{
    struct halves_answer *list = (struct halves_answer *)a;
    const struct half *halves[HALVES_AT_ONCE];
    uint32_t n = state_halves(a->f->state, list->from, halves, HALVES_AT_ONCE), i;
    for (i = 0; i < n && list->left > 0; i++) {
        list->from = halves[i]->position + 1;
        if (list->group[0] != '\0' && strcmp(halves[i]->group, list->group) != 0)
            continue;
        jw_object(&a->w);
        put_half(a->f, &a->w, halves[i]);
        jw_end_object(&a->w);
        list->left--;
    }
    if (n == HALVES_AT_ONCE && list->left > 0)
        return true;
    jw_end_array(&a->w);
    if (i < n || n == HALVES_AT_ONCE) /* there may be more */
        jw_put_u64(&a->w, "next", list->from);
    jw_end_object(&a->w);
    return false;
}

/* The field is absent, or a number from min to max. */
static bool read_i64(const struct remoting_cmd *cmd, const char *key, int64_t min, int64_t max, int64_t *out)
{
    int rc = remoting_i64(cmd, key, out);
    return rc == ERR_NOT_FOUND || (rc == 0 && *out >= min && *out <= max);
}

void handle_transaction_list(struct request *req)
{
    const struct front *f = req->context;
    int64_t from = 0, max = LIST_MAX;
    struct str group = remoting_str(req->cmd, "producerGroup");
    if (!read_i64(req->cmd, "from", 0, INT64_MAX, &from) ||
        !read_i64(req->cmd, "maxNums", 1, LIST_MAX, &max) || group.len > GROUP_NAME_MAX) {
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "wrong field: from (a position), maxNums (1 to %u) or producerGroup (up to %u bytes)",
                   LIST_MAX, GROUP_NAME_MAX);
        return;
    }
    struct halves_answer *list = answer_new(req, sizeof *list, write_halves);
    (void)str_copy(group, list->group, sizeof list->group);
    list->from = (uint64_t)from;
    list->left = (uint32_t)max;
    jw_object(&list->answer.w);
    jw_put_u64(&list->answer.w, "undecided", state_half_count(f->state));
    jw_put_array(&list->answer.w, "transactions");
    answer_start(&list->answer);
}

/* ---- one ---- */

void handle_transaction_status(struct request *req)
{
    static const char *const words[] = {[HALF_UNKNOWN] = "UNKNOWN",
                                        [HALF_COMMITTED] = "COMMITTED",
                                        [HALF_ROLLED_BACK] = "ROLLED_BACK",
                                        [HALF_GIVEN_UP] = "GIVEN_UP"};
    const struct front *f = req->context;
    int64_t position, queue_offset;
    if (remoting_i64(req->cmd, "commitLogOffset", &position) != 0 ||
        remoting_i64(req->cmd, "tranStateTableOffset", &queue_offset) != 0 || position < 0 ||
        queue_offset < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "commitLogOffset or tranStateTableOffset is missing or no number");
        return;
    }
    const struct half *h = state_half(f->state, state_table_position(f->state, (uint64_t)position));
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_key(&w, "outcome");
    if (h && h->queue_offset == (uint64_t)queue_offset) {
        jw_cstr(&w, "UNDECIDED");
        put_half(f, &w, h);
    } else {
        jw_cstr(&w, words[state_outcome(f->state, (uint64_t)queue_offset)]);
    }
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}
