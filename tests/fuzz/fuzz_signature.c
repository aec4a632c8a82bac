/*
 * fuzz_signature.c - any request is refused as it comes; signed by us it passes, with our key and no other.
 */
#include "common/auth/signature.h"

static struct remoting_cmd cmd;

static int verify(const struct signature_key *key, const struct buf *frame)
{
    struct err err = {0};
    ENSURE(remoting_decode(frame->data, frame->len, &cmd, NULL) == 0);
    int rc = signature_verify(key, &cmd, &err);
    ENSURE(rc == 0 || (err.code == rc && err.text[0] != 0));
    return rc;
}

static bool is_ascii(const uint8_t *data, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (data[i] >= 0x80 || data[i] == '\\')
            return false;
    return true;
}

static void sign_and_verify(const struct buf *frame, bool arrives_unchanged)
{
    struct signer signer = {.access_key = STR("fuzzer"), .token = frame->len % 2 ? STR("token") : STR("")};
    struct signature_key other;
    signature_key_init(&signer.key, (struct str){(const char *)frame->data, frame->len});
    signature_key_init(&other, STR("other"));
    int before = verify(&signer.key, frame);
    ENSURE(before != 0);
    struct buf *signed_frame;
    if (signature_encode_again(&signer, frame, &signed_frame) != 0)
        return;
    int after = verify(&signer.key, signed_frame);
    ENSURE(after == 0 || before == ERR_MALFORMED || !arrives_unchanged);
    ENSURE(str_eq(signature_access_key(&cmd), signer.access_key));
    ENSURE(verify(&other, signed_frame) != 0);
    buf_unref(signed_frame);
}

/* The first byte chooses the header's form and the body's length. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || data[0] >> 1 > size - 1)
        return 0;
    uint32_t form = data[0] & 1u, header_len = (uint32_t)(size - 1 - (data[0] >> 1));
    struct buf *frame = buf_new(8 + size - 1);
    frame->len = (uint32_t)(8 + size - 1);
    put_be32(frame->data, frame->len - 4);
    put_be32(frame->data + 4, form << 24 | header_len);
    memcpy(frame->data + 8, data + 1, size - 1);
    if (remoting_decode(frame->data, frame->len, &cmd, NULL) == 0)
        sign_and_verify(frame, form == REMOTING_BINARY || is_ascii(data + 1, header_len));
    buf_unref(frame);
    return 0;
}
