/* founding.c - one question to each nameserver, before a replica starts with an empty log; see founding.h. */
#include "broker/cluster/registration/founding.h"

#include "common/auth/credentials.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/rpc/caller.h"
#include "common/rpc/namesrv_list.h"

#define ANSWER_MS 1000u
#define RETRY_MS  200u
#define WARN_MS   10000u

struct answers {
    uint32_t waiting, denials;
    bool was_founded;
};

static void on_answer(void *arg, int err, const struct remoting_cmd *cmd)
{
    struct answers *a = arg;
    a->waiting--;
    if (err == 0 && remoting_bool_or(cmd, "founded", false))
        a->was_founded = true;
    else if (err == 0)
        a->denials++;
}

static struct answers ask_all(const struct settings *s, struct loop *loop, const struct addresses *list)
{
    static const struct caller_ops no_ops = {0};
    struct answers answers = {.waiting = list->count};
    struct caller *callers[ADDRESSES_MAX];
    for (uint32_t i = 0; i < list->count; i++) {
        char host[ADDR_HOST_MAX];
        uint16_t port;
        ENSURE(addr_split(str_of(list->at[i]), host, sizeof host, &port) == 0);
        callers[i] = caller_new(loop, host, port, ANSWER_MS, &no_ops, NULL);
        struct remoting_out out;
        remoting_request(&out, REMOTING_JSON, GET_BROKER_MEMBER_GROUP, 0, false);
        remoting_put_str(&out, "clusterName", str_of(s->cluster_name));
        remoting_put_str(&out, "brokerName", str_of(s->broker_name));
        caller_send(callers[i], &out, NULL, 0, ANSWER_MS, on_answer, &answers);
    }
    while (answers.waiting > 0 && !answers.was_founded)
        loop_turn(loop, RETRY_MS);
    for (uint32_t i = 0; i < list->count; i++)
        caller_free(callers[i]);
    return answers;
}

/* Returns whether the group has existed. There is no deadline: the nameservers may be installed at the same time, and
 * a broker that exits would only be restarted to ask again. */
static bool ask_until_known(const struct settings *s, struct loop *loop, struct namesrv_list *sources)
{
    struct addresses *list = mem_new(1, sizeof *list);
    uint32_t edition = 0;
    namesrv_list_await(sources);
    for (;;) {
        (void)namesrv_list_news(sources, &edition, list);
        struct answers answers = ask_all(s, loop, list);
        if (!s->found_once || answers.was_founded || (list->count > 0 && answers.denials == list->count)) {
            free(list);
            return answers.was_founded;
        }
        LOG_WARN_EVERY(WARN_MS,
                       "the store is empty: waits for every nameserver to say whether the group has existed",
                       "group=%s nameservers=%u answers=%u dLegerFoundOnce=true", s->broker_name, list->count,
                       answers.denials);
        for (uint64_t next_ms = clock_mono_ms() + RETRY_MS; clock_mono_ms() < next_ms;)
            loop_turn(loop, RETRY_MS);
    }
}

int founding_ask(const struct settings *s, bool *was_founded, struct err *err)
{
    struct buf *setting = settings_nameservers(s);
    struct namesrv_list *sources = NULL;
    struct credentials *credentials = NULL;
    struct loop *loop = loop_new();
    int rc = namesrv_list_open((const char *)setting->data, &sources, err);
    if (rc != 0)
        rc = err_set(err, rc, "namesrvAddr: %s", err->text);
    rc = rc != 0 ? rc : credentials_for_daemon(&s->tls, loop, &credentials, err);
    if (rc == 0)
        *was_founded = ask_until_known(s, loop, sources);
    loop_turn(loop, 0); /* This frees the connections. */
    loop_free(loop);
    credentials_free(credentials);
    namesrv_list_close(sources);
    buf_unref(setting);
    return rc;
}
