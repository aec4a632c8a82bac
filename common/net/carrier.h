/*
 * carrier.h - a network thread that carries open connections: it reads, decrypts, cuts and decodes what comes in, and
 * encrypts and writes what goes out. The program has a stand-in for each of them (stand_in.h).
 *
 * This file has the letters between the two. Orders name a connection by its `struct carried`, which the stand-in
 * allocates and the thread frees on ORDER_CLOSE, always the last order. Reports name it by the stand-in's conn_id, so
 * one that comes after the stand-in's end goes nowhere.
 */
#ifndef COMMON_CARRIER_H
#define COMMON_CARRIER_H

#include "common/net/conn_internal.h"
#include "common/runtime/side_loop.h"

#define CARRIER_NOTE_MAX_BYTES 8192u

enum order_kind {
    ORDER_CARRY,
    ORDER_WRITE,
    ORDER_TASK,
    ORDER_CONTEXT,
    ORDER_PAUSE,
    ORDER_PRIORITIZE,
    ORDER_RAISE,
    ORDER_DRAIN,
    ORDER_CLOSE
};

struct note_context {
    void *data;
    size_t len;
};

struct order {
    struct carried *carried;
    union {
        struct outq out;             /* ORDER_WRITE; the thread takes it over */
        struct note_context context; /* ORDER_CONTEXT; the thread takes it over */
        bool paused;                 /* ORDER_PAUSE */
        uint32_t frame_max_bytes;    /* ORDER_RAISE, the answer to REPORT_TOO_LONG */
        uint64_t taken_frames;       /* ORDER_CLOSE: how many the program has got */
    };
};

/* ORDER_TASK */
struct task_order {
    struct carried *carried;
    conn_task_fn task;
    uint8_t data[];
};

enum report_kind {
    REPORT_FRAME,
    REPORT_PROGRESS, /* bytes were read or written */
    /* The next frame is over the limit. The thread waits: the program may raise the limit when it sees the frames that
     * came before, and if it does not, the stand-in closes the connection. */
    REPORT_TOO_LONG,
    REPORT_CLOSED
};

struct report {
    uint64_t id;
    union {
        struct {
            uint32_t note_len, len; /* `data` has the note and then the frame */
        } frame;
        struct {
            uint64_t taken_bytes; /* all that the thread was given, less what still waits */
            uint64_t last_read_ms;
        } progress;
        struct {
            uint32_t frame_max_bytes; /* the limit that the thread knows */
            const char *cause;
        } too_long;
        struct {
            int why;
            const char *cause;
        } closed;
    };
    uint8_t data[];
};

struct carrier {
    struct loop *home;
    struct side_loop *side;
    /* It may be NULL. */
    size_t (*write_note)(const void *context, const uint8_t *frame, size_t len, void *note, size_t cap);
    uint32_t conns;                                           /* home's: how many it carries */
    uint64_t note[CARRIER_NOTE_MAX_BYTES / sizeof(uint64_t)]; /* the thread's */
};

/* The thread's, from ORDER_CARRY on. */
struct carried {
    struct carrier *carrier;
    struct conn *conn; /* it has left its loop (conn_leave); NULL after its end */
    uint64_t id;       /* of the stand-in */
    struct note_context context;
    uint64_t told_frames;
    uint64_t given_bytes, told_taken_bytes, told_read_ms;
    bool paused;       /* by the program */
    bool awaits_raise; /* since REPORT_TOO_LONG */
};

/* side_ops.on_order, whose arg is the carrier. */
void carrier_obey(void *arg, struct letter *letter);

#endif
