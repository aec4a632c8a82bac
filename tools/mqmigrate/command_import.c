/* command_import.c - mqmigrate import: copies a stopped store into an empty group, and commits the migration. */
#include <inttypes.h>

#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/text/size_text.h"
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/import/importer.h"
#include "tools/mqmigrate/import/report.h"
#include "tools/mqmigrate/store/store.h"
#include "tools/mqmigrate/users/user_checks.h"

/* Nameservers may remember the stateVersion of the old master, which is the count of its elections. */
#define VERSION_FLOOR 1000000u

static int copy_and_commit(struct source *source, struct target *target, bool is_resumed, struct err *err)
{
    uint64_t began_ms = clock_mono_ms();
    struct importer *im;
    int rc = importer_open(source, target, &im, err);
    if (rc != 0)
        return rc;
    printf("%s at position %" PRIu64 ". After an interruption, run the same command again.\n",
           is_resumed ? "Resuming" : "Beginning", source->position);
    rc = importer_synchronize(im, err);
    importer_close(im);
    struct target_status status;
    rc = rc != 0 ? rc : target_status(target, &status, err);
    rc = rc != 0 ? rc : target_commit(target, source->position, VERSION_FLOOR, err);
    if (rc == 0)
        escape_printf("Imported %" PRIu64 " messages (%s), those of system topics included, in %s; %" PRIu64
                      " wait for their time or a decision.\n"
                      "The migration is committed, and the group serves %s. Keep RocketMQ away from the "
                      "nameservers and clients.\n",
                      status.messages, size_text(status.bytes).text,
                      report_duration(clock_mono_ms() - began_ms).text, status.pending, status.broker_name);
    return rc;
}

static int import(const struct options *o, struct source *source, struct target *target, struct err *err)
{
    struct target_status status;
    int rc = target_status(target, &status, err);
    if (rc == 0 && status.phase == MIGRATION_NONE)
        rc = users_check_copied(source, o, target, err);
    if (rc != 0)
        return rc;
    if (status.phase != MIGRATION_COMMITTED)
        return copy_and_commit(source, target, status.phase != MIGRATION_NONE, err);
    rc = importer_check_committed(source, target, err);
    if (rc == 0)
        printf("This store has already been imported, with %" PRIu64
               " messages, and the migration is committed.\n",
               status.messages);
    return rc;
}

int command_import(const struct options *o, struct err *err)
{
    struct source *source;
    int rc = store_open(o->store, o->broker_conf, &source, err);
    if (rc != 0)
        return rc;
    struct target *target = NULL;
    rc = users_check_store(o, err);
    rc = rc != 0 ? rc : target_open(o->group, o->group_credentials, &target, err);
    rc = rc != 0 ? rc : import(o, source, target, err);
    target_close(target);
    source->ops->close(source);
    return rc;
}
