/* compress.h - bodies in RocketMQ's three kinds of compression. Pure functions. */
#ifndef COMMON_COMPRESS_H
#define COMMON_COMPRESS_H

#include "common/base/buf.h"
#include "common/base/bytes.h"
#include "common/base/err.h"

#define SYS_COMPRESSED       0x1
#define SYS_COMPRESSION_MASK 0x700 /* the method: compress.c */

/* method: "ZLIB", "LZ4" or "ZSTD". *out: free. *sys_flag tells the receiver. */
int body_deflate(const char *method, const void *data, size_t len, uint8_t **out, size_t *out_len,
                 int32_t *sys_flag) MUSTCHECK;
/* ERR_UNSUPPORTED: sys_flag names no method that is known. ERR_TOO_LARGE: it would be more than max_bytes.
 * Several streams or frames in a row make one body. Any other bytes behind them are ERR_DAMAGED. */
int body_inflate(int32_t sys_flag, const void *data, size_t len, size_t max_bytes,
                 struct buf **out) MUSTCHECK;

/* Does the same in steps. Returns NULL for an unknown method. `data` is lent until inflation_free. */
struct inflation *inflation_new(int32_t sys_flag, struct str data, size_t max_bytes);
/* Subtracts the bytes that it reads and writes from *budget_bytes, and returns ERR_AGAIN when that is used up. Any
 * other result is the last, and is that of body_inflate. */
int inflation_run(struct inflation *inflation, int64_t *budget_bytes, struct buf **out) MUSTCHECK;
void inflation_free(struct inflation *inflation); /* It may be NULL. */

/* For what replicas send each other: one LZ4 frame, behind `head` bytes that the caller fills. */
struct buf *lz4_pack(struct str bytes, uint32_t head);
/* Returns NULL if the frame is damaged or has more than max_bytes. */
struct buf *lz4_unpack(struct str frame, size_t max_bytes);

#endif
