/* users.h - the source's access control. Users move by the existing commands and files, which this names. */
#ifndef MQMIGRATE_USERS_H
#define MQMIGRATE_USERS_H

#include "tools/mqmigrate/base/options.h"
#include "tools/mqmigrate/source/source.h"

/* Prints how many users the source has, as far as that can be read from here, and the steps that move them. */
void users_print_steps(struct source *source, const struct options *o);
/* A store without its settings may have had access control. This fails if its files show that, and else warns. */
int users_check_store(const struct options *o, struct err *err) MUSTCHECK;

#endif
