/* upload.c - see upload.h. */
#include "broker/storage/archive/upload.h"

#include "broker/storage/retention/index/object_index.h"

/* With `like`, it uploads only an object that has this descriptor, and else returns ERR_AGAIN. */
static int put_draft(struct vault *v, const struct object_draft *draft, struct archive_object *o,
                     const struct archive_object *like, struct err *err)
{
    struct block_key key;
    struct object_name name = layout_data_name(vault_layout(v), o);
    int rc = vault_writing_key(v, &key, err);
    struct buf *object = rc == 0 ? object_write(draft, &key, name.text, o) : NULL;
    block_key_wipe(&key);
    if (rc == 0 && like && memcmp(o, like, sizeof *o) != 0)
        rc = ERR_AGAIN;
    rc = rc != 0 ? rc : layout_put(vault_layout(v), name.text, buf_str(object), READ_RANGES, err);
    buf_unref(object);
    return rc;
}

int upload_object(struct vault *v, struct object_draft *draft, struct archive_object *o, dl_pos_t *damaged,
                  struct err *err)
{
    int rc = object_index(draft, o, damaged, err);
    return rc != 0 ? rc : put_draft(v, draft, o, NULL, err);
}

int upload_again(struct vault *v, struct object_draft *draft, const struct archive_object *lost,
                 struct archive_object *o, dl_pos_t *damaged, struct err *err)
{
    struct archive_object same = *lost;
    int rc = object_index(draft, o, damaged, err);
    if (rc != 0)
        return rc;
    /* An ancestor's folder is never written to. A store that refuses the old name may take a new one. */
    if (lost->origin == o->origin && put_draft(v, draft, &same, lost, err) == 0) {
        *o = same;
        return 0;
    }
    rc = put_draft(v, draft, o, NULL, err);
    o->oldest_ms = lost->oldest_ms;
    o->newest_ms = lost->newest_ms;
    return rc;
}
