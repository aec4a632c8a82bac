/*
 * source.h - how the functions of state.h reach messages that only the archive has. The owner of the state supplies the
 * source, which keeps a cache. Without one such messages cannot be read, and are never skipped. Loop thread.
 */
#ifndef BROKER_STATE_ARCHIVE_SOURCE_H
#define BROKER_STATE_ARCHIVE_SOURCE_H

#include "broker/state/state.h"

/* What is asked of an archived queue. */
struct archive_query {
    enum archive_query_kind {
        QUERY_ROWS,        /* the rows from this offset on */
        QUERY_FIRST_SINCE, /* the offset of the first message stored at this time or later */
        QUERY_LAST_UNTIL,  /* the offset of the last one stored at this time or earlier */
        QUERY_POSITION,    /* the offset of the first one at this position or behind it */
    } kind;
    uint64_t value;
};

/* A search by key, from the newest message to the oldest. */
struct archive_search {
    uint32_t topic_uid;
    struct str key;
    uint64_t begin_ms, end_ms; /* Both are included. */
    dl_pos_t before;           /* It falls as the search goes on. */
    uint32_t objects_left;     /* how many more may be searched */
    struct index_row row;      /* the result */

    bool may_omit;      /* It goes on behind an object that cannot be read. */
    uint64_t begun_ms;  /* loop time */
    uint32_t failures;  /* of omitted objects that are neither missing nor damaged */
    struct err omitted; /* why the first object was omitted; its code is 0 if none was */
};

/* A message in the form that the log had. It is lent for the call. */
struct archived_message {
    struct str bytes;
    uint64_t offset;
    dl_pos_t position;
};
typedef void (*archive_loaded_fn)(void *arg, int err);
typedef void (*archive_fetched_fn)(void *arg, int err, const struct archived_message *message);

struct archive_source {
    void *impl;
    /* These five answer from the cache. The first three return ERR_AGAIN if `load` must come first. */
    int (*rows)(void *impl, const struct topic *t, uint32_t queue_id, uint64_t from, uint32_t max,
                struct index_row *rows, uint32_t *count);
    int (*position)(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset,
                    dl_pos_t *position);
    /* ERR_NOT_FOUND: the archive has no such message. */
    int (*seek)(void *impl, const struct topic *t, uint32_t queue_id, struct archive_query query,
                uint64_t *offset);
    const uint8_t *(*bytes)(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset);
    /* Returns 0 if the time is not cached, and may begin to fetch it. */
    uint64_t (*store_time)(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset);
    /* No message of the topic that is only in the archive was stored after this time. */
    uint64_t (*until_ms)(void *impl, const struct topic *t);
    /* If these three return 0, they call `done` once, in a later turn. */
    int (*load)(void *impl, const struct topic *t, uint32_t queue_id, struct archive_query query,
                archive_loaded_fn done, void *arg);
    int (*fetch)(void *impl, uint64_t table_position, archive_fetched_fn done, void *arg);
    int (*search)(void *impl, struct archive_search *search, archive_loaded_fn done, void *arg);
    /* During a call of `done` with an error, it returns the cause, which names the object. Else NULL. */
    const char *(*failure)(void *impl);
};

/* `source` must stay until it is replaced. It may be NULL. */
void state_set_archive_source(struct state *s, const struct archive_source *source);

/* Returns the position from which the topic's messages are read in the log. */
dl_pos_t state_local_begin(const struct state *s, const struct topic *t);
/* Returns true if segments are gone that no applied entry has deleted: after a restart, or on a follower whose disk was
 * full. The state may then take archived or carried messages for deleted ones. */
bool state_is_behind_deletion(const struct state *s);
/* As state_rows, for the position of one row. Those of many queues are available together, however small the cache. */
int state_row_position(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset,
                       dl_pos_t *position) MUSTCHECK;
/* Returns the bytes of a row before that position, from the last call of state_rows. They stay for this turn. */
const uint8_t *state_archived_bytes(struct state *s, const struct topic *t, uint32_t queue_id,
                                    uint64_t offset);
/* Gets the message at a table position. `done` is not called after an error; ERR_NOT_FOUND if the log would have it. */
int state_fetch_archived(struct state *s, uint64_t table_position, archive_fetched_fn done,
                         void *arg) MUSTCHECK;
/* Finds the next row that may have the key. `done` gets ERR_NOT_FOUND at the end, and ERR_AGAIN when objects_left is
 * used up. It is not called after an error. `search` must stay until then. */
int state_search_archive(struct state *s, struct archive_search *search, archive_loaded_fn done,
                         void *arg) MUSTCHECK;
/* Returns words for the error with which a load, fetch or search is calling back. */
const char *state_load_failure(const struct state *s, int err);

#endif
