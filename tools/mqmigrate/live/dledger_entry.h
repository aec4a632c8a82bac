/* dledger_entry.h - decodes a DLedger leader's response to the request for one entry. No I/O; any thread. */
#ifndef MQMIGRATE_DLEDGER_ENTRY_H
#define MQMIGRATE_DLEDGER_ENTRY_H

#include "tools/mqmigrate/source/record.h"

enum dledger_entry_state { DLEDGER_ENTRY_UNWRITTEN, DLEDGER_ENTRY_EXPIRED, DLEDGER_ENTRY_FOUND };

struct dledger_entry {
    enum dledger_entry_state state;
    uint64_t position, end;
    struct buf *body;            /* The caller owns it. It is NULL unless the entry has a message. */
    struct source_record record; /* It points into the body. */
};

/* `json` may be any bytes. ERR_NOT_LEADER, ERR_MALFORMED, ERR_IO, and the errors of record_check. */
int dledger_entry_parse(struct str json, uint64_t index, struct dledger_entry *out,
                        struct err *err) MUSTCHECK;

#endif
