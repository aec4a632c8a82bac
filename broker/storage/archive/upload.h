/* upload.h - checks and indexes the messages of an object, uploads it, and reads it back. It blocks. */
#ifndef BROKER_ARCHIVE_UPLOAD_H
#define BROKER_ARCHIVE_UPLOAD_H

#include "dledger/archive/object.h"

/* The draft has its queues and messages. `o` comes from change_object, and is completed. ERR_MALFORMED: the message
 * at *damaged is corrupt, and nothing was uploaded. */
int upload_object(struct vault *v, struct object_draft *draft, struct archive_object *o, dl_pos_t *damaged,
                  struct err *err) MUSTCHECK;
/* The same in place of a lost object. If it comes out as that one was, it takes its name, and *o becomes *lost. */
int upload_again(struct vault *v, struct object_draft *draft, const struct archive_object *lost,
                 struct archive_object *o, dl_pos_t *damaged, struct err *err) MUSTCHECK;

#endif
