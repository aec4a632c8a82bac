/*
 * fuzz_plain_acl.c - any bytes as a file of ACL 1.0, and as a pattern of addresses. An error names the file, and only a
 * pattern with a star or a range has an address that it does not spell out.
 */
#include "broker/pipeline/access/plain_acl.h"
#include "broker/pipeline/access/white_list.h"
#include "common/base/log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_pattern(struct str text, const union addr *peer)
{
    struct white_list list = {0};
    if (white_list_add(&list, text, NULL) == 0 && white_list_has(&list, peer))
        ENSURE(memchr(text.p, '*', text.len) || memchr(text.p, '-', text.len) ||
               memmem(text.p, text.len, "77", 2) || memchr(text.p, ':', text.len));
    white_list_release(&list);
}

static void as_file(struct str text, const union addr *peer)
{
    struct plain_acl *acl = plain_acl_new();
    struct err err;
    if (plain_acl_add(acl, "f.yml", text, &err) != 0) {
        ENSURE(str_starts(str_of(err.text), "f.yml:"));
    } else {
        const struct account *a = plain_acl_find(acl, STR("producer"));
        ENSURE(!a || (a->enabled && strlen(a->secret) > 6));
        for (uint32_t i = 0; a && i < a->rule_count; i++)
            ENSURE(a->rules[i].actions != 0 &&
                   a->rules[i].resource.name_len == strlen(a->rules[i].resource.name));
        (void)plain_acl_vouch(acl, STR("producer"), peer);
    }
    plain_acl_free(acl);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str text = {(const char *)data, size};
    union addr peer;
    log_set_level(LOG_LEVEL_ERROR);
    ENSURE(addr_numeric("10.0.0.77", 0, &peer));
    as_pattern(text, &peer);
    as_file(text, &peer);
    return 0;
}
