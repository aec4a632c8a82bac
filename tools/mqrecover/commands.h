/*
 * commands.h - the commands of mqrecover. Each one checks its preconditions, prints what will be lost, and changes the
 * store only with `confirmed`. After an interruption the same command can be run again.
 */
#ifndef BROKER_RECOVERY_COMMANDS_H
#define BROKER_RECOVERY_COMMANDS_H

#include "tools/mqrecover/stopped_store.h"

struct command_options {
    const char *input;              /* -i */
    const char *output;             /* -o */
    const char *from;               /* --from; exactly one of the two is given for a restore */
    uint64_t origin;                /* --origin, or 0 */
    uint64_t until_ms, until_entry; /* UINT64_MAX if they are not given */
    const struct dl_members *peers; /* --peers; NULL if it is not given */
    uint32_t wait_ms;               /* --wait */
    bool confirmed;                 /* --yes */
    bool force, delete_first;
    /* These are for restore-topic, whose --since and --since-entry set until_ms and until_entry. */
    const char *topic, *to, *scratch, *key_file, *tls_file;
    bool carries, others_restored, trusts_clocks;
};

int command_restore(struct stopped_store *t, const struct command_options *options,
                    struct err *err) MUSTCHECK;
int command_rejoin(struct stopped_store *t, const struct command_options *options, struct err *err) MUSTCHECK;
int command_force_quorum(struct stopped_store *t, const struct command_options *options,
                         struct err *err) MUSTCHECK;
/* It needs no confirmation, because it loses nothing. */
int command_export_lost(struct stopped_store *t, const struct command_options *options,
                        struct err *err) MUSTCHECK;
/* It does not use the store, so of `t` only `settings`, `self` and `first` are set. */
int command_restore_topic(struct stopped_store *t, const struct command_options *options,
                          struct err *err) MUSTCHECK;

#endif
