/* dev.h - the ports, the folder and the announcement of `mqbroker --dev`. Main thread. */
#ifndef BROKER_DEV_H
#define BROKER_DEV_H

#include "broker/pipeline/context/context.h"
#include "broker/process/dev_options.h"

struct dev;

/* Reserves the ports, makes a temporary folder unless one is named, and puts both into `conf`. Stop signals wait from
 * here until dev_attach, so that none leaves the folder behind. *out is set also after an error. */
int dev_open(const struct dev_options *options, struct conf *conf, struct dev **out,
             struct err *err) MUSTCHECK;

/* These three do nothing for NULL. */

/* Prints how to connect as soon as this broker is ready, once in the process's life. SIGHUP will call `stop`. */
void dev_attach(struct dev *dev, const struct front *f, struct loop *loop, void (*stop)(void *arg),
                void *arg);
/* Call it when that loop has stopped. Stop signals wait again. */
void dev_detach(struct dev *dev);
/* Removes the folder if it is temporary. The broker must have been freed. */
void dev_close(struct dev *dev);

#endif
