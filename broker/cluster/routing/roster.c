/* roster.c - see roster.h. A plain list: it is short, and a question goes to all of it anyway. */
#include "broker/cluster/routing/roster.h"

#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/json/json_put.h"
#include "routes/absent.h"

/* ---- entries ---- */

static struct str copy_text(char **to, struct str text)
{
    struct str copy = {*to, text.len};
    if (text.len > 0)
        memcpy(*to, text.p, text.len);
    *to += text.len;
    return copy;
}

static void set_card(struct roster *r, struct replica *replica, const struct card *card)
{
    struct card *own = &replica->card;
    if (replica->texts && str_eq(own->cluster, card->cluster) && str_eq(own->address, card->address) &&
        str_eq(own->listeners, card->listeners) && str_eq(own->grpc, card->grpc))
        return;
    free(replica->texts);
    char *to = mem_new(
        card->cluster.len + card->broker.len + card->address.len + card->listeners.len + card->grpc.len, 1);
    replica->texts = to;
    *own = *card;
    own->cluster = copy_text(&to, card->cluster);
    own->broker = copy_text(&to, card->broker);
    own->address = copy_text(&to, card->address);
    own->listeners = copy_text(&to, card->listeners);
    own->grpc = copy_text(&to, card->grpc);
    r->edition++;
}

/* NULL: there is no room. */
static struct replica *add(struct roster *r, const struct card *card, enum reach reach)
{
    if (r->count == ROSTER_MAX)
        return NULL;
    struct replica *replica = mem_new(1, sizeof *replica);
    replica->reach = reach;
    set_card(r, replica, card);
    return r->at[r->count++] = replica;
}

static void drop(struct roster *r, uint32_t i)
{
    free(r->at[i]->texts);
    free(r->at[i]);
    r->at[i] = r->at[--r->count];
    r->edition++;
}

void roster_release(struct roster *r)
{
    while (r->count > 0)
        drop(r, 0);
}

/* ---- finding ---- */

struct replica *roster_find(const struct roster *r, struct str broker, uint32_t id)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->at[i]->card.id == id && str_eq(r->at[i]->card.broker, broker))
            return r->at[i];
    return NULL;
}

static const struct replica *any_of(const struct roster *r, struct str broker)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (str_eq(r->at[i]->card.broker, broker))
            return r->at[i];
    return NULL;
}

bool roster_is_own(const struct roster *r, const struct card *card)
{
    return str_eq(card->broker, r->self.broker);
}

bool roster_has_other_groups(const struct roster *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (!roster_is_own(r, &r->at[i]->card))
            return true;
    return false;
}

bool roster_reaches(const struct roster *r, const struct card *wanted)
{
    for (uint32_t i = 0; i < r->count; i++) {
        const struct replica *replica = r->at[i];
        if (replica->reach == REACH_UP && card_fits(&replica->card, wanted) &&
            (wanted->address.len == 0 || str_eq(wanted->address, replica->card.address)))
            return true;
    }
    return false;
}

/* ---- who comes in ---- */

/* Whether the group of `card` may be in the roster. If it takes the place of another, that one is dropped. */
static int admit_group(struct roster *r, const struct card *card, bool introduced, struct err *err)
{
    int len = (int)card->broker.len;
    const struct replica *known = any_of(r, card->broker);
    if (roster_is_own(r, card))
        return err_set(err, ERR_FOREIGN, "two groups are named %.*s", len, card->broker.p);
    if (known && known->card.id != 0 && known->card.mark == card->mark)
        return 0;
    if (!introduced && !(known && known->card.id == 0))
        return err_set(err, ERR_NOT_FOUND, "this %.*s is not known here as a part of the installation", len,
                       card->broker.p);
    if (roster_reaches(r, &(struct card){.broker = card->broker}))
        return err_set(err, ERR_FOREIGN, "two groups are named %.*s, and the first one lives", len,
                       card->broker.p);
    (void)roster_forget(r, card->broker);
    return 0;
}

int roster_meet(struct roster *r, const struct card *card, enum voucher voucher, struct replica **met,
                struct err *err)
{
    if (card->id == 0)
        return err_set(err, ERR_INVALID, "a replica without an id");
    bool is_peer = voucher == VOUCHER_TRANSPORT && roster_is_own(r, card);
    int rc = is_peer ? 0 : admit_group(r, card, voucher == VOUCHER_INTRODUCED, err);
    if (rc != 0)
        return rc;
    struct replica *replica = roster_find(r, card->broker, card->id);
    if (replica && !is_peer && replica->reach == REACH_UP && !str_eq(replica->card.address, card->address)) {
        /* The replica may have moved. Greet its old address now: if that is dead, the next attempt is accepted. */
        replica->greet_ms = 0;
        return err_set(err, ERR_FOREIGN, "n%u of %.*s is at %.*s", card->id - 1, (int)card->broker.len,
                       card->broker.p, (int)replica->card.address.len, replica->card.address.p);
    }
    if (!replica && !(replica = add(r, card, REACH_UP)))
        return err_set(err, ERR_BUSY, "more than %u replicas", ROSTER_MAX);
    set_card(r, replica, card);
    replica->unheard_ms = 0;
    *met = replica;
    return 0;
}

/* Only the first failure says which kind it is: a time-out closes the connection for all later questions as well. */
void roster_note(struct replica *replica, enum reach reach, uint64_t now_ms)
{
    bool was_lost = replica->reach == REACH_SILENT || replica->reach == REACH_DOWN;
    if (reach != REACH_UP && was_lost)
        return;
    replica->reach = reach;
    if (reach != REACH_UP) {
        replica->lost_ms = now_ms;
        replica->greet_ms = now_ms;
    }
}

void roster_add_listed(struct roster *r, const struct card *card)
{
    if (!roster_is_own(r, card) && !any_of(r, card->broker))
        (void)add(r, card, REACH_DOWN);
}

/* ---- who goes ---- */

static bool is_among(uint32_t id, const uint32_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

void roster_set_members(struct roster *r, struct str broker, const uint32_t *ids, uint32_t count)
{
    for (uint32_t i = r->count; i-- > 0;)
        if (str_eq(r->at[i]->card.broker, broker) && !is_among(r->at[i]->card.id, ids, count))
            drop(r, i);
    for (uint32_t i = 0; i < count && str_eq(broker, r->self.broker); i++)
        if (ids[i] != r->self.id && !roster_find(r, broker, ids[i]))
            (void)add(r, &(struct card){.broker = broker, .id = ids[i]}, REACH_DOWN);
}

bool roster_forget(struct roster *r, struct str broker)
{
    if (str_eq(broker, r->self.broker) || !any_of(r, broker))
        return false;
    roster_set_members(r, broker, NULL, 0);
    return true;
}

void roster_age(struct roster *r, uint64_t passed_ms)
{
    for (uint32_t i = r->count; i-- > 0;) {
        r->at[i]->unheard_ms += passed_ms;
        if (r->at[i]->unheard_ms >= ABSENT_KEEP_MS)
            drop(r, i);
    }
}

/* ---- for other replicas ---- */

void roster_write_up(const struct roster *r, struct jw *w)
{
    jw_array(w);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->at[i]->reach == REACH_UP)
            card_write(w, &r->at[i]->card);
    jw_end_array(w);
}

static uint32_t card_digest(const struct card *card)
{
    return crc32c(crc32c(card->id, card->broker.p, card->broker.len), card->address.p, card->address.len);
}

uint32_t roster_digest(const struct roster *r)
{
    uint32_t sum = card_digest(&r->self);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->at[i]->reach == REACH_UP)
            sum += card_digest(&r->at[i]->card);
    return sum;
}

/* ---- over a restart ---- */

#define FILE_FORMAT 1u

static bool is_saved(const struct roster *r, const struct card *card)
{
    return !roster_is_own(r, card) || card->grpc.len > 0;
}

bool roster_needs_saving(const struct roster *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (is_saved(r, &r->at[i]->card))
            return true;
    return false;
}

void roster_save(const struct roster *r, struct bld *out)
{
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_put_u64(&w, FORMAT_VERSION_KEY, FILE_FORMAT);
    jw_key(&w, "self");
    card_write(&w, &r->self);
    jw_put_array(&w, "others");
    for (uint32_t i = 0; i < r->count; i++) {
        if (!is_saved(r, &r->at[i]->card))
            continue;
        jw_object(&w);
        jw_key(&w, "card");
        card_write(&w, &r->at[i]->card);
        jw_put_u64(&w, "unheardMillis", r->at[i]->unheard_ms);
        jw_end_object(&w);
    }
    jw_end_array(&w);
    jw_end_object(&w);
}

static int load_other(struct roster *r, const struct json *node, struct err *err)
{
    struct card card;
    int rc = card_read(json_get(node, "card"), &card, err);
    if (rc != 0 || !is_saved(r, &card) || roster_find(r, card.broker, card.id))
        return rc;
    struct replica *replica =
        add(r, &card, card.id == 0 || roster_is_own(r, &card) ? REACH_DOWN : REACH_UNTRIED);
    if (!replica)
        return err_set(err, ERR_INVALID, "more than %u replicas", ROSTER_MAX);
    int64_t unheard_ms = json_get_i64(node, "unheardMillis", 0);
    replica->unheard_ms = unheard_ms > 0 ? (uint64_t)unheard_ms : 0;
    return 0;
}

int roster_load(struct roster *r, struct str text, struct err *err)
{
    struct json_doc *doc;
    int rc = json_parse(text, ROSTER_NODES_MAX, &doc, err);
    if (rc != 0)
        return rc;
    struct card saver;
    rc = format_version_check_json(json_root(doc), FILE_FORMAT, err);
    rc = rc != 0 ? rc : card_read(json_get(json_root(doc), "self"), &saver, err);
    if (rc == 0 && !(roster_is_own(r, &saver) && str_eq(saver.address, r->self.address)))
        rc = err_set(err, ERR_FOREIGN, "it was written by %.*s at %.*s", (int)saver.broker.len,
                     saver.broker.p, (int)saver.address.len, saver.address.p);
    const struct json *others = json_get(json_root(doc), "others");
    for (const struct json *n = others ? others->first : NULL; rc == 0 && n; n = n->next)
        rc = load_other(r, n, err);
    if (rc != 0)
        roster_release(r);
    json_free(doc);
    return rc;
}
