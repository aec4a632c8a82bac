/*
 * compress.c - message bodies, compressed and inflated by the three methods of RocketMQ's clients: a zlib stream, LZ4
 * frames, Zstandard frames. Two bits of a message's sysFlag name the method. No state; any thread.
 */
#include <lz4frame.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/param.h>
#include <zlib.h>
#include <zstd.h>

#include "common/base/mem.h"
#include "common/protocol/compress.h"

#define COMPRESS_LEVEL 5  /* of zlib and Zstandard, as RocketMQ's producers have it */
#define ZLIB_OR_GZIP   32 /* This makes zlib accept a gzip header too, which gRPC producers may send. */
#define LZ4_FLAG       0x100
#define CHUNK_BYTES    16384u
#define INPUT_BYTES    65536u /* This limits the input of one step, which may yield no output at all. */

/* What one step of inflating came to. */
enum step { STEP_BAD, STEP_MORE, STEP_END /* of a stream or frame */ };

struct method {
    const char *name;
    int32_t flag;
    size_t (*bound)(size_t len);
    /* Returns the size, 0 when it failed. */
    size_t (*deflate)(void *to, size_t room, const void *from, size_t len);
    void *(*open)(void);
    /* *room and *len: what there is; afterwards what was written and read. */
    enum step (*step)(void *state, void *to, size_t *room, const void *from, size_t *len);
    void (*close)(void *state);
};

/* ---- zlib ---- */

static size_t zlib_bound(size_t len)
{
    return compressBound(len);
}

static size_t zlib_deflate(void *to, size_t room, const void *from, size_t len)
{
    uLongf size = room;
    return compress2(to, &size, from, len, COMPRESS_LEVEL) == Z_OK ? size : 0;
}

static void *zlib_open(void)
{
    z_stream *z = mem_new(1, sizeof *z);
    ENSURE(inflateInit2(z, MAX_WBITS + ZLIB_OR_GZIP) == Z_OK);
    return z;
}

static enum step zlib_step(void *state, void *to, size_t *room, const void *from, size_t *len)
{
    z_stream *z = state;
    z->next_in = (Bytef *)(uintptr_t)from;
    z->avail_in = (uInt)*len;
    z->next_out = to;
    z->avail_out = (uInt)*room;
    int rc = inflate(z, Z_NO_FLUSH);
    *len -= z->avail_in;
    *room -= z->avail_out;
    /* zlib stops at the end of a gzip member. What follows must be another one, as with the other methods' frames. */
    if (rc == Z_STREAM_END)
        ENSURE(inflateReset(z) == Z_OK);
    return rc == Z_STREAM_END ? STEP_END : rc == Z_OK || rc == Z_BUF_ERROR ? STEP_MORE : STEP_BAD;
}

static void zlib_close(void *state)
{
    inflateEnd(state);
    free(state);
}

/* ---- LZ4 ---- */

/* Blocks that need each other are refused by the Java library. */
static const LZ4F_preferences_t lz4_wishes = {.frameInfo = {.blockMode = LZ4F_blockIndependent}};

static size_t lz4_bound(size_t len)
{
    return LZ4F_compressFrameBound(len, &lz4_wishes);
}

static size_t lz4_deflate(void *to, size_t room, const void *from, size_t len)
{
    size_t size = LZ4F_compressFrame(to, room, from, len, &lz4_wishes);
    return LZ4F_isError(size) ? 0 : size;
}

static void *lz4_open(void)
{
    LZ4F_dctx *state;
    ENSURE(!LZ4F_isError(LZ4F_createDecompressionContext(&state, LZ4F_VERSION)));
    return state;
}

static enum step lz4_step(void *state, void *to, size_t *room, const void *from, size_t *len)
{
    size_t more = LZ4F_decompress(state, to, room, from, len, NULL);
    return LZ4F_isError(more) ? STEP_BAD : more == 0 ? STEP_END : STEP_MORE;
}

static void lz4_close(void *state)
{
    LZ4F_freeDecompressionContext(state);
}

/* ---- Zstandard ---- */

static size_t zstd_deflate(void *to, size_t room, const void *from, size_t len)
{
    size_t size = ZSTD_compress(to, room, from, len, COMPRESS_LEVEL);
    return ZSTD_isError(size) ? 0 : size;
}

static void *zstd_open(void)
{
    void *state = ZSTD_createDStream();
    ENSURE(state);
    return state;
}

static enum step zstd_step(void *state, void *to, size_t *room, const void *from, size_t *len)
{
    ZSTD_outBuffer out = {to, *room, 0};
    ZSTD_inBuffer in = {from, *len, 0};
    size_t more = ZSTD_decompressStream(state, &out, &in);
    *room = out.pos;
    *len = in.pos;
    return ZSTD_isError(more) ? STEP_BAD : more == 0 ? STEP_END : STEP_MORE;
}

static void zstd_close(void *state)
{
    ZSTD_freeDStream(state);
}

/* ---- all ---- */

static const struct method methods[] = {
    {"ZLIB", 0, zlib_bound, zlib_deflate, zlib_open, zlib_step, zlib_close},
    {"LZ4", LZ4_FLAG, lz4_bound, lz4_deflate, lz4_open, lz4_step, lz4_close},
    {"ZSTD", 0x200, ZSTD_compressBound, zstd_deflate, zstd_open, zstd_step, zstd_close},
    /* as RocketMQ 5 writes it; older clients know only the 0 */
    {"ZLIB", 0x300, zlib_bound, zlib_deflate, zlib_open, zlib_step, zlib_close},
};
#define METHODS (sizeof methods / sizeof methods[0])

int body_deflate(const char *name, const void *data, size_t len, uint8_t **out, size_t *out_len,
                 int32_t *sys_flag)
{
    const struct method *m = methods;
    while (m < methods + METHODS && strcasecmp(m->name, name) != 0)
        m++;
    ENSURE(m < methods + METHODS); /* the options allow no other */
    size_t room = m->bound(len);
    uint8_t *to = mem_resize(NULL, room, 1);
    size_t size = m->deflate(to, room, data, len);
    if (size == 0) {
        free(to);
        return ERR_IO;
    }
    *out = to;
    *out_len = size;
    *sys_flag = SYS_COMPRESSED | m->flag;
    return ERR_OK;
}

struct inflation {
    const struct method *method;
    void *state;
    struct str left;
    struct bld body;
};

struct inflation *inflation_new(int32_t sys_flag, struct str data, size_t max_bytes)
{
    const struct method *m = methods;
    while (m < methods + METHODS && m->flag != (sys_flag & SYS_COMPRESSION_MASK))
        m++;
    if (m == methods + METHODS)
        return NULL;
    struct inflation *inflation = mem_new(1, sizeof *inflation);
    *inflation = (struct inflation){m, m->open(), data, bld_of(max_bytes)};
    return inflation;
}

int inflation_run(struct inflation *inflation, int64_t *budget_bytes, struct buf **out)
{
    struct str *left = &inflation->left;
    while (*budget_bytes > 0) {
        uint8_t chunk[CHUNK_BYTES];
        size_t written = sizeof chunk, taken = MIN(left->len, INPUT_BYTES);
        enum step step = inflation->method->step(inflation->state, chunk, &written, left->p, &taken);
        if (step == STEP_BAD)
            return ERR_DAMAGED;
        bld_bytes(&inflation->body, chunk, written);
        *left = (struct str){left->p + taken, left->len - taken};
        *budget_bytes -= (int64_t)(written + taken);
        if (inflation->body.full)
            return ERR_TOO_LARGE;
        if (written + taken > 0 && (step == STEP_MORE || left->len > 0))
            continue;
        if (step != STEP_END)
            return ERR_DAMAGED;
        *out = bld_take(&inflation->body);
        return ERR_OK;
    }
    return ERR_AGAIN;
}

void inflation_free(struct inflation *inflation)
{
    if (!inflation)
        return;
    inflation->method->close(inflation->state);
    bld_drop(&inflation->body);
    free(inflation);
}

int body_inflate(int32_t sys_flag, const void *data, size_t len, size_t max_bytes, struct buf **out)
{
    struct inflation *inflation = inflation_new(sys_flag, (struct str){data, len}, max_bytes);
    int64_t budget_bytes = INT64_MAX;
    int rc = inflation ? inflation_run(inflation, &budget_bytes, out) : ERR_UNSUPPORTED;
    inflation_free(inflation);
    return rc;
}

struct buf *lz4_pack(struct str bytes, uint32_t head)
{
    size_t room = lz4_bound(bytes.len);
    struct buf *out = buf_new(head + room);
    size_t size = lz4_deflate(out->data + head, room, bytes.p, bytes.len);
    ENSURE(size > 0);
    out->len = head + (uint32_t)size;
    return out;
}

struct buf *lz4_unpack(struct str frame, size_t max_bytes)
{
    struct buf *out;
    return body_inflate(LZ4_FLAG, frame.p, frame.len, max_bytes, &out) == 0 ? out : NULL;
}
