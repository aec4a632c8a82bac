/*
 * check.h - finds out whether a broker can start with its settings, without starting one. Main thread, before the loop
 * runs. Errors begin with the key that they are about (conf_locate).
 */
#ifndef BROKER_CHECK_H
#define BROKER_CHECK_H

#include "common/config/conf.h"

/* Refuses RocketMQ's settings for a slave, a controller's broker or a container. Such a broker would lead a second,
 * empty group under its master's name, take the route, and so hide the master's messages. */
int check_replication_mode(const struct conf *conf, struct err *err) MUSTCHECK;
/* Refuses another program's folder (store_folder.h). */
int check_store_folder(const struct conf *conf, struct err *err) MUSTCHECK;
/* For -p: the same, and what else a start checks. It opens no port and does not open the store. */
int check_settings(struct conf *conf, struct err *err) MUSTCHECK;

#endif
