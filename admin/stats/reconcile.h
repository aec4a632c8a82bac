/*
 * reconcile.h - fills the books of an audit (books.h) from a cluster. It reads, as a stream, all that was stored since
 * the first minute of the audit: a message that was born then may have been stored hours later, out of a spool. Blocks;
 * changes nothing.
 */
#ifndef CLIENT_ADMIN_RECONCILE_H
#define CLIENT_ADMIN_RECONCILE_H

#include "admin/site.h"
#include "admin/stats/books.h"

/* Without b->only_topic, the topics are those that reports name. Whatever cannot be read is an error, also a broker
 * group that is down: its messages would seem to be lost. ERR_NO_ROUTE: b->only_topic is unknown to brokers and
 * reports. */
int reconcile_read(struct site site, struct books *b, struct err *err) MUSTCHECK;

#endif
