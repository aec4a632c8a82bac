/*
 * handle_backup.c - BACKUP and BACKUP_EXPORT, which `mqadmin backup` sends. They are not RocketMQ's requests. The front
 * knows no disks, so broker/snapshot/backup_requests.c answers them.
 */
#include "broker/context/context.h"
#include "broker/remoting/handlers.h"
#include "common/protocol/codes.h"

void handle_backup(struct request *req)
{
    const struct front *f = req->user;
    if (f->backup)
        f->backup(f->backup_arg, req);
    else
        reply_code(&req->reply, RC_NOT_SUPPORTED, "no backups here");
}
