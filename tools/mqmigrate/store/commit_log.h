/* commit_log.h - finds the files of a store's commit log, and reads their records through one buffer. */
#ifndef MQMIGRATE_COMMIT_LOG_H
#define MQMIGRATE_COMMIT_LOG_H

#include "tools/mqmigrate/source/record.h"
#include "tools/mqmigrate/store/broker_conf.h"
#include "tools/mqmigrate/store/segments.h"

struct commit_log {
    struct segments segments;
    uint64_t dledger_from; /* The files from this position on have DLedger's entries. UINT64_MAX: none has. */
    char *buffer;
    size_t capacity, buffered;
    uint64_t buffer_position;
};

/* `log` must be zeroed. Close it after an error too. */
int commit_log_open(struct commit_log *log, const char *root, const struct broker_conf *conf,
                    struct err *err) MUSTCHECK;
void commit_log_close(struct commit_log *log);

/* These take a position inside the files, and lend their result until the next call. */

/* Returns at least `wanted` bytes, or all up to the file's end. */
int commit_log_bytes(struct commit_log *log, uint64_t position, size_t wanted, struct str *out,
                     struct err *err) MUSTCHECK;
/* Reads a message or a filler. Anything else is ERR_DAMAGED. */
int commit_log_record(struct commit_log *log, uint64_t position, struct record *out,
                      struct err *err) MUSTCHECK;
/* Reads a message at its own position, which in a DLedger file lies behind the entry's header. */
int commit_log_message(struct commit_log *log, uint64_t position, struct record *out,
                       struct err *err) MUSTCHECK;

/* Returns ERR_DAMAGED with the name of the file. */
int commit_log_damaged(const struct commit_log *log, uint64_t position, const char *reason, struct err *err);

#endif
