/* format_version.c - checks the version of a stored file. See format_version.h. */
#include "common/files/format_version.h"

#include <inttypes.h>

#include "common/base/cut.h"

int format_version_check(struct str number, uint32_t newest, struct err *err)
{
    int64_t version;
    if (!str_to_i64(number, &version) || version < 1)
        return err_set(err, ERR_MALFORMED, FORMAT_VERSION_KEY " must be a positive whole number");
    if (version > newest)
        return err_set(err, ERR_VERSION,
                       "it has format version %" PRId64 ", and this program reads up to version %" PRIu32
                       "; use the newer LedgerMQ that wrote it",
                       version, newest);
    return 0;
}

int format_version_check_json(const struct json *object, uint32_t newest, struct err *err)
{
    const struct json *member = json_get(object, FORMAT_VERSION_KEY);
    return member ? format_version_check(json_str(member), newest, err) : 0;
}

int format_version_check_text(struct str text, uint32_t newest, struct err *err)
{
    const size_t mark = strlen(FORMAT_VERSION_MARK);
    while (text.len > 0) {
        struct str line = str_cut(&text, '\n');
        if (str_starts(line, FORMAT_VERSION_MARK))
            return format_version_check(str_trim((struct str){line.p + mark, line.len - mark}), newest, err);
    }
    return 0;
}
