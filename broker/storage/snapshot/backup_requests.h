/*
 * backup_requests.h - answers the requests of `mqadmin backup`: BACKUP for a named backup, and BACKUP_EXPORT for one
 * that the client reads. Their fields are in docs/internals/formats/snapshot.md. Loop thread.
 */
#ifndef BROKER_BACKUP_REQUESTS_H
#define BROKER_BACKUP_REQUESTS_H

#include "broker/storage/snapshot/backup.h"

/* The handler of both. req->user is the struct backup. */
void handle_backup(struct request *req);

#endif
