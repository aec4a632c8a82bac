/* pacer.c - a queue of responses that all have the same delay; see pacer.h. */
#include "broker/pipeline/request/pacer.h"

#include "common/base/mem.h"

struct paced_response {
    STAILQ_ENTRY(paced_response) link;
    uint64_t due_ms, conn_id;
    struct buf *head, *body;
};

static void send_oldest(struct pacer *pacer)
{
    struct paced_response *response = STAILQ_FIRST(&pacer->responses);
    STAILQ_REMOVE_HEAD(&pacer->responses, link);
    pacer->count--;
    reply_send_to_conn(pacer->loop, response->conn_id, response->head, response->body);
    free(response);
}

static void send_due(void *arg)
{
    struct pacer *pacer = arg;
    uint64_t now_ms = loop_now_ms(pacer->loop);
    const struct paced_response *oldest;
    while ((oldest = STAILQ_FIRST(&pacer->responses)) && oldest->due_ms <= now_ms)
        send_oldest(pacer);
    if (oldest)
        timer_start(&pacer->timer, (uint32_t)(oldest->due_ms - now_ms));
}

static void send_later(void *arg, uint64_t conn_id, struct buf *head, struct buf *body)
{
    struct pacer *pacer = arg;
    if (pacer->count == PACER_RESPONSES_MAX)
        send_oldest(pacer);
    struct paced_response *response = mem_new(1, sizeof *response);
    *response = (struct paced_response){
        .due_ms = loop_now_ms(pacer->loop) + PACER_DELAY_MS, .conn_id = conn_id, .head = head, .body = body};
    STAILQ_INSERT_TAIL(&pacer->responses, response, link);
    if (++pacer->count == 1)
        timer_start(&pacer->timer, PACER_DELAY_MS);
}

struct reply_to pacer_reply(struct pacer *pacer, const struct reply_to *to)
{
    struct reply_to paced = *to;
    if (to->send == reply_send_to_conn && !client_backs_off(to->library)) {
        paced.send = send_later;
        paced.arg = pacer;
    }
    return paced;
}

void pacer_init(struct pacer *pacer, struct loop *loop)
{
    *pacer = (struct pacer){.loop = loop};
    STAILQ_INIT(&pacer->responses);
    timer_init(&pacer->timer, loop, send_due, pacer);
}

void pacer_release(struct pacer *pacer)
{
    while (!STAILQ_EMPTY(&pacer->responses))
        send_oldest(pacer);
    timer_release(&pacer->timer);
}
