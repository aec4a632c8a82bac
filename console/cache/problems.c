/* problems.c - see problems.h. */
#include "console/cache/problems.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "console/cache/put.h"

/* ---- rounds ---- */

static struct problem *find(const struct problems *all, struct str id)
{
    struct problem *p;
    HASH_FIND(hh, all->table, id.p, id.len, p);
    return p;
}

/* "stuck:Billing:Orders", "replicaDown:broker-a:n1". */
static struct str id_of(const struct finding *f, char id[PROBLEM_ID_MAX])
{
    const char *first = f->group ? f->group : f->broker, *second = f->topic ? f->topic : f->replica;
    snprintf(id, PROBLEM_ID_MAX, "%s:%s:%s", f->kind, first ? first : "", second ? second : "");
    return str_of(id);
}

static uint32_t *count_of(struct problems *all, const char *kind)
{
    struct kind_count *k = all->kinds;
    for (; k->kind && strcmp(k->kind, kind) != 0; k++)
        ENSURE(k + 1 < all->kinds + PROBLEM_KINDS_MAX);
    k->kind = kind;
    return &k->count;
}

static void set_text(const char **text, const char *value)
{
    if (*text && value && strcmp(*text, value) == 0)
        return;
    free((char *)(uintptr_t)*text);
    *text = value ? mem_copy(value, strlen(value)) : NULL;
}

static void set_texts(struct finding *to, const struct finding *from)
{
    set_text(&to->broker, from->broker);
    set_text(&to->replica, from->replica);
    set_text(&to->group, from->group);
    set_text(&to->topic, from->topic);
    set_text(&to->client, from->client);
}

void problems_report(struct problems *all, const struct finding *f)
{
    char text[PROBLEM_ID_MAX];
    struct str id = id_of(f, text);
    struct problem *p = find(all, id);
    if (!p) {
        if (*count_of(all, f->kind) == PROBLEMS_MAX)
            return;
        ++*count_of(all, f->kind);
        p = mem_new(1, sizeof *p + id.len + 1);
        memcpy(p->id, id.p, id.len);
        HASH_ADD_KEYPTR(hh, all->table, p->id, id.len, p);
        p->first_ms = clock_mono_ms();
        p->is = (struct finding){f->kind, .since_ms = f->since_ms ? f->since_ms : clock_wall_ms(),
                                 .grace_ms = f->grace_ms};
    }
    set_texts(&p->is, f);
    p->is.critical = f->critical;
    p->is.value = f->value;
    p->reported = true;
}

void problems_keep(struct problems *all, const struct finding *f)
{
    char text[PROBLEM_ID_MAX];
    struct problem *p = find(all, id_of(f, text));
    if (p && p->begun)
        p->reported = true;
}

static void drop(struct problems *all, struct problem *p)
{
    --*count_of(all, p->is.kind);
    HASH_DEL(all->table, p);
    set_texts(&p->is, &(struct finding){0});
    free(p);
}

static void end_silences(struct problems *all, uint64_t now_ms)
{
    for (struct silence *s = all->silences, *next; s; s = next) {
        next = s->hh.next;
        if (s->until_ms <= now_ms) {
            HASH_DEL(all->silences, s);
            free(s);
        }
    }
}

void problems_end_round(struct problems *all)
{
    uint64_t now_ms = clock_mono_ms();
    end_silences(all, clock_wall_ms());
    for (struct problem *p = all->table, *next; p; p = next) {
        next = p->hh.next;
        bool had_begun = p->begun;
        p->begun = p->reported && now_ms - p->first_ms >= p->is.grace_ms;
        if (p->begun != had_begun && all->hook)
            all->hook(all->hook_arg, p, p->begun);
        if (p->reported)
            p->reported = false;
        else
            drop(all, p);
    }
}

void problems_release(struct problems *all)
{
    while (all->table)
        drop(all, all->table);
    end_silences(all, UINT64_MAX);
}

/* ---- silences ---- */

static struct silence *silence_of(const struct problems *all, struct str id)
{
    struct silence *s;
    HASH_FIND(hh, all->silences, id.p, id.len, s);
    return s;
}

bool problems_is_silenced(const struct problems *all, const struct problem *p)
{
    return silence_of(all, str_of(p->id)) != NULL;
}

int problems_put_silence(struct problems *all, struct str id, uint64_t until_ms, const char *user,
                         struct err *err)
{
    struct silence *s = silence_of(all, id);
    if (!s) {
        if (HASH_COUNT(all->silences) >= SILENCES_MAX)
            return err_set(err, ERR_BUSY, "%u problems are silenced already", SILENCES_MAX);
        s = mem_new(1, sizeof *s + id.len + 1);
        memcpy(s->id, id.p, id.len);
        HASH_ADD_KEYPTR(hh, all->silences, s->id, id.len, s);
    }
    s->until_ms = until_ms;
    snprintf(s->user, sizeof s->user, "%s", user);
    end_silences(all, clock_wall_ms());
    return 0;
}

int problems_silence(struct problems *all, struct str id, uint64_t until_ms, const char *user,
                     struct err *err)
{
    if (!find(all, id) && !silence_of(all, id))
        return err_set(err, ERR_NOT_FOUND, "there is no problem %.*s", (int)id.len, id.p);
    return problems_put_silence(all, id, until_ms, user, err);
}

/* ---- showing ---- */

/* What is wrong with a broker comes before what is wrong with a group, since it is often the cause. */
static int gravity_of(const struct problem *p)
{
    return 4 * p->is.critical + 2 * !p->is.group + (strcmp(p->is.kind, "stuck") == 0);
}

static int worst_first(const void *a, const void *b)
{
    const struct problem *x = *(const struct problem *const *)a, *y = *(const struct problem *const *)b;
    if (gravity_of(x) != gravity_of(y))
        return gravity_of(y) - gravity_of(x);
    double more = x->is.group ? figure_max(y->is.value, 0) - figure_max(x->is.value, 0) : 0;
    return more > 0 ? 1 : more < 0 ? -1 : strcmp(x->id, y->id);
}

static uint32_t sort_into(const struct problem **rows, const struct problems *all, bool silenced)
{
    uint32_t count = 0;
    for (const struct problem *p = all->table; p; p = p->hh.next)
        if (p->begun && problems_is_silenced(all, p) == silenced)
            rows[count++] = p;
    qsort(rows, count, sizeof *rows, worst_first);
    return count;
}

const struct problem **problems_sorted(const struct problems *all, uint32_t *count)
{
    const struct problem **rows = mem_new(HASH_COUNT(all->table), sizeof *rows);
    uint32_t loud = sort_into(rows, all, false);
    *count = loud + sort_into(rows + loud, all, true);
    return rows;
}

static const char *page_of(const struct finding *f)
{
    struct str kind = str_of(f->kind);
    if (f->group)
        return str_is(kind, "deadLetters") ? "/dead-letters?group=" : "/groups/";
    if (str_is(kind, "transactionsGivenUp"))
        return "/messages?tab=transactions";
    bool doctor_explains = str_is(kind, "nameserverSilent") || str_is(kind, "routesMissing") ||
                           str_is(kind, "memberNotCurrent") || str_is(kind, "groupsDiffer") ||
                           str_starts(kind, "stranger") || str_is(kind, "owedFillsDisk") ||
                           str_is(kind, "unreadHoldsLog");
    return doctor_explains ? "/doctor" : "/cluster";
}

static void put_link(struct jw *w, const struct finding *f)
{
    struct bld link = bld_of(3 * PROBLEM_ID_MAX);
    bld_str(&link, str_of(page_of(f)));
    put_percent_encoded(&link, str_of(f->group));
    jw_put_str(w, "link", buf_str(link.b));
    bld_drop(&link);
}

void problems_write(const struct problems *all, const struct problem *p, struct jw *w)
{
    const struct silence *silence = silence_of(all, str_of(p->id));
    jw_object(w);
    put_text(w, "id", p->id);
    put_text(w, "kind", p->is.kind);
    put_text(w, "severity", p->is.critical ? "critical" : "warning");
    put_text(w, "broker", p->is.broker);
    put_text(w, "replica", p->is.replica);
    put_text(w, "group", p->is.group);
    put_text(w, "topic", p->is.topic);
    put_text(w, "client", p->is.client);
    jw_put_u64(w, "since", p->is.since_ms);
    put_fraction(w, "value", p->is.value);
    put_link(w, &p->is);
    put_whole(w, "silencedUntil", figure_time(silence ? silence->until_ms : 0));
    put_text(w, "silencedBy", silence ? silence->user : NULL);
    jw_end_object(w);
}
