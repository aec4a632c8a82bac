/*
 * store.h - the door of the log on disk: appending, cutting, reading; term and vote; what a start finds.
 *
 * One store per replica, owned by the loop thread, which calls everything here and never waits for a disk. After open
 * all disk work is done by three workers:
 *
 *   flush   records. One job takes all that waits: one write and one fdatasync, then the report.
 *   meta    term and vote, so that a vote never stands behind data in a queue
 *   read    what is no longer in memory; files for the next segments
 *
 * With workers that have no thread (common/runtime/worker.h) and another disk (disk.h) the same code runs in the
 * simulator.
 *
 * A position is a byte in the endless log: the first record has position 0, each next one begins where the last
 * ended, whatever files hold them. So positions are the same on all replicas. A record is stored, and sent to
 * followers, as it is:
 *
 *   off size (little-endian)
 *   0   4  magic "LMR1"
 *   4   4  length of the whole record, DL_RECORD_HEAD..DL_RECORD_MAX
 *   8   8  index
 *   16  8  term
 *   24  8  position of this record
 *   32  2  kind (enum dl_kind)          34  2  zero
 *   36  4  checksum of the record before it in the log (0 for the first): the chain
 *   40  4  salt: CRC32C of the group's name
 *   44  4  CRC32C over bytes 0..43 and the body
 *   48  .. body
 *
 * Files are used again, and a truncation leaves records behind it. Position and salt say that a record belongs to this
 * place and this group, the chain that it belongs behind the one before it; nothing else is taken for valid.
 *
 * A failed write or sync ends the process: what the disk holds is not known any more, and trying again could only hide
 * that. A full disk does not end it, see struct dl_space.
 */
#ifndef DLEDGER_STORE_STORE_H
#define DLEDGER_STORE_STORE_H

#include "common/base/buf.h"
#include "common/base/bytes.h"
#include "common/base/err.h"
#include "common/runtime/worker.h"
#include "dledger/core/core.h"
#include "dledger/store/disk.h"

#define DL_RECORD_HEAD 48u
#define DL_RECORD_CRC  44u /* where in the head its checksum stands */
#define DL_RECORD_MAX  (16u * 1024 * 1024)

struct dl_store;
struct dl_scrub;

/* One record: what its head says, and where its bytes are. Each function says to whom the reference on `buf`
 * belongs. */
struct dl_entry {
    dl_index_t index;
    dl_term_t term;
    dl_pos_t pos; /* of the record; its body is at pos + DL_RECORD_HEAD */
    uint32_t kind;
    uint32_t len;    /* record bytes including the head */
    uint32_t offset; /* record bytes start at buf->data + offset */
    struct buf *buf;
};
static inline const uint8_t *dl_entry_body(const struct dl_entry *e)
{
    return e->buf->data + e->offset + DL_RECORD_HEAD;
}
static inline uint32_t dl_entry_body_len(const struct dl_entry *e)
{
    return e->len - DL_RECORD_HEAD;
}
/* The place behind the entry. */
static inline struct dl_place dl_entry_place(const struct dl_entry *e)
{
    return (struct dl_place){e->index, e->term, e->pos + e->len,
                             get_le32(e->buf->data + e->offset + DL_RECORD_CRC)};
}

/* What the store can make again by itself: a segment's head, its index file, a slot of the hard state. */
enum dl_part { DL_PART_HEAD, DL_PART_INDEX, DL_PART_HARD, DL_PART_COUNT };

struct dl_store_opts {
    struct disk *disk; /* must outlive the store */
    const char *group; /* dLegerGroup; a directory of another group is refused (ERR_FOREIGN) */
    dl_peer_t self;    /* a directory of another replica is refused (ERR_FOREIGN) */
    /* The first list, with self; a directory that still goes by another is refused. */
    struct dl_members members;
    uint64_t seed;            /* for numbers in segment heads that no client may guess: entropy of its own */
    uint64_t segment_bytes;   /* size of a segment's file, 64 KiB..1 GiB; usually 64 MiB */
    uint64_t cache_bytes;     /* newest records kept in memory; more, until they are applied and on disk */
    uint64_t cache_max_bytes; /* The cache grows up to this while pulls are behind. 0: it does not. */
    struct worker *flush, *meta, *read;
    /* Out: the damaged record for which dl_store_open refuses the log (scrub.h). May be NULL. */
    struct dl_scrub *bad_record;

    /* ASYNC_FLUSH: entries of the application's kinds for which this is true are reported when they are in the page
     * cache. The next entry of another kind syncs them, and so does dl_store_sync. NULL: all are synced first. Loop
     * thread. */
    bool (*is_lazy)(uint32_t kind);
    /* Differs after each start of the machine, see unsynced.h. Lent for dl_store_open. */
    const char *boot_id;

    /* All entries up to `index`, which is of this term, are on this disk, or lazy and written. Called once more when
     * lazy ones have been synced; only then they count in dl_store_view.persisted. Loop thread. */
    void (*on_persisted)(void *arg, dl_index_t index, dl_term_t term);
    /* This term and vote are on this disk. Loop thread. */
    void (*on_hard)(void *arg, struct dl_hard hard);
    /* A write or sync failed. Any thread. NULL, as in every real process: fatal(). */
    void (*on_disk_failure)(void *arg, const char *what);
    /* How long the fdatasyncs of one job took, and how many bytes of records they made durable. Loop thread; may be
     * NULL. */
    void (*on_fsync)(void *arg, uint64_t us, uint64_t bytes);
    /* A read has failed in the segment with this position: have it checked (scrub.h). Loop thread; may be NULL. */
    void (*on_suspect)(void *arg, dl_pos_t pos);
    /* This part of this file was damaged and is whole again. Loop thread, also within open; may be NULL. */
    void (*on_remade)(void *arg, enum dl_part part, const char *path);
    void *arg;
};

/* Open the log, or make it. The batch that was being written at a crash was reported to nobody; what there is of it is
 * erased. Damage in what was durable is refused (ERR_DAMAGED, naming file and offset), and so are other formats
 * (ERR_VERSION), a directory that another process uses (ERR_LOCKED) and foreign data (ERR_FOREIGN). Blocks; at start
 * only. */
int dl_store_open(const struct dl_store_opts *opts, struct dl_store **out, struct err *err) MUSTCHECK;
/* Waits for the jobs that run, syncs lazy entries and writes no more records: what was not reported persisted may be
 * there at the next open, or not. Loads and reads under way get their callback with ERR_CLOSED from within this call;
 * no other callback follows. Jobs still in a queue do nothing. The memory goes when the last of them has come back,
 * so free the workers and run the loop's posted work after this. */
void dl_store_close(struct dl_store *s);

/* What was found at the start, for dl_core_new; `commit` and `now_ms` are for the caller to fill in. `runs` is lent
 * until the next call on the store. */
void dl_store_start(const struct dl_store *s, struct dl_core_start *start);

/* The newest list of members in the log; the newest that is known to be committed; and the one that holds at an entry,
 * NULL when that is too long ago. Before the log has any, it is the first list. Lent until the log changes. */
const struct dl_members *dl_store_members(const struct dl_store *s);
const struct dl_members *dl_store_members_committed(const struct dl_store *s);
const struct dl_members *dl_store_members_at(const struct dl_store *s, dl_index_t index);

/* Leader: append one entry. `buf` holds DL_RECORD_HEAD free bytes, where the head is written, and then the body;
 * buf->len counts both. The store takes its own reference. `index` is the last one + 1. *pos is the record's position
 * (may be NULL). */
void dl_store_append(struct dl_store *s, dl_index_t index, dl_term_t term, uint32_t kind, struct buf *buf,
                     dl_pos_t *pos);

/* Begin to sync the lazy entries that were reported, if there are any. The owner calls it at regular times. */
void dl_store_sync(struct dl_store *s);

/* The owner calls this a few milliseconds after the last on_persisted. Each batch records that those before it were
 * synced, which lets recovery tell corruption from a torn write. This call, and dl_store_close, record it for the last
 * batch. That takes a write, for which no commit should wait. */
void dl_store_on_idle(struct dl_store *s);

/* Follower: check the records that came with a push, before the core sees the message: they must be exactly
 * first..last, whole, with right checksums, each behind the one before it. Fills terms[0..last - first].
 * ERR_MALFORMED names what is wrong; ERR_VERSION: an entry of the log itself that this program does not know, see
 * dl_kind_is_known. Does not look at the log; any thread. */
int dl_records_check(const char *group, const uint8_t *data, size_t len, dl_index_t first, dl_index_t last,
                     dl_term_t *terms, uint32_t terms_max, struct err *err) MUSTCHECK;
/* Follower: append those of the checked records that begin with `from`, which follows the log's last entry. The store
 * takes its own reference. ERR_DAMAGED, and nothing is appended, when they do not chain on to the last record: then the
 * logs differ although their terms agree. */
int dl_store_append_records(struct dl_store *s, struct buf *buf, uint32_t offset, uint32_t len,
                            dl_index_t from, struct err *err) MUSTCHECK;

/* While corked, appends and truncations wait; uncorking starts the flush. Put it around what one turn of the loop
 * appends, and all of it is one batch; without it the first record would be one, and the rest another. */
void dl_store_cork(struct dl_store *s, bool corked);

/* Remove all entries from `from` on, none of which is committed. When anything appended later is reported persisted,
 * the removal is durable, too, and no crash brings the old entries back. */
void dl_store_truncate(struct dl_store *s, dl_index_t from);

/* Start making term and vote durable; on_hard follows. Of several calls in a row only the newest may be written and
 * reported. */
void dl_store_save_hard(struct dl_store *s, struct dl_hard hard);

/* Tell the store how far the log is committed and applied; neither ever falls. What is applied may leave memory. What
 * is committed is noted on the disk now and then: a start refuses a log that does not reach there. */
void dl_store_note(struct dl_store *s, dl_index_t commit, dl_index_t applied);

/* An entry from memory: 0 and *e with a reference for the caller; ERR_AGAIN when it is only on disk, ERR_NOT_FOUND when
 * it is not in the log. */
int dl_store_entry(struct dl_store *s, dl_index_t index, struct dl_entry *e) MUSTCHECK;
/* An entry from wherever it is. Blocks: for replay at start, and for tools. The caller has a reference on e->buf. */
int dl_store_entry_blocking(struct dl_store *s, dl_index_t index, struct dl_entry *e,
                            struct err *err) MUSTCHECK;
/* The place behind entry `index`, which may be the one before the log's first. Blocking: at start only.
 * ERR_NOT_FOUND when the log does not reach there. */
int dl_store_place(struct dl_store *s, dl_index_t index, struct dl_place *place, struct err *err) MUSTCHECK;
/* Read whole, checked records from `first` on: about max_bytes of them, at least one. For followers that are behind.
 * `done` is called on the loop thread with the buffer (its reference is handed over; NULL on error) and the last index
 * in it; ERR_AGAIN when the log was cut meanwhile. ERR_BUSY when DL_STORE_LOADS_MAX are under way. */
#define DL_STORE_LOADS_MAX 32
typedef void (*dl_store_load_fn)(void *arg, int err, struct buf *records, dl_index_t first, dl_index_t last);
int dl_store_load(struct dl_store *s, dl_index_t first, uint32_t max_bytes, dl_store_load_fn done,
                  void *arg) MUSTCHECK;

/* Copy `len` bytes at a position, for pulls: from memory or the kernel's page cache, without waiting. ERR_AGAIN when
 * they must come from the disk, ERR_NOT_FOUND when they are not in the log. *from_file becomes true when some come from
 * a file: the page cache has what the disk gave, so whoever reads it has to check it. Else it stays as it is. */
int dl_store_read(struct dl_store *s, dl_pos_t pos, uint32_t len, uint8_t *dst, bool *from_file) MUSTCHECK;
/* The same for several ranges, from the disk if need be. `ranges` is copied, the memory at each `dst` must stay until
 * `done` is called on the loop thread with 0 or ERR_IO. */
struct dl_range {
    dl_pos_t pos;
    uint32_t len;
    uint8_t *dst;
};
int dl_store_read_async(struct dl_store *s, const struct dl_range *ranges, uint32_t count,
                        void (*done)(void *arg, int err), void *arg) MUSTCHECK;
/* Does dl_store_read for each range, with one system call for those that follow each other closely in a file. It stops
 * where that fails, and reads nothing if the reads from files would be long or many. Moves the unread ranges to the
 * front, for dl_store_read_async, and returns their count. */
uint32_t dl_store_read_ranges(struct dl_store *s, struct dl_range *ranges, uint32_t count,
                              bool *from_file) MUSTCHECK;
/* What was read at this position has failed the reader's own check: passed on to on_suspect. */
void dl_store_suspect(struct dl_store *s, dl_pos_t pos);

struct dl_store_view {
    dl_index_t begin, last;      /* entries begin..last are here; last is begin - 1 when there are none */
    dl_index_t committed;        /* surely; it may be more */
    dl_index_t persisted;        /* all up to here are on this disk; falls when the log is cut */
    dl_pos_t begin_pos, end_pos; /* of the first record, behind the last one */
    dl_pos_t noted_begin_pos;    /* see dl_store_note_begin */
    uint64_t segments, cache_bytes;
    uint64_t disk_bytes;             /* of the log's files */
    uint64_t fsyncs, appended_bytes; /* since the start */
};
void dl_store_view(const struct dl_store *s, struct dl_store_view *view);

/* The disk that holds the log. When it is full, appended records wait in memory and are reported persisted once
 * there is room again. It should not come to that: while `room` is false the owner takes no more messages. Votes,
 * offsets and deletions can go on for long, because the segment being written has its room on the disk already, and
 * so has the file for the next one. */
struct dl_space {
    uint64_t used, available; /* bytes on the disk, as df(1) counts, at the last look */
    uint64_t needed;          /* so many must be available before another file is made */
    bool room;                /* the log can grow, and a file is left for what must go on */
    /* What one dl_store_look has found, in this order. `used` above also changes between looks. */
    struct dl_look {
        dl_pos_t begin_pos; /* The files of all segments before this position were gone. */
        uint64_t used;
        bool oldest_is_linked; /* A backup or snapshot has a hard link to the oldest segment. */
    } look;
};
void dl_store_space(struct dl_store *s, struct dl_space *space); /* from memory */
/* Have the read worker look at the disk, let go on what waits for room, and shrink a cache that readers no longer need.
 * To be called every second or so. */
void dl_store_look(struct dl_store *s);

/* Retention: forget whole segments whose entries are all before `index`. Their files are used again or removed. */
void dl_store_trim(struct dl_store *s, dl_index_t index);
/* The owner's checkpoint has reached this entry. While it keeps every segment from being trimmed, it has a better right
 * to the last room on the disk than the log's reserve has. */
void dl_store_note_checkpoint(struct dl_store *s, dl_index_t index);
/* Save with the hard state where the log begins now. dl_store_trim does so before a file goes. So a log that begins
 * behind its note at a start has lost segments, unless an older program, which notes 0, has trimmed it. */
void dl_store_note_begin(struct dl_store *s);
/* The first entry of the segment that holds this position: what is to be kept from a position on is kept when nothing
 * from that entry on is forgotten. Behind the log: its last entry + 1. */
dl_index_t dl_store_first_at(const struct dl_store *s, dl_pos_t pos);
/* Where the segment begins that holds this entry: who needs it needs the log from there on. Behind the log: its end. */
dl_pos_t dl_store_segment_of(const struct dl_store *s, dl_index_t index);

/* Snapshots: the files that hold the log up to a place, which is on disk. Paths are relative to the disk's root. A
 * complete file does not change any more, so a snapshot can be another name for it: the store sees that when it forgets
 * the segment, and does not write to it again. Of the last file the first `bytes` stay as they are; the next entry
 * follows there. A file may be gone by the time it is linked, when the log has forgotten its beginning. */
struct dl_segment_file {
    char path[48];
    char index_path[48]; /* may be missing; to be copied, because it may be written again */
    uint64_t bytes;      /* up to the end of the records, or the place */
    dl_pos_t begin;      /* of its first record */
    bool complete;
};
/* Malloced. NULL when the log does not hold the entry before the place. */
struct dl_segment_file *dl_store_segments(const struct dl_store *s, const struct dl_place *place,
                                          uint32_t *count);
/* Where the entry `index` stands in a segment's file. ERR_NOT_FOUND: it holds neither that entry nor the next one. */
int dl_segment_place(struct disk *disk, const char *path, const char *group, dl_index_t index,
                     struct dl_place *place, struct err *err) MUSTCHECK;
/* Held while a store is open (disk_ops.lock). Whoever changes the directory of a closed one takes it, too. */
#define DL_STORE_LOCK "lock"
/* The store is closed, and another log, which is committed up to `place`, has taken the place of the directory `log`.
 * `members` hold there (dl_store_members_at); NULL, or index 0: the first list. Term and vote stay. Blocks. */
int dl_store_replaced(const struct dl_store_opts *opts, const struct dl_place *place,
                      const struct dl_members *members, struct err *err) MUSTCHECK;

/* The members that a closed store knows. False, and nothing is changed: its hard state cannot be read. Blocks. */
bool dl_store_read_members(const struct dl_store_opts *opts, struct dl_members *members);
/* Give up the log of a closed store, after dl_store_open has said ERR_DAMAGED. The next open finds it empty and the
 * replica blank (dledger/core/join.c); term and vote stay unless they are what is damaged. The files go to
 * DL_STORE_ASIDE, in the place of those from the last time, if the disk has room for two logs.
 *
 * To the group this is a lost disk, so the caller must know that a majority works without this replica. After a crash
 * in between, open says ERR_DAMAGED again, or finds a blank replica with a part of its log. Blocks. ERR_FOREIGN,
 * ERR_VERSION, ERR_LOCKED: nothing was touched. ERR_IO, ERR_NO_SPACE. */
#define DL_STORE_ASIDE "log.damaged"
int dl_store_set_aside(const struct dl_store_opts *opts, struct err *err) MUSTCHECK;

#endif
