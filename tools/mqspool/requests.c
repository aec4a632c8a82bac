/* requests.c - see requests.h. A code without a row here passes through, as its resend column in requests.def says. */
#include "tools/mqspool/requests.h"

#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "tools/mqspool/doors.h"
#include "tools/mqspool/passage.h"
#include "tools/mqspool/routes.h"
#include "tools/mqspool/sends.h"

static const struct dispatch_row rows[] = {
    ROW(GET_ROUTEINFO_BY_TOPIC, routes_answer, 0),
    ROW(SEND_MESSAGE, sends_take, 0),
    ROW(SEND_MESSAGE_V2, sends_take, 0),
    ROW(SEND_BATCH_MESSAGE, sends_take, 0),
};
static const struct dispatch_row otherwise = {.name = "any other"};

#define NO_RESEND      0
#define RESEND         PASS_REPEATABLE
#define RESEND_HELD    (RESEND | PASS_HELD)
#define RESEND_HURRIED (RESEND | PASS_HURRIED)
#define RESEND_TO_ALL  (RESEND | PASS_TO_ALL)

static uint32_t passage_flags_of(int32_t code)
{
    switch (code) {
#define REQUEST(name, number, broker, nameserver, effect, audit, resend, ...) \
    case name:                                                                \
        return resend;
#include "common/protocol/requests.def"
    }
    return NO_RESEND;
}

static void run(struct request *req, const struct dispatch_row *row)
{
    struct guest *g = conn_data(req->conn);
    uint32_t flags = passage_flags_of(req->cmd->code);
    if (row->fn)
        row->fn(req);
    else if (!g->broker && flags & PASS_TO_ALL)
        reply_ok(&req->reply); /* clients greet STAND_IN_BROKER as any other */
    else
        passage_take(g, req, flags);
}

static void on_response(const struct request *response)
{
    const struct guest *g = conn_data(response->conn);
    if (g->passage)
        passage_take_answer(g->passage, response->cmd);
}

static void on_open(struct conn *conn)
{
    const struct door *door = conn_user(conn);
    struct guest *g = mem_new(1, sizeof *g);
    *g = (struct guest){.m = door->m, .conn = conn, .broker = door->broker[0] != '\0' ? door->broker : NULL};
    conn_set_data(conn, g);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    const struct guest *g = conn_data(conn);
    (void)dispatch_frame(&g->m->dispatch, conn, frame, len); /* a bad frame has closed conn */
}

static void on_close(struct conn *conn, int why)
{
    (void)why;
    struct guest *g = conn_data(conn);
    if (!g)
        return;
    g->conn = NULL;
    if (g->passage)
        passage_leave(g->passage);
    if (g->sends == 0) /* else the last of them frees it */
        free(g);
}

const struct conn_ops *requests_init(struct mqspool *m)
{
    static const struct conn_ops ops = {.on_frame = on_frame, .on_open = on_open, .on_close = on_close};
    dispatch_init(&m->dispatch, rows, sizeof rows / sizeof rows[0], m);
    m->dispatch.run = run;
    m->dispatch.otherwise = &otherwise;
    m->dispatch.on_response = on_response;
    return &ops;
}
