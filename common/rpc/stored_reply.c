/* stored_reply.c - reply_stored of dispatch.h. The response is encoded on the thread that has the socket. */
#include "common/net/conn_thread.h"
#include "common/rpc/dispatch.h"

#define SMALL_BYTES 2048u /* A response up to this size is encoded on the stack. */

/* The four strings are copied to `texts`. Their pointers are stale, but a NULL unique_key still marks a batch. */
struct task {
    struct send_response response;
    enum remoting_form form;
    int32_t opaque;
    char texts[];
};

static void write_small(struct conn *conn, const struct send_response *response, enum remoting_form form,
                        int32_t opaque)
{
    uint8_t frame[SMALL_BYTES];
    conn_write(conn, frame, send_response_encode(response, form, opaque, frame));
}

static void run_task(struct conn *socket, const void *data, size_t len)
{
    (void)len;
    const struct task *task = data;
    struct send_response r = task->response;
    r.ids.p = task->texts;
    r.recall_handle.p = r.ids.p + r.ids.len;
    r.region.p = r.recall_handle.p + r.recall_handle.len;
    if (r.unique_key.p)
        r.unique_key.p = r.region.p + r.region.len;
    write_small(socket, &r, task->form, task->opaque);
}

static void submit_task(struct conn *conn, const struct reply_to *to, const struct send_response *r)
{
    size_t text_len = r->ids.len + r->recall_handle.len + r->region.len + r->unique_key.len;
    struct task *task = conn_submit(conn, run_task, sizeof *task + text_len);
    if (!task)
        return;
    *task = (struct task){*r, to->form, to->opaque};
    uint8_t *p = copy_to(copy_to((uint8_t *)task->texts, r->ids), r->recall_handle);
    copy_to(copy_to(p, r->region), r->unique_key);
}

void reply_stored(const struct reply_to *to, const struct send_response *response)
{
    if (to->oneway)
        return;
    if (to->stored) {
        to->stored(to, response);
        return;
    }
    size_t max_bytes = send_response_max_bytes(response);
    if (to->send != reply_send_to_conn || max_bytes > SMALL_BYTES) {
        struct buf *frame = buf_new(max_bytes);
        frame->len = (uint32_t)send_response_encode(response, to->form, to->opaque, frame->data);
        to->send(to->arg, to->conn_id, frame, NULL);
        return;
    }
    struct conn *conn = conn_by_id(to->arg, to->conn_id);
    if (conn && conn_has_thread(conn))
        submit_task(conn, to, response);
    else if (conn)
        write_small(conn, response, to->form, to->opaque);
}
