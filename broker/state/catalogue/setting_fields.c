/*
 * setting_fields.c - the retention settings that updateBrokerConfig has set, as fields of a member.
 *
 * A group without topics takes those that all others have set, when it first meets them. They are fields of the
 * member, and not objects of their own, because earlier releases pass on unknown fields and refuse unknown objects.
 */
#include <stdio.h>

#include "broker/state/catalogue/private.h"
#include "broker/state/internal.h"
#include "common/base/log.h"
#include "common/model/model.h"
#include "common/protocol/codes.h"
#include "common/protocol/internal_names.h"

#define FIELD_SIZE (sizeof FIELD_SETTING + OVERRIDE_TEXT_MAX)

static const char *field_of(const struct model_row *row, char field[FIELD_SIZE])
{
    snprintf(field, FIELD_SIZE, FIELD_SETTING "%s", row->name);
    return field;
}

static bool is_published(const struct state *s, const struct model_row *row)
{
    return s->level >= LEVEL_IDENTITY && s->level >= row->level;
}

void settings_describe(const struct state *s, struct object_view *member)
{
    for (const struct model_row *row = model_rows(MODEL_RETENTION); row; row = model_next(row)) {
        const struct override *set = state_override(s, str_of(row->name));
        char field[FIELD_SIZE];
        if (set && is_published(s, row))
            view_set(member, field_of(row, field), str_of(set->value));
    }
}

/* Returns false unless there are other members, and all have set the value. Of several, that which keeps most wins. */
static bool find_common(const struct catalogue *c, const struct model_row *row,
                        char best[OVERRIDE_TEXT_MAX + 1])
{
    bool all_have_it = true;
    best[0] = '\0';
    for (const struct catalogue_member *m = c->members; all_have_it && m < c->members + c->member_count;
         m++) {
        if (m->is_joining || strcmp(m->name, c->self) == 0)
            continue;
        char name[OBJECT_NAME_SIZE], field[FIELD_SIZE];
        struct object_view theirs = catalogue_view(c, object_of(KIND_MEMBER, str_of(m->name), name), m->name);
        struct str value = view_get(&theirs, field_of(row, field));
        all_have_it = value.len > 0 && value.len <= OVERRIDE_TEXT_MAX;
        if (all_have_it && (!best[0] || model_effects(row, value, str_of(best)) & EFFECT_LOSES_MESSAGES))
            ENSURE(str_copy(value, best, OVERRIDE_TEXT_MAX + 1));
        view_clear(&theirs);
    }
    return all_have_it && best[0];
}

static bool has_topics(const struct state *s)
{
    struct own_topics own = {str_of(s->catalogue->cluster), str_of(s->catalogue->copy.self),
                             STR(TOPIC_TRACE)};
    for (uint32_t i = 0; i < s->topic_names.count; i++)
        if (!internal_topic(str_of(s->topic_names.names[i]), &own))
            return true;
    return false;
}

void settings_inherit(struct state *s)
{
    /* It looks after each merge of its first round, because the first member may not know the others' newest values.
     * Once it has topics, a shorter retention would delete messages. */
    if (!s->catalogue->is_joining && (!s->identity.is_newcomer || has_topics(s)))
        return;
    for (const struct model_row *row = model_rows(MODEL_RETENTION); row; row = model_next(row)) {
        char value[OVERRIDE_TEXT_MAX + 1];
        if (!is_published(s, row) || state_override(s, str_of(row->name)) ||
            !find_common(&s->catalogue->copy, row, value))
            continue;
        LOG_INFO("a setting is inherited from the cluster", "key=%s", row->name);
        overrides_put(s, str_of(row->name), str_of(value));
    }
}
