/*
 * handle_parked.c - lists the topics of the timers and open transactions, page by page (PARKED_LIST). The agenda knows
 * only their positions, so each message is read.
 */
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/copies.h"

#define PAGE_ROWS 128u

struct page {
    struct pending *request;
    struct bld body;
    struct jw w;
    uint32_t open_reads;
    int err;
    struct row {
        struct page *page;
        struct due due;
    } rows[PAGE_ROWS];
};

static void end_read(struct page *page)
{
    if (--page->open_reads > 0)
        return;
    jw_end_array(&page->w);
    jw_end_object(&page->w);
    if (page->err == 0) {
        reply_body(&page->request->reply, &page->body);
    } else {
        reply_code(&page->request->reply, RC_SYSTEM_BUSY, "a waiting message cannot be read: %s",
                   err_text(page->err));
        bld_drop(&page->body);
    }
    gate_end(page->request);
    free(page);
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *parked)
{
    const struct row *row = arg;
    struct page *page = row->page;
    struct message m = err == 0 ? *parked : (struct message){0};
    (void)bytes;
    if (err == 0 && unpark_message(&m)) {
        jw_object(&page->w);
        jw_put_str(&page->w, "topic", m.topic);
        jw_put_u64(&page->w, "dueMs", row->due.due_ms);
        jw_put_bool(&page->w, "transaction", row->due.half);
        jw_put_u64(&page->w, "position", row->due.position);
        jw_put_i64(&page->w, "bornMs", (int64_t)m.born_ms);
        jw_put_u64(&page->w, "storeMs", m.store_ms);
        struct str original = copies_resent_from(m.properties);
        if (original.len > 0)
            jw_put_str(&page->w, "restoredFrom", original);
        jw_end_object(&page->w);
    } else if (err != 0 && err != ERR_NOT_FOUND) {
        page->err = err;
    }
    end_read(page);
}

void handle_parked_list(struct request *req)
{
    const struct front *f = req->context;
    struct due from = {.due_ms = (uint64_t)remoting_i64_or(req->cmd, "dueMs", 0),
                       .position = (uint64_t)remoting_i64_or(req->cmd, "position", 0)};
    struct due found[PAGE_ROWS + 1];
    uint32_t count = state_agenda_from(f->state, &from, found, PAGE_ROWS + 1);
    struct page *page = mem_new(1, sizeof *page);
    page->request = gate_keep(req);
    page->body = bld_of(FRONT_BODY_MAX);
    page->w = jw_of(&page->body);
    jw_object(&page->w);
    if (count > PAGE_ROWS) {
        count = PAGE_ROWS;
        jw_put_u64(&page->w, "dueMs", found[count].due_ms);
        jw_put_u64(&page->w, "position", found[count].position);
    }
    jw_put_array(&page->w, "messages");
    page->open_reads = count + 1;
    for (uint32_t i = 0; i < count; i++) {
        page->rows[i] = (struct row){page, found[i]};
        fetch_message(f->state, f->store, found[i].position, on_fetched, &page->rows[i]);
    }
    end_read(page);
}
