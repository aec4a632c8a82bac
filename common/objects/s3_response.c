/* s3_response.c - what a bucket's answers mean. */
#include "common/objects/s3_response.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/cut.h"
#include "common/objects/xml.h"

#define SKEW_MAX_S (15 * 60)
#define KEY_SIZE   1025u

/* ---- Errors ---- */

static const struct {
    const char *code;
    int error;
    const char *text;
} known_errors[] = {
    {"InvalidRange", ERR_DAMAGED, "the object ends before the range"},
    {"InvalidBucketName", ERR_INVALID, "the store does not allow this name for a bucket"},
    {"InvalidAccessKeyId", ERR_NO_PERMISSION, "the store does not know the access key"},
    {"SignatureDoesNotMatch", ERR_NO_PERMISSION, "the store refuses the secret key"},
    {"InvalidToken", ERR_NO_PERMISSION, "the store refuses the session token"},
    {"InvalidObjectState", ERR_IO, "the object is in a storage class that cannot be read directly"},
    {"ExpiredToken", ERR_TIMEOUT, "the credentials have expired"},
    {"TokenRefreshRequired", ERR_TIMEOUT, "the credentials have expired"},
    {"RequestTimeout", ERR_AGAIN, "the store has waited too long for the request"},
    {"BadDigest", ERR_AGAIN, "the bytes were changed on their way to the store"},
    {"IncompleteBody", ERR_AGAIN, "the request was cut on its way to the store"},
    {"OperationAborted", ERR_AGAIN, "the store is busy with this object"},
    {"SlowDown", ERR_AGAIN, "the store is overloaded"},
    {"ConditionalRequestConflict", ERR_AGAIN, "the store is busy with this object"},
    /* Alibaba's OSS */
    {"SecondLevelDomainForbidden", ERR_INVALID, "the store needs virtual-host addressing"},
    {"InvalidSecurityToken", ERR_NO_PERMISSION, "the store refuses the session token"},
    {"SecurityTokenExpired", ERR_TIMEOUT, "the credentials have expired"},
    {"InvalidDigest", ERR_AGAIN, "the bytes were changed on their way to the store"},
    /* Tencent's COS */
    {"PathStyleDomainForbidden", ERR_INVALID, "the store needs virtual-host addressing"},
    {"UserNetworkTooSlow", ERR_AGAIN, "the store has waited too long for the request"},
    /* Cloudflare's R2 */
    {"ClientDisconnect", ERR_AGAIN, "the request was cut on its way to the store"},
    {"ExpiredRequest", ERR_AGAIN, "the request has reached the store too late"},
};

void s3_response_code(struct str body, char code[S3_CODE_SIZE])
{
    if (!xml_text(body, "Code", code, S3_CODE_SIZE) || !object_part_is_valid(str_of(code)))
        code[0] = 0;
}

static int check_region(const struct http_answer *a, const char *code, const char *ours, struct err *err)
{
    if (a->status != 301 && a->status != 307 && a->status != 400 && strcmp(code, "PermanentRedirect") != 0)
        return 0;
    char in_body[S3_REGION_SIZE];
    xml_text(buf_str(a->body), "Region", in_body, sizeof in_body);
    const char *theirs = a->bucket_region[0] ? a->bucket_region : in_body;
    if (object_part_is_valid(str_of(theirs)) && strcmp(theirs, ours) != 0)
        return err_set(err, ERR_INVALID, "wrong region: the bucket is in %s, not in %s", theirs, ours);
    if (strcmp(code, "PermanentRedirect") == 0 || strcmp(code, "AuthorizationHeaderMalformed") == 0 ||
        strcmp(code, "InvalidRegion") == 0)
        return err_set(err, ERR_INVALID, "wrong region or endpoint: the bucket is not in %s (%s)", ours,
                       code);
    return 0;
}

/* Not every store has a code for it, but every one sends its time. */
static int check_clock(const struct http_answer *a, const char *code, uint64_t wall_ms, struct err *err)
{
    int64_t ahead_s = a->date_s > 0 ? (int64_t)(wall_ms / 1000) - a->date_s : 0;
    if ((a->status == 400 || a->status == 403) && imaxabs(ahead_s) > SKEW_MAX_S)
        return err_set(err, ERR_NO_PERMISSION, "clock skew: this machine's clock is %jd s %s the store's",
                       imaxabs(ahead_s), ahead_s > 0 ? "ahead of" : "behind");
    if (strcmp(code, "RequestTimeTooSkewed") == 0)
        return err_set(err, ERR_NO_PERMISSION,
                       "clock skew: this machine's clock is too far from the store's");
    return 0;
}

int s3_response_error(const struct http_answer *a, const struct s3_address *address, uint64_t wall_ms,
                      struct err *err)
{
    char code[S3_CODE_SIZE];
    s3_response_code(buf_str(a->body), code);
    int status = a->status, rc = check_clock(a, code, wall_ms, err);
    if (rc == 0)
        rc = check_region(a, code, address->region, err);
    if (rc != 0)
        return rc;
    if (status == 404 && strcmp(code, "NoSuchKey") == 0)
        return err_set(err, ERR_NOT_FOUND, "no such object (%s)", code);
    if (strcmp(code, "NoSuchBucket") == 0)
        return err_set(err, ERR_INVALID, "the bucket %s does not exist", address->bucket);
    for (size_t i = 0; i < sizeof known_errors / sizeof *known_errors; i++)
        if (strcmp(code, known_errors[i].code) == 0)
            return err_set(err, known_errors[i].error, "%s (%s)", known_errors[i].text, code);

    const char *space = code[0] ? " " : "";
    if (status == 416 && code[0])
        return err_set(err, ERR_DAMAGED, "the object ends before the range");
    if (status == 401 || status == 403)
        return err_set(err, ERR_NO_PERMISSION, "the store refuses the key, or denies it access (HTTP %d%s%s)",
                       status, space, code);
    if (status >= 300 && status < 400)
        return err_set(err, ERR_INVALID, "the store redirects: check the endpoint and the region (HTTP %d)",
                       status);
    /* A bare 404 or 416 ends here too. It may come from a proxy, and proves nothing about the object. */
    return err_set(err, http_status_is_temporary(status) ? ERR_AGAIN : ERR_IO,
                   "the store answers HTTP %d%s%s", status, space, code);
}

/* ---- Objects ---- */

/* The ETag is not compared, because it is no MD5 in a bucket that encrypts. Content-MD5 or the read-back
 * checks the bytes. */
int s3_response_check_change(const struct http_answer *a, enum object_request kind, struct err *err)
{
    ENSURE(kind == OBJECT_PUT || kind == OBJECT_DELETE);
    char code[S3_CODE_SIZE];
    s3_response_code(buf_str(a->body), code);
    if (code[0]) /* Some stores report a late failure in the body of a success. */
        return err_set(err, ERR_AGAIN, "the store answers HTTP %d with %s", a->status, code);
    bool has_page = a->too_large || str_trim(buf_str(a->body)).len > 0;
    if (!has_page && (kind == OBJECT_PUT ? a->has_etag : a->status == 204 || a->has_request_id))
        return 0;
    const char *flaw = has_page ? "has a page" : kind == OBJECT_PUT ? "has no ETag" : "has no request id";
    return err_set(err, ERR_AGAIN, "the answer (HTTP %d) %s, and may come from a proxy", a->status, flaw);
}

bool s3_response_is_object(const struct http_answer *a)
{
    if (a->content_range[0])
        return a->content == CONTENT_BINARY || a->content == CONTENT_UNNAMED;
    return a->content == CONTENT_BINARY && a->has_etag;
}

int s3_response_check_whole(const struct http_answer *a, uint32_t max_bytes, struct err *err)
{
    if (a->status != 200)
        return err_set(err, ERR_IO, "the store answers HTTP %d for a whole object", a->status);
    if (a->too_large)
        return err_set(err, ERR_TOO_LARGE, "the object has more than %u bytes", max_bytes);
    return a->has_length ? 0 : err_set(err, ERR_AGAIN, "the store's answer has no length, and may be cut");
}

static bool read_size(struct str text, uint64_t *out)
{
    int64_t value;
    if (!str_to_i64(text, &value) || value < 0)
        return false;
    *out = (uint64_t)value;
    return true;
}

bool s3_response_fits_size(const struct http_answer *a, uint64_t size)
{
    const char *slash = strchr(a->content_range, '/');
    uint64_t total;
    if (slash)
        return !read_size(str_of(slash + 1), &total) || total == size; /* It may be "*". */
    if (a->content_length > 0)
        return (uint64_t)a->content_length == size;
    return a->too_large ? a->received_bytes <= size : a->received_bytes == size;
}

static int ends_early(uint64_t end, struct err *err)
{
    return err_set(err, ERR_DAMAGED, "the object ends before byte %" PRIu64, end);
}

int s3_response_check_range(const struct http_answer *a, uint64_t offset, uint32_t len, struct err *err)
{
    uint64_t got = buf_str(a->body).len + a->compared_bytes, end = offset + len;
    /* OSS sends the whole object for a range that ends behind it. rclone sends a range with the status 200. */
    if (a->status == 200 && !a->content_range[0]) {
        if (got == len)
            return 0;
        return a->has_length ? ends_early(end, err)
                             : err_set(err, ERR_AGAIN, "the store's answer has no length, and may be cut");
    }
    struct str text = str_of(a->content_range); /* "bytes 10-19/300" */
    uint64_t first, last, size;
    if (!str_is(str_cut(&text, ' '), "bytes") || !read_size(str_cut(&text, '-'), &first) ||
        !read_size(str_cut(&text, '/'), &last) || first != offset || last < first)
        return err_set(err, ERR_AGAIN, "the store answers with another range than was asked for");
    if (last + 1 < end && read_size(text, &size) && size == last + 1)
        return ends_early(end, err);
    if (last + 1 != end || got != len || a->too_large)
        return err_set(err, ERR_AGAIN, "the store answers with another length than was asked for");
    return 0;
}

/* ---- Listings ---- */

/* Adds the elements "Contents" or "CommonPrefixes". False if one makes no sense. */
static bool read_entries(struct str xml, const char *prefix, bool folders, struct object_listing *page)
{
    const char *element = folders ? "CommonPrefixes" : "Contents", *field = folders ? "Prefix" : "Key";
    for (struct str entry; (entry = xml_next(&xml, element)).p;) {
        char key[KEY_SIZE];
        uint64_t size = 0;
        if (!xml_find(entry, field).p || (!folders && !read_size(xml_find(entry, "Size"), &size)))
            return false;
        if (!xml_text(entry, field, key, sizeof key)) /* no name of ours */
            continue;
        if (!str_starts(str_of(key), prefix))
            return false;
        struct str part = str_of(key + strlen(prefix));
        const char *slash = strchr(part.p, '/');
        if (slash != (folders ? part.p + part.len - 1 : NULL)) /* the store has ignored the delimiter */
            return false;
        part.len -= folders;
        object_listing_add(page, part, folders, size);
    }
    return true;
}

static bool read_token(struct str xml, const char *element, const char *previous,
                       char token[LISTING_TOKEN_SIZE])
{
    struct str truncated = xml_find(xml, "IsTruncated");
    if (!truncated.p)
        return false;
    if (str_is(truncated, "false"))
        return true;
    return xml_text(xml, element, token, LISTING_TOKEN_SIZE) && token[0] && strcmp(token, previous) != 0;
}

int s3_response_listing(struct str xml, const char *prefix, struct object_listing *page, struct err *err)
{
    char token[LISTING_TOKEN_SIZE] = "";
    xml = xml_find(xml, "ListBucketResult");
    /* COS documents only the first version of ListObjects. */
    bool is_marker = xml_find(xml, "NextContinuationToken").len == 0;
    if (read_token(xml, is_marker ? "NextMarker" : "NextContinuationToken", page->token, token) &&
        read_entries(xml, prefix, false, page) && read_entries(xml, prefix, true, page)) {
        memcpy(page->token, token, sizeof token);
        page->token_is_marker = is_marker;
        return 0;
    }
    object_listing_clear(page);
    return err_set(err, ERR_AGAIN, "the store's answer is no valid listing");
}
