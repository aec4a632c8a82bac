/* command_export.c - `mqmigrate export`, which writes a store on which RocketMQ starts. */
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/export/export.h"

int command_export(const struct options *o, struct err *err)
{
    struct target *target;
    int rc = target_open(o->group, o->group_credentials, &target, err);
    if (rc != 0)
        return rc;
    rc = export_store(target, o->store, o->broker_conf, err);
    target_close(target);
    return rc;
}
