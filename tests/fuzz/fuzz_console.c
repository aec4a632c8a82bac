/* fuzz_console.c - any text as path and query of a request to the console, and its halves as answers to compare. */
#include "common/base/mem.h"
#include "console/http/difference.h"
#include "console/http/request.h"

static const struct endpoint endpoints[] = {
    {"GET", "/a/{one}/b/{two}", .role = ROLE_VIEWER},
    {"POST", "/a/{one}", .role = ROLE_VIEWER},
    {0},
};

/* A refusal repeats parts of the target, and must be JSON all the same. */
static void fuzz_target(struct str text)
{
    char *target = mem_copy(text.p, text.len);
    struct api_request *rq = request_new(endpoints, "GET", target);
    free(target);
    int64_t number = 0;
    if (rq->status == 0 && request_number(rq, "n", 0, 9, &number)) {
        ENSURE(rq->part[0][0] != '\0' && rq->part[1][0] != '\0' && !rq->part[2] && number <= 9);
    } else {
        struct buf *reply = request_take_reply(rq);
        struct json_doc *doc;
        ENSURE(json_parse((struct str){(char *)reply->data, reply->len}, 16, &doc, NULL) == 0);
        ENSURE(json_count(json_root(doc)) == 4);
        json_free(doc);
        buf_unref(reply);
    }
    request_free(rq);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *text = (const char *)data;
    fuzz_target((struct str){text, size});
    struct bld out = bld_of(65536);
    struct jw w = jw_of(&out);
    bool written =
        difference_write(&w, (struct str){text, size / 2}, (struct str){text + size / 2, size - size / 2});
    ENSURE(w.depth == 0 && (written || !out.b));
    bld_drop(&out);
    return 0;
}
