/*
 * equalize.h - gives all members of a cluster the settings of one of them, where they differ.
 *
 * It never creates, resizes or deletes a topic. Except for the brokers' retention, the changes are made by
 * CATALOGUE_SHARE, so that passwords stay among the brokers, and members that are down follow later.
 */
#ifndef ADMIN_PLANS_EQUALIZE_H
#define ADMIN_PLANS_EQUALIZE_H

#include "admin/plans/plan.h"
#include "admin/share.h"

enum equalize_effect {
    EQUALIZE_CHANGES,
    EQUALIZE_WIDENS,
    EQUALIZE_DELETES,
    EQUALIZE_SHORTENS, /* Messages may expire sooner. */
    EQUALIZE_STAYS,    /* This difference cannot be removed. */
};

/* One setting on one member. Its texts are lent by the equalization. */
struct equalize_change {
    struct str object, setting, member, before, after;
    enum equalize_effect effect;
    const char *remark;
};

struct equalization {
    struct plan *plan; /* It is lent, and so is `source`. */
    const struct route_broker *source;
    struct json_doc *status, *differences;
    struct equalize_change *changes; /* Those of one object are adjacent. */
    uint32_t count, cap;
    struct share_names answering, keeping; /* Members that were asked, and that can apply a reserve.time. */
};

/* The arguments are {"from": GROUP, "names": ["Topic:T", "User:*"]}. Without names it takes all objects. It fills the
 * zeroed struct equalization in context.arg, which is to be released in any case. */
plan_preview preview_equalize;
void equalize_release(struct equalization *e);

#endif
