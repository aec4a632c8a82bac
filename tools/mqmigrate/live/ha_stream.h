/*
 * ha_stream.h - turns the bytes that a master sends to a slave into records. Frames and records may be cut anywhere.
 *
 *   master/slave   data       position (8), size (4), log bytes; a heartbeat has the size 0
 *   Controller     handshake  1 (4), size (4), log end (8), epoch (4), and for each epoch: number (4), start (8)
 *                  data       2 (4), size (4), position (8), epoch (4), its start (8), confirm offset (8), log bytes
 *
 * No I/O; any thread.
 */
#ifndef MQMIGRATE_HA_STREAM_H
#define MQMIGRATE_HA_STREAM_H

#include "tools/mqmigrate/source/record.h"

#define HA_HEADER_BYTES_MAX 36u

enum ha_frame_type { HA_HANDSHAKE = 1, HA_TRANSFER = 2 };

struct ha_stream {
    bool is_controller;
    bool awaits_handshake;
    bool is_flowing;   /* Data or a heartbeat has come, so the master has read where to start. */
    uint64_t received; /* The position of the next log byte from the master. */
    uint64_t position; /* The position of the next record. Bytes before it are dropped. */

    /* The rest is private. */
    uint64_t file_bytes;
    uint8_t header[HA_HEADER_BYTES_MAX];
    uint32_t header_len, body_left;
    uint8_t *log; /* From log_at to log_len it has the bytes from `position` on. */
    size_t log_at, log_len, log_capacity;
};

/* The log is wanted from `start` on, and records from `position` on, which is not lower. The first report to the master
 * must be the resulting s->received. `file_bytes` is as for record_check. */
void ha_stream_init(struct ha_stream *s, bool is_controller, uint64_t file_bytes, uint64_t start,
                    uint64_t position);
void ha_stream_free(struct ha_stream *s);

/* Takes bytes from the master. To bound the memory, call it only while ha_stream_peek gives RECORD_SHORT. */
int ha_stream_feed(struct ha_stream *s, struct str bytes, struct err *err) MUSTCHECK;
/* Gives the message or filler at s->position, which is lent until the next feed, or RECORD_SHORT. */
int ha_stream_peek(const struct ha_stream *s, struct record *out, struct err *err) MUSTCHECK;
/* Moves past the message or filler that ha_stream_peek gave. */
void ha_stream_skip(struct ha_stream *s, const struct record *record);

#endif
