/* denial.c - see denial.h. */
#include "client/base/denial.h"

#include "common/protocol/codes.h"

static const struct {
    int32_t code;
    const char *words;
    int err;
} denials[] = {
    /* LedgerMQ; tests/system/security/97_keys.py holds the servers to these words */
    {RC_NO_PERMISSION, "this port takes TLS only", ERR_TLS},
    {RC_NO_PERMISSION, "the request is not signed", ERR_NO_PERMISSION},
    {RC_NO_PERMISSION, "User:", ERR_NO_PERMISSION},
    /* RocketMQ 5, besides that */
    {RC_NO_PERMISSION, "check signature failed", ERR_NO_PERMISSION},
    {RC_NO_PERMISSION, "username cannot be null", ERR_NO_PERMISSION},
    /* RocketMQ 4.9 */
    {RC_SYSTEM_ERROR, "AclException", ERR_NO_PERMISSION},
};

int denial_in(int32_t code, struct str text)
{
    for (size_t i = 0; text.len > 0 && i < sizeof denials / sizeof denials[0]; i++)
        if (denials[i].code == code && memmem(text.p, text.len, denials[i].words, strlen(denials[i].words)))
            return denials[i].err;
    return 0;
}

int denial_of(const struct remoting_cmd *answer)
{
    return answer ? denial_in(answer->code, answer->remark) : 0;
}
