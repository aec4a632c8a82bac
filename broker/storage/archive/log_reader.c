/* log_reader.c - the archive's reader, with a context that has no object store; see log_reader.h. */
#include "broker/storage/archive/log_reader.h"

#include "broker/storage/archive/reader.h"
#include "common/base/mem.h"

struct log_reader {
    struct archive_context context;
    struct archive_reader *reader;
};

struct log_reader *log_reader_new(const struct front *f)
{
    if (settings_archives(f->settings))
        return NULL;
    struct log_reader *r = mem_new(1, sizeof *r);
    r->context = (struct archive_context){.f = f, .settings = &f->settings->archive};
    r->reader = archive_reader_new(&r->context);
    return r;
}

void log_reader_stop(struct log_reader *r)
{
    r->context.is_stopped = true;
    archive_reader_stop(r->reader);
}

void log_reader_free(struct log_reader *r)
{
    ENSURE(r->context.is_stopped);
    archive_reader_free(r->reader);
    free(r);
}
