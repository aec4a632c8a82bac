/*
 * overrides.c - settings that an operator has changed for the whole group (SETTINGS_PUT): names and values, as text.
 *
 * What they mean is the front's business (broker/pipeline/config/live_settings.h). Apply never looks at one.
 */
#include "broker/state/internal.h"

static struct override *override_at(const struct state *s, uint32_t place)
{
    return (struct override *)s->overrides.names[place];
}

static bool fits(struct str key, struct str value)
{
    return key.len > 0 && key.len <= OVERRIDE_TEXT_MAX && value.len <= OVERRIDE_TEXT_MAX;
}

static void add(struct state *s, struct str key, struct str value)
{
    struct override *o = mem_new(1, sizeof *o);
    memcpy(o->key, key.p, key.len);
    memcpy(o->value, value.p, value.len);
    sorted_add(&s->overrides, o->key);
}

void overrides_put(struct state *s, struct str name, struct str value)
{
    struct key key = key_named(overrides_table.letter, name);
    char *old = sorted_find(&s->overrides, name);
    if (old)
        sorted_remove(&s->overrides, old);
    free(old);
    if (value.len > 0) {
        add(s, name, value);
        delta_put(&s->delta, &key, value.p, value.len);
    } else {
        delta_delete(&s->delta, &key);
    }
    s->changes.overrides = true;
    s->rewinds++;
    catalogue_note_member(s);
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__SettingsPut *cmd = (const Ledgermq__Command__SettingsPut *)msg;
    bool good = s->overrides.count + cmd->n_settings <= OVERRIDES_MAX;
    for (size_t i = 0; good && i < cmd->n_settings; i++)
        good = fits(str_of(cmd->settings[i]->key), str_of(cmd->settings[i]->value));
    if (!good) {
        refuse(s, RC_INVALID_PARAMETER, "at most %u settings, with names and values of up to %u bytes",
               OVERRIDES_MAX, OVERRIDE_TEXT_MAX);
        return;
    }
    for (size_t i = 0; i < cmd->n_settings; i++)
        overrides_put(s, str_of(cmd->settings[i]->key), str_of(cmd->settings[i]->value));
    /* brokerPermission changes the route of every topic, and nameservers take routes from a new version only. */
    version_bump(s, &s->topics_version, e);
    s->changes.topics = true;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct str name = rd_str(key, rd_left(key)), text = rd_str(value, rd_left(value));
    if (!fits(name, text) || text.len == 0)
        return ERR_DAMAGED;
    add(s, name, text);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t i = 0; i < s->overrides.count; i++)
        h = digest_bytes(h, override_at(s, i), sizeof(struct override));
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->overrides.count; i++)
        free(override_at(s, i));
    sorted_release(&s->overrides);
}

const struct table overrides_table = {
    .letter = 'v',
    .name = "changed settings",
    .commands = {{CMD_SETTINGS_PUT, LEVEL_SEARCH, COMMAND(settings_put), false, apply_put}},
    .load = load,
    .digest = digest,
    .release = release,
};

/* ---- reading ---- */

const struct override *state_override(const struct state *s, struct str key)
{
    return (const struct override *)sorted_find(&s->overrides, key);
}
