/* fields.h - reads the numbers of a migration's requests. */
#ifndef BROKER_MIGRATION_FIELDS_H
#define BROKER_MIGRATION_FIELDS_H

#include "common/rpc/dispatch.h"

/* Returns false, and refuses the request, unless the field is a number from 0 to INT64_MAX. */
bool fields_require_number(const struct request *req, const char *field, uint64_t *number);

#endif
