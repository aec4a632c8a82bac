/*
 * internal.h - the inside of struct dl_store, for the files of this room only.
 *
 * Calls go down, never up; a file calls only those to its right:
 *
 *   logstore.c -> recovery.c -> index.c, cut.c -> base.c -> cache.c, files.c, segment.c, ...
 *              -> flusher.c  -> hard.c, index.c, spare.c, cut.c -> base.c
 *   read.c, scrub.c -> load.c -> index.c, spare.c -> base.c
 *   space.c -> flusher.c, spare.c
 *
 * struct dl_store has one part for each owner. A part is touched by its owner only:
 *
 *   log, lists, hard, flush, ahead, ...    the loop thread
 *   shared                                 any thread that holds shared.mutex; never held across a disk call
 *   writer                                 the flush worker
 *   files                                  any thread; it has a mutex of its own (files.h)
 *
 * The struct of a job belongs to the loop thread, and from store_submit until its `done` to the worker. Each job
 * begins with store_enter and ends with store_leave, so that close can wait for those that run; one that starts
 * after close does nothing. The memory of the store goes when close was called and the last job has come back
 * (`refs`).
 */
#ifndef DLEDGER_STORE_INTERNAL_H
#define DLEDGER_STORE_INTERNAL_H

#include <pthread.h>

#include "common/base/rng.h"
#include "dledger/store/blocks.h"
#include "dledger/store/cache.h"
#include "dledger/store/files.h"
#include "dledger/store/meta.h"
#include "dledger/store/segment.h"
#include "dledger/store/store.h"
#include "dledger/store/unsynced.h"

#define STORE_SPARES_MAX  3u /* files ready for segments to come */
#define STORE_LEAVE_FREE  1u /* segments' worth of disk left to others: the state's checkpoint */
#define STORE_FLUSH_MAX   (2u * 1024 * 1024) /* bytes gathered for one fdatasync */
#define STORE_ITEM_MAX    (1u * 1024 * 1024) /* records of one push are written in pieces of about this size */
#define STORE_BATCH_MAX   (STORE_FLUSH_MAX + DL_RECORD_MAX) /* the last item may be a single big record */
#define STORE_LAZY_BYTES  (32u * 1024 * 1024) /* with so much unsynced, a batch is synced though it is lazy */
#define STORE_AHEAD_BYTES (256u * 1024)       /* zeros written along with records that need new blocks */
#define STORE_BULK_BYTES  (64u * 1024)       /* while a sync covers so much, no zeros are written (spare.c) */
#define STORE_BULK_SYNCS  64u                /* ... on the average of about so many */
#define STORE_FILL_BYTES  (256u * 1024)      /* Zeros in one write; commits queue behind it. */
#define STORE_FIRST_BYTES (8u * 1024 * 1024) /* size of a log's first segment */
#define STORE_SPARSE_GAP  (64u * 1024)       /* bytes between the marks of a sparse index */
#define STORE_HINT_BYTES  (8u * 1024 * 1024) /* committed bytes until the known commit point is saved again */
#define STORE_FLUSH_JOBS  2u                 /* one runs while the other's report travels */

/* Every STORE_SPARSE_GAP bytes a record's place, relative to the segment's first. */
struct sparse {
    uint32_t index, pos;
};

/* A place where a record begins. */
struct place {
    dl_index_t index; /* 0: unknown */
    dl_pos_t pos;
};

struct segment {
    struct segment_head head;
    dl_pos_t end;        /* behind the last record */
    dl_index_t last;     /* head.first_index - 1 when empty */
    uint32_t last_crc;   /* of the last record, head.prev_crc when empty */
    uint32_t refs;       /* loop: the list's own, and jobs that read it */
    bool index_written;  /* when another segment follows and all of this one is durable */
    uint32_t index_jobs; /* loop: those that are writing its index file */
    struct file file;    /* files.c */

    struct sparse *sparse; /* mutex */
    uint32_t sparse_count, sparse_cap;
    bool sparse_complete; /* else: look into the index file first */

    bool created; /* flush: the file exists */
    struct segment *next_retired;
};

/* What waits for the flush worker, in order: records that follow each other in one segment, or a cut. */
struct item {
    struct segment *seg;
    struct buf *buf; /* one reference; NULL: a cut */
    uint32_t offset, len;
    dl_pos_t pos;
    dl_index_t last;
    dl_term_t term;
    uint32_t last_crc;
    bool lazy; /* all its records are, see dl_store_opts.is_lazy */
    struct cut *cut;
};

/* The end of the log is removed from a place in `item.seg` on. */
struct cut {
    struct meta_cut intent;
    struct segment **dead; /* the segments behind that one, ascending; owned */
    uint32_t dead_count;
};

struct queue {
    struct item *items;
    uint32_t count, cap;
};

/* A file that holds room for a whole segment and belongs to none yet. */
struct spare {
    uint32_t id;   /* in its name */
    int fd;        /* direct */
    uint64_t size; /* how far its blocks have been written; a multiple of DISK_BLOCK */
};

/* What the hard state on disk is to say. */
struct hard_wish {
    struct dl_hard hard;
    dl_index_t commit;
    dl_pos_t commit_end;
    dl_pos_t begin;            /* see dl_store_note_begin */
    struct dl_members members; /* as they are at `commit` */
    uint64_t number; /* grows with each change of `hard`, so that a report can be told from the one before */
};

struct flush_job {
    struct job job;
    struct dl_store *s;
    bool busy;
    struct queue taken;
    int rc;
    dl_index_t index; /* written up to here; 0 = nothing new */
    dl_term_t term;
    bool synced; /* all that this job and earlier ones wrote */
    uint64_t us, bytes, fsyncs;
};

/* What the loop thread knows of the log. The flush worker makes it so on the disk, in the same order. */
struct log {
    struct segment **segs; /* ascending, at least one */
    uint32_t seg_count, seg_cap;
    struct dl_term_run *runs; /* ascending: from which entry on the log has which term */
    uint32_t run_count, run_cap;
    dl_term_t begin_prev_term; /* of the entry before the first */
    struct cache cache;        /* the newest records */
    dl_index_t reported;       /* by on_persisted; ahead of `persisted` by lazy entries that are not synced */
    dl_index_t persisted, commit, applied;
    uint64_t cut_count; /* truncations so far. A read under way compares: what it read may have been cut */
    uint64_t fsyncs, appended_bytes;
};

/* member_lists.c */
struct member_lists {
    struct dl_members *all; /* by ascending index; at least one, and the first is committed */
    uint32_t count;
    dl_index_t saved; /* index of the one in the file `hard` */
};

/* hard.c: saving term, vote and the known commit point. */
struct hard {
    struct job save, mirror;
    bool saving, mirroring;
    struct hard_wish written; /* by the save job */
    uint64_t reported;        /* number of the wish that on_hard was last called for */
    /* The known commit point: the newest entry that is committed and on this disk. pos: behind it. */
    struct place hint;
    dl_pos_t hint_saved_end; /* hint.pos when it was last saved */
    dl_pos_t begin_saved;    /* the files of segments before it may go; 0 until the first save */
};

/* flusher.c, as seen by the loop. */
struct flush {
    struct flush_job jobs[STORE_FLUSH_JOBS];
    bool corked; /* appends gather, nothing is submitted */
};

/* spare.c, as seen by the loop. */
struct ahead {
    struct job fill, retire;
    bool filling;
    struct spare file;        /* the fill job's: being made; fd -1: none */
    int fill_rc;              /* what the fill job found */
    bool no_file;             /* it found no room, or failed: not again until space.c says so */
    struct segment *retired;  /* trimmed, ascending, waiting for readers to let go */
    struct segment *retiring; /* the one the retire job removes */
};

/* space.c, as seen by the loop. */
struct look {
    struct job job;
    bool busy;
    bool told; /* an error has said that we wait for room */
    /* `found` belongs to the worker while the job runs; `known` is the last look's result. */
    struct dl_look found, known;
    /* The log's oldest segment; empty if that one is still being written. */
    char sealed_path[SEGMENT_PATH_MAX];
};

/* readahead.c: the demand for one chunk of the log. */
#define LOG_CHUNKS 512u /* So many are remembered. */
struct log_chunk {
    uint64_t number;
    uint64_t read_blocks; /* one bit for each */
    uint32_t used_at;     /* reads.seconds */
    bool is_expected, is_requested;
};

/* load.c: reads that may wait for the disk. */
struct reads {
    struct load *first; /* all under way */
    uint32_t count;
    struct place next; /* where the last load stopped: the next one often begins there */
    struct {           /* read-ahead of dl_store_entry_blocking: the next record is at `at` in buf */
        struct buf *buf;
        uint32_t at;
        struct place next;
    } replay;
    struct log_chunk chunks[LOG_CHUNKS];
    uint32_t readahead_jobs;
    uint32_t seconds; /* It counts the calls of dl_store_look. */
};

struct shared {
    pthread_mutex_t mutex;
    pthread_cond_t left; /* `running` has changed */
    uint32_t running;    /* jobs between store_enter and store_leave */
    bool failed, closing;
    struct queue queue;     /* what waits for the flush worker */
    bool flush_waiting;     /* a flush job is submitted and has not begun */
    bool sync_wanted;       /* the next flush job syncs, whatever it writes */
    bool mark_wanted;       /* The next flush job refreshes the flush mark if it has nothing else to write. */
    bool disk_full;         /* the head of the queue waits for room */
    bool awaits_checkpoint; /* No segment can be trimmed before the owner has written one. */
    struct hard_wish hard_wanted;
    struct spare spares[STORE_SPARES_MAX];
    uint32_t spare_count, spare_next_id;
    struct disk_space space;         /* as last seen */
    _Atomic uint64_t bytes_per_sync; /* a moving average; the flusher writes it, without the mutex */
};

struct writer {
    struct segment *seg;      /* the one being written */
    struct blocks blocks;     /* has its file open: direct, unless the store is lazy */
    struct segment_mark mark; /* behind the newest record: from its start to its end nothing is synced yet */
    bool mark_is_stale;       /* The mark in the file was written before the last sync. */
    uint64_t written; /* how far the blocks of that file have been written: by us, or by an earlier use */
};

struct dl_store {
    /* Set by open, then constant: any thread. */
    struct dl_store_opts opts;
    char group[META_GROUP_MAX + 1];
    uint32_t salt;
    struct disk *disk;
    int lock_fd;
    bool lazy;                           /* opts.is_lazy is in force, and the file `unsynced` says so */
    void (*release)(struct dl_store *s); /* logstore.c: frees the store when `refs` is 0 */

    struct rng rng; /* loop: secrets of segments */
    uint32_t refs;  /* loop: jobs submitted, plus one until close */
    bool closed;    /* loop */
    struct log log;
    struct member_lists lists;
    struct hard hard;
    struct flush flush;
    struct ahead ahead;
    struct reads reads;
    struct look look;

    struct shared shared;
    struct writer writer;
    struct meta meta; /* slots: the meta worker; intent of a cut: the flush worker (meta.h) */
    struct files files;
};

/* The store of a job that is part of struct dl_store. */
#define STORE_OF(job, member) ((struct dl_store *)(void *)((char *)(job) - offsetof(struct dl_store, member)))

/* base.c */
bool store_enter(struct dl_store *s); /* false: closed or failed, do nothing */
void store_leave(struct dl_store *s);
/* Submit a job and count it; 0 or ERR_BUSY (not counted). Its done ends with store_unref. */
int store_submit(struct dl_store *s, struct worker *w, struct job *job) MUSTCHECK;
void store_unref(struct dl_store *s);
/* Drops the oldest entries that are applied and on disk from the cache, until it has its size. */
void store_evict(struct dl_store *s);
void store_tell_remade(struct dl_store *s, enum dl_part part, dl_pos_t segment); /* loop */
/* What a worker saw of the disk's space. */
void store_note_space(struct dl_store *s, const struct disk_space *space);
/* Size of a segment's file. A log begins with a small segment, because there was no time to fill its file with zeros
 * beforehand (spare.c); the file of the next one is ready by then. */
static inline uint64_t store_segment_bytes(const struct dl_store *s, const struct segment *seg)
{
    bool small = seg->head.first_index == 1 && s->opts.segment_bytes > STORE_FIRST_BYTES;
    return small ? STORE_FIRST_BYTES : s->opts.segment_bytes;
}
/* Whether zero-filling would cost more bandwidth than it saves in syncs. Without a journal, it saves far less. */
static inline bool store_skips_zeros(const struct dl_store *s)
{
    return s->shared.bytes_per_sync >= (s->disk->no_journal ? STORE_BULK_BYTES / 8 : STORE_BULK_BYTES);
}
/* Free bytes without which no segment gets a new file. */
static inline uint64_t store_file_needs(const struct dl_store *s)
{
    return (1 + STORE_LEAVE_FREE) * s->opts.segment_bytes;
}
/* Report lost durability. `rc` is -errno. In a real process it does not return. */
void store_fail(struct dl_store *s, const char *path, const char *what, int64_t rc);
static inline dl_index_t store_last(const struct dl_store *s)
{
    return s->log.segs[s->log.seg_count - 1]->last;
}
static inline dl_pos_t store_end(const struct dl_store *s)
{
    return s->log.segs[s->log.seg_count - 1]->end;
}
static inline dl_index_t store_begin(const struct dl_store *s)
{
    return s->log.segs[0]->head.first_index;
}
dl_term_t store_term_at(const struct dl_store *s, dl_index_t index); /* 0 when unknown */
void store_runs_add(struct dl_store *s, dl_index_t index, dl_term_t term);
/* Place in log.segs of the segment that holds `index`, which must be in the log. */
uint32_t store_segment_number(const struct dl_store *s, dl_index_t index);
struct segment *store_segment_of(const struct dl_store *s, dl_index_t index); /* NULL when outside */
struct segment *store_segment_at(const struct dl_store *s, dl_pos_t pos);
void store_segments_push(struct dl_store *s, struct segment *seg);
struct segment *store_segment_new(const struct segment_head *head);
void store_segment_unref(struct dl_store *s, struct segment *seg);
/* Note the record's place when the last noted one is far behind. */
void store_sparse_add(struct dl_store *s, struct segment *seg, dl_index_t index, dl_pos_t pos);

/* flusher.c */
void flush_start(struct dl_store *s); /* loop: submit a flush job when something waits and one is idle */
void flush_push(struct dl_store *s, const struct item *item); /* loop; takes over references */
void flush_init(struct dl_store *s);
void flush_close(struct dl_store *s);   /* when no job runs any more; blocks */
void flush_release(struct dl_store *s); /* when the last job has come back */

/* cut.c: blocking, also used by recovery; 0 or -errno */
/* Carry out a cut whose intent is on disk: remove the segments that begin at `dead` (ascending), erase the
 * rest of `fd` (of the segment with this head) behind the cut, sync, forget the intent. */
int cut_finish(struct dl_store *s, int fd, const struct segment_head *head, const struct meta_cut *cut,
               const dl_pos_t *dead, uint32_t dead_count);
/* Put the mark at mark->end, and zeros behind it up to the position `end`. Not synced. */
int cut_erase(struct dl_store *s, int fd, const struct segment_head *head, const struct segment_mark *mark,
              dl_pos_t end);

/* spare.c */
void spare_init(struct dl_store *s);
void spare_release(struct dl_store *s);                     /* at close: the descriptors */
void spare_adopt(struct dl_store *s, uint32_t id);          /* at open, blocking: a file found */
void spare_start(struct dl_store *s);                       /* loop: make a file when none is ready */
void spare_retire(struct dl_store *s, struct segment *seg); /* loop: a trimmed segment */
/* Removes spare files while the disk lacks half of the room that is left to the checkpoint. Any worker. */
void spare_yield(struct dl_store *s);
void spare_retire_next(struct dl_store *s); /* loop: when a reader let go of one */
/* Flush worker: a file with room for `bytes`, at most a segment's; the caller's until it is named or given back. 0 or
 * -errno. */
int spare_take(struct dl_store *s, uint64_t bytes, struct spare *spare) MUSTCHECK;
void spare_give_back(struct dl_store *s, const struct spare *spare);

/* member_lists.c */
void member_lists_start(struct dl_store *s); /* when the file `hard` has been read */
void member_lists_add(struct dl_store *s, const struct record_head *head, const uint8_t *record);
void member_lists_cut(struct dl_store *s, dl_index_t from);
dl_index_t member_lists_first_unsaved(const struct dl_store *s); /* UINT64_MAX: none */
void member_lists_trim(struct dl_store *s, dl_index_t begin);

/* space.c */
void space_init(struct dl_store *s);

/* hard.c */
void hard_init(struct dl_store *s);
void hard_hint(struct dl_store *s); /* loop: save the known commit point when it has moved far */

/* index.c */
struct index_head {
    dl_pos_t first_pos, end;
    dl_index_t first_index, last;
    uint32_t last_crc;
};
/* Read the fixed part and the term runs. ERR_NOT_FOUND when there is no good index file. `runs` is
 * malloced. */
int index_read(struct dl_store *s, dl_pos_t first_pos, struct index_head *head, struct dl_term_run **runs,
               uint32_t *run_count) MUSTCHECK;
int index_read_sparse(struct dl_store *s, dl_pos_t first_pos, struct sparse **sparse,
                      uint32_t *count) MUSTCHECK;
void index_start(struct dl_store *s); /* loop: write index files of segments that are complete and durable */
/* Blocking (recovery): write it now; failure only costs a scan at the next start. */
void index_write(struct dl_store *s, const struct index_head *head, const struct dl_term_run *runs,
                 uint32_t run_count, const struct sparse *sparse, uint32_t sparse_count);
/* Blocking: is the file whole on the medium? ERR_DAMAGED; ERR_NOT_FOUND: missing or empty, as after a crash. */
int index_check(struct dl_store *s, dl_pos_t first_pos) MUSTCHECK;
/* Blocking: write it from the segment's records. Whether it is whole then. */
bool index_remake(struct dl_store *s, const struct segment_head *head, dl_pos_t end);

/* load.c */
void load_cancel_all(struct dl_store *s); /* at close: every callback with ERR_CLOSED */

/* recovery.c */
int recovery_run(struct dl_store *s, struct err *err) MUSTCHECK;

#endif
