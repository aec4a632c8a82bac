/* java_tables.h - the tables in config/ of an exported store. */
#ifndef MQMIGRATE_JAVA_TABLES_H
#define MQMIGRATE_JAVA_TABLES_H

#include "tools/mqmigrate/export/group_reader.h"
#include "tools/mqmigrate/export/store_writer.h"

/* Copies the consumer offsets as they are now. */
int java_tables_write_offsets(struct target *t, struct store_writer *w, struct err *err) MUSTCHECK;
/* Writes these topics, and the group's consumer groups and request modes. It names attributes that lose effect. */
int java_tables_write_definitions(struct target *t, const struct json_doc *topics, struct store_writer *w,
                                  struct err *err) MUSTCHECK;

#endif
