/* credential.c - parses "MQv2-HMAC-SHA1 Credential=user/region/service, SignedHeaders=..., Signature=hex". */
#include "broker/protocols/grpc/core/credential.h"

#include "common/auth/signature.h"
#include "common/base/cut.h"

void credential_read(struct str authorization, struct str date, struct credential *out)
{
    out->user[0] = out->date[0] = out->signature[0] = '\0';
    if (!str_is(str_cut(&authorization, ' '), "MQv2-HMAC-SHA1"))
        return;
    (void)str_copy(date, out->date, sizeof out->date);
    while (authorization.len > 0) {
        struct str value = str_trim(str_cut(&authorization, ','));
        struct str name = str_cut(&value, '=');
        if (str_is(name, "Credential"))
            (void)str_copy(str_cut(&value, '/'), out->user, sizeof out->user);
        else if (str_is(name, "Signature"))
            (void)str_copy(value, out->signature, sizeof out->signature);
    }
}

void credential_put(const struct credential *credential, struct remoting_out *request)
{
    remoting_put_str(request, "AccessKey", str_of(credential->user));
    remoting_put_str(request, "Signature", str_of(credential->signature));
    remoting_put_str(request, SIGNATURE_DATE_FIELD, str_of(credential->date));
}
