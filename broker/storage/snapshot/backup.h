/*
 * backup.h - makes the backups of this replica, one at a time. Loop thread.
 *
 *   a named backup   stays in storePathBackup. It is made under a hidden name and renamed when it is complete
 *   an export        is made in the store, in .backup-export, and read by the connection that asked for it. It is
 *                    removed when that client is done, has gone or stays silent
 *
 * Both first wait until this replica has all that was acknowledged (read_index.h). A client gives a name or the
 * number of a file, never a path. What a crash leaves of either kind is removed at the next start.
 */
#ifndef BROKER_BACKUP_H
#define BROKER_BACKUP_H

#include "broker/pipeline/replica/read_index.h"
#include "broker/storage/snapshot/snapshot_make.h"

#define BACKUP_NAME_MAX 127u

/* What has become of a backup. */
struct backup_view {
    bool ready;     /* all is there and checked */
    struct err why; /* code 0: nothing is amiss; ERR_AGAIN: what it waits for; else why it has failed */
    bool failed;
    dl_index_t last; /* entry up to which it goes */
    uint64_t bytes;
};

enum backup_stage {
    BACKUP_IDLE,
    BACKUP_NEW,       /* its directory is to be checked */
    BACKUP_PAUSED,    /* the client is pausing the other groups of the cluster */
    BACKUP_WAITING,   /* for the read index, and for the maker */
    BACKUP_MAKING,    /* the maker works */
    BACKUP_MADE,      /* it is to be renamed, or its manifest to be read */
    BACKUP_EXPORTING, /* the client reads it */
    BACKUP_EXPORTED,  /* the client has it, which is to be recorded */
};

struct backup_opts {
    struct loop *loop;
    const struct settings *settings;
    struct maker *maker;
    struct worker *worker;
    const char *group;
    dl_peer_t self;
    const struct conf *conf; /* the table behind `settings` */
};

struct backup {
    struct backup_opts opts;
    char root[FILES_PATH_MAX], partial_dir[FILES_PATH_MAX];
    uint64_t last_ms; /* made_ms of the last completed one, also from before this start; 0: none */
    struct {
        char name[BACKUP_NAME_MAX + 1]; /* of the newest; "": none since the start */
        char dir[FILES_PATH_MAX];
        struct backup_view view;
    } named;
    struct {
        struct client_handle client; /* of the newest; all zeros: none */
        uint64_t used_ms;            /* when its client last asked, by the loop's clock */
        char dir[FILES_PATH_MAX];
        struct backup_view view;
        struct buf *manifest; /* both while BACKUP_EXPORTING */
        struct snapshot snapshot;
        uint32_t reads; /* pieces that are being read */
        struct reply_to done_reply;
    } export;
    /* the one that is under way */
    enum backup_stage stage;
    bool is_export;
    struct maker_backup order;
    struct read_index read_index;
    uint64_t deadline_ms;
    struct gate *paused; /* It holds requests back until the backup has its last entry. Else NULL. */
    dl_term_t paused_term;
    struct timer timer;
    bool has_leftovers, stopped;
    struct {
        struct job job;
        bool running; /* Meanwhile the stage stays, unless it is BACKUP_IDLE. */
        int rc;
        struct err err;
    } work;
};

/* At start; it reads one small file. */
void backup_init(struct backup *b, const struct backup_opts *opts);
/* Before the worker is freed. Then, when the loop has turned, release it. */
void backup_stop(struct backup *b);
void backup_release(struct backup *b);

/* Both: the backup fails unless this replica is up to date within wait_ms. ERR_BUSY: another one is under way. */
int backup_begin_named(struct backup *b, const struct front *f, struct str name, uint32_t wait_ms,
                       struct err *err) MUSTCHECK;
int backup_begin_export(struct backup *b, const struct front *f, const struct client_handle *client,
                        uint32_t wait_ms, uint64_t bytes_per_s, struct err *err) MUSTCHECK;
/* Begins an export on the leader, and holds the group's requests back until its last entry is fixed. The backup
 * fails if that takes longer than wait_ms, or if the leader changes. ERR_BUSY also if this replica does not lead. */
int backup_begin_paused(struct backup *b, const struct front *f, const struct client_handle *client,
                        uint32_t wait_ms, uint64_t bytes_per_s, struct err *err) MUSTCHECK;
/* In BACKUP_PAUSED: all groups are paused, so the state may be copied. */
void backup_proceed(struct backup *b);
/* In BACKUP_EXPORTING: the client has stored it. It is answered when that is recorded and the export is removed. */
void backup_end_export(struct backup *b, const struct reply_to *reply);

#endif
