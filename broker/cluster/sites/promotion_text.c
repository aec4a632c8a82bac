/* promotion_text.c - see promotion_text.h. */
#include "broker/cluster/sites/promotion_text.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/pipeline/config/zones.h"
#include "common/base/cut.h"

void promotion_text_write(const struct dl_promotion *promotion, char text[PROMOTION_TEXT_MAX])
{
    int len = snprintf(text, PROMOTION_TEXT_MAX, "%" PRIu64 ":%" PRIu64 ":%" PRIu64, promotion->term,
                       promotion->base.term, promotion->base.index);
    char separator = ':';
    for (uint32_t i = 0; i < DL_PEERS_MAX; i++) {
        if (promotion->site.id[i] == DL_NOBODY)
            continue;
        len += snprintf(text + len, PROMOTION_TEXT_MAX - (size_t)len, "%cn%u", separator,
                        promotion->site.id[i] - 1);
        separator = ',';
    }
    if (promotion->previous_term != 0)
        snprintf(text + len, PROMOTION_TEXT_MAX - (size_t)len, "/%" PRIu64 ":%" PRIu64 ":%" PRIu64,
                 promotion->previous_term, promotion->previous_base.term, promotion->previous_base.index);
}

static bool read_number(struct str *text, uint64_t *out)
{
    int64_t number = 0;
    bool good = str_to_i64(str_cut(text, ':'), &number) && number > 0;
    *out = (uint64_t)number;
    return good;
}

static bool read_numbers(struct str *text, dl_term_t *term, struct dl_log_end *base)
{
    return read_number(text, term) && read_number(text, &base->term) && read_number(text, &base->index);
}

bool promotion_text_read(struct str text, struct dl_promotion *out)
{
    *out = (struct dl_promotion){0};
    struct str latest = str_cut(&text, '/');
    return read_numbers(&latest, &out->term, &out->base) && zones_parse_site(latest, &out->site) &&
           (text.len == 0 || read_numbers(&text, &out->previous_term, &out->previous_base));
}
