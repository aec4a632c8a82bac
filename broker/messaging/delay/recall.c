/* recall.c - see recall.h. */
#include "broker/messaging/delay/recall.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cut.h"

void recall_handle_write(const struct recall_handle *h, char out[RECALL_HANDLE_MAX])
{
    char text[RECALL_TEXT_MAX];
    bool fits = h->id.len > 0 && h->id.len <= RECALL_ID_MAX && !memchr(h->id.p, ' ', h->id.len);
    int len = snprintf(text, sizeof text, "v1 %.*s %.*s %" PRIu64 " %.*s %" PRIu64, (int)h->topic.len,
                       h->topic.p, (int)h->broker.len, h->broker.p, h->row.due_ms, fits ? (int)h->id.len : 0,
                       fits ? h->id.p : "", h->row.position);
    ENSURE(len > 0 && (size_t)len < sizeof text);
    base64_write(text, (size_t)len, out);
}

int recall_handle_read(struct str handle, char text[RECALL_TEXT_MAX], struct recall_handle *out)
{
    int64_t len = base64_read(handle, text, RECALL_TEXT_MAX), due_ms, position;
    if (len < 0)
        return ERR_INVALID;
    struct str left = {text, (size_t)len};
    if (!str_is(str_cut(&left, ' '), "v1"))
        return ERR_INVALID;
    out->topic = str_cut(&left, ' ');
    out->broker = str_cut(&left, ' ');
    struct str due = str_cut(&left, ' ');
    out->id = str_cut(&left, ' ');
    if (left.len == 0 && out->id.len > 0 && str_to_i64(due, &due_ms))
        return ERR_UNSUPPORTED;
    if (!str_to_i64(due, &due_ms) || !str_to_i64(str_cut(&left, ' '), &position) || due_ms < 0 ||
        position < 0)
        return ERR_INVALID;
    out->row = (struct due){.due_ms = (uint64_t)due_ms, .position = (uint64_t)position};
    return 0;
}
