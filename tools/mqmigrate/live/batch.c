/* batch.c - keeps a window of requests under way until all have been answered. */
#include "tools/mqmigrate/live/batch.h"

#define WINDOW  64u /* Limits the requests under way, which share the broker's queues with its clients. */
#define TURN_MS 50u

struct slot {
    struct run *run;
    uint32_t index;
};

struct run {
    struct batch batch;
    struct caller *caller;
    struct slot slots[WINDOW], *idle[WINDOW];
    uint32_t idle_count;
    int rc;
    struct err *err;
};

static int describe_failure(const struct caller *caller, int rc, struct err *err)
{
    const char *address = caller_address(caller);
    if (rc == ERR_TIMEOUT)
        return err_set(err, rc, "no answer from %s within %u ms", address, BATCH_TIMEOUT_MS);
    if (rc == ERR_CLOSED && caller_tls_failed(caller))
        return err_set(err, ERR_TLS, "no trusted TLS connection to %s: %s", address, caller_why(caller));
    return err_set(err, rc, "cannot reach %s: %s", address,
                   rc == ERR_CLOSED ? caller_why(caller) : err_text(rc));
}

static void on_response(void *arg, int rc, const struct remoting_cmd *response)
{
    struct slot *slot = arg;
    struct run *run = slot->run;
    run->idle[run->idle_count++] = slot;
    if (run->rc == 0)
        run->rc = rc != 0 ? describe_failure(run->caller, rc, run->err)
                          : run->batch.take(run->batch.arg, slot->index, response, run->err);
}

static void send_request(struct run *run, uint32_t index)
{
    struct remoting_out request;
    struct str body = STR("");
    if (!run->batch.build(run->batch.arg, index, &request, &body))
        return;
    struct slot *slot = run->idle[--run->idle_count];
    *slot = (struct slot){run, index};
    caller_send(run->caller, &request, body.p, body.len, BATCH_TIMEOUT_MS, on_response, slot);
}

int batch_run(struct session *session, const char *address, struct batch batch, struct err *err)
{
    struct run run = {.batch = batch, .caller = asker_caller(session->site.asker, address, err), .err = err};
    if (!run.caller)
        return ERR_INVALID;
    for (; run.idle_count < WINDOW; run.idle_count++)
        run.idle[run.idle_count] = &run.slots[run.idle_count];
    /* The loop has stood still since the last batch: it must read the clock, and notice a closed connection. */
    loop_turn(session->loop, 0);
    for (uint32_t next = 0;;) {
        uint32_t first = next;
        while (run.rc == 0 && next < batch.count && run.idle_count > 0)
            send_request(&run, next++);
        if (run.idle_count == WINDOW)
            return run.rc;
        /* Connections write at the end of a turn, so one with new requests must not wait. */
        loop_turn(session->loop, next > first ? 0 : TURN_MS);
    }
}

struct single {
    const struct remoting_out *request;
    batch_take_fn *take;
    void *arg;
};

static bool build_single(void *arg, uint32_t i, struct remoting_out *request, struct str *body)
{
    (void)i, (void)body;
    *request = *((struct single *)arg)->request;
    return true;
}

static int take_single(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    const struct single *single = arg;
    return single->take(single->arg, i, response, err);
}

int batch_run_one(struct session *session, const char *address, const struct remoting_out *request,
                  batch_take_fn *take, void *arg, struct err *err)
{
    struct single single = {request, take, arg};
    return batch_run(session, address, (struct batch){1, build_single, take_single, &single}, err);
}
