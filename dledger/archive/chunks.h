/*
 * chunks.h - the committed log in the archive, in chunks of whole entries.
 *
 * Several are uploaded at once, and a new leader repeats the last ones. Chunks may overlap, and the newest may follow
 * a gap. Such a gap is where the backup ends; one that a later chunk has confirmed is a loss. It blocks.
 */
#ifndef DLEDGER_ARCHIVE_CHUNKS_H
#define DLEDGER_ARCHIVE_CHUNKS_H

#include "dledger/archive/vault.h"
#include "dledger/store/record.h"

/* Each part has whole records. `prev_term` is the term of the entry before them. ERR_MALFORMED: they are damaged. */
int chunk_put(struct vault *v, const char *group, uint64_t origin, const struct chunk_name *name,
              dl_term_t prev_term, const struct str *parts, uint32_t count, struct err *err) MUSTCHECK;

struct chunk_entry {
    struct record_head head;
    const uint8_t *record;
    dl_term_t prev_term;
    uint64_t shipped_ms; /* when its chunk was cut, which is after its commit */
};
/* Returns 0 to go on. */
typedef int (*chunk_entry_fn)(void *arg, const struct chunk_entry *entry, struct err *err);

/* Checks the contents of a chunk, and passes its entries to `each`, which may be NULL. ERR_DAMAGED. Pure. */
int chunk_decode(struct str contents, const char *group, const struct chunk_name *name, chunk_entry_fn each,
                 void *arg, struct err *err) MUSTCHECK;

/* Returns the position at which a chunk begins, by its size. For an encrypted one that is too low by less than a
 * record's head. */
dl_pos_t chunk_begin(const struct sized_name *chunk);
struct chunk_name chunk_name_of(const struct sized_name *chunk);
/* Fills the empty `chain` with the chunks that a restore reads for the log from this position on. The rows of `all`
 * are sorted, and begin with a struct sized_name. Returns the index of the chunk behind a gap, or the count. Pure. */
uint32_t chunks_chain(const struct rows *all, dl_pos_t from, struct rows *chain);

struct shipped_log {
    struct vault *vault;
    const char *group;
    uint64_t origin;
    uint64_t branch;    /* It is 0 unless the origin has several (branches.h). */
    struct rows chunks; /* of struct chunk_name. Each continues the one before it. */
    struct err gap;     /* Its code is 0 unless chunks are lost behind these. */
};

/* Lists all chunks or all manifests of the log's history, as layout_list does. Whoever restores or verifies chooses
 * from these. */
int shipped_log_list(const struct shipped_log *log, enum folder folder, struct rows *out,
                     struct err *err) MUSTCHECK;
/* Lists the chunks from the one that has this position on. Release `chunks` in any case. */
int shipped_log_open(struct shipped_log *log, dl_pos_t from, struct err *err) MUSTCHECK;
/* Passes the entries first..last to `each`, and checks that they follow each other. It returns any result of `each`
 * other than 0. */
int shipped_log_read(const struct shipped_log *log, dl_index_t first, dl_index_t last, chunk_entry_fn each,
                     void *arg, struct err *err) MUSTCHECK;
/* Reads the head of one entry. */
int shipped_log_head(const struct shipped_log *log, dl_index_t index, struct record_head *out,
                     struct err *err) MUSTCHECK;

#endif
