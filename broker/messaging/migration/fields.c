/* fields.c - see fields.h. */
#include "broker/messaging/migration/fields.h"

#include "common/protocol/codes.h"

bool fields_require_number(const struct request *req, const char *field, uint64_t *number)
{
    int64_t value;
    if (remoting_i64(req->cmd, field, &value) != 0 || value < 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "%s is missing, negative or not a number", field);
        return false;
    }
    *number = (uint64_t)value;
    return true;
}
