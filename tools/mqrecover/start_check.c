/* start_check.c - makes those checks of a broker's start that depend on what a restore puts into its store. */
#include "tools/mqrecover/start_check.h"

#include "broker/pipeline/config/live_settings.h"
#include "broker/state/archive/archive.h"
#include "broker/storage/archive/archive.h"
#include "broker/storage/archive/base/context.h"
#include "common/base/escape.h"
#include "tools/mqrecover/replay.h"

static int refuse_start(int rc, struct err *err)
{
    return rc == 0 ? 0 : err_set(err, rc, "the broker would not start: %s", err->text);
}

/* The vault is a new one, as the broker's will be. A store that is away does not stop a broker. */
static int check_keys(const struct stopped_store *t, const struct lineage *lineage,
                      const struct archive_writers *writers, struct err *err)
{
    struct object_store *store;
    int rc = archive_open_store(&t->settings->archive, NULL, &store, err);
    if (rc != 0)
        return rc;
    struct vault *vault = vault_new(store, t->group, t->settings->archive.key_file);
    vault_set_lineage(vault, lineage);
    rc = vault_check_start(vault, writers, err);
    vault_free(vault);
    object_store_close(store);
    return rc == ERR_LOCKED ? rc : 0;
}

static int check_settings(const struct stopped_store *t, const struct lineage *lineage,
                          const struct archive_writers *writers, struct err *err)
{
    int rc = archive_check_settings(t->settings, err);
    if (rc == 0 && lineage && settings_archives(t->settings))
        rc = check_keys(t, lineage, writers, err);
    return refuse_start(rc, err);
}

/* Only the state knows its writers, so start_check_state may still refuse the key file. */
int start_check_settings(const struct stopped_store *t, const struct lineage *lineage, struct err *err)
{
    return check_settings(t, lineage, &(struct archive_writers){0}, err);
}

static int check_state(const struct stopped_store *t, const struct state *state, struct err *err)
{
    struct lineage lineage = archive_lineage(state);
    if (lineage.count > 0 && !settings_archives(t->settings) && !t->settings->archive.abandons)
        return refuse_start(
            err_set(err, ERR_INVALID, "the backup is of a group with an archive, but archiveUrl is not set"),
            err);
    const struct override *dropped = state_override(state, STR(LIVE_NAMESERVERS));
    if (dropped)
        escape_printf(
            "Dropped: %s=%s, which updateBrokerConfig had set. The restored group uses that of its own "
            "settings: \"%s\".\n",
            dropped->key, dropped->value, t->settings->namesrv_addr ? t->settings->namesrv_addr : "");
    return check_settings(t, &lineage, &state_archive(state)->writer_state.writers, err);
}

int start_check_state(const struct stopped_store *t, const char *dir, struct err *err)
{
    struct replay replay;
    int rc = replay_open(&replay, dir, t->group, t->self, err);
    if (rc == 0)
        rc = check_state(t, replay.state, err);
    else /* The broker makes an outdated or damaged state again from the log, if it can. */
        rc = rc == ERR_UNSUPPORTED || rc == ERR_DAMAGED ? 0 : refuse_start(rc, err);
    replay_close(&replay);
    return rc;
}
