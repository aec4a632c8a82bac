/* survey.c - see survey.h. */
#include "broker/cluster/routing/survey.h"

#include "broker/pipeline/config/settings.h"
#include "broker/state/catalogue/table.h"
#include "common/base/mem.h"

/* A replica that starts without a roster has so long to meet the other members, before it answers without them. */
#define MEETING_MS 2000u

struct survey {
    struct contacts *c;
    struct str topic;
    survey_fn done;
    void *arg;
    uint32_t awaited, count;
    struct report reports[];
};

static void finish(struct survey *s)
{
    if (s->c->stopped) {
        s->done(s->arg, NULL);
    } else {
        struct view view;
        view_make(&view, &s->c->roster, s->reports, s->count, s->topic, loop_now_ms(s->c->f->loop));
        const struct front *f = s->c->f;
        if (state_catalogue_is_started(f->state, f->settings->cluster_name, f->settings->broker_name))
            view_add_catalogue(&view, state_catalogue(f->state), f->settings->cluster_name, s->topic);
        view.is_meeting &= loop_now_ms(f->loop) < s->c->joined_ms + MEETING_MS;
        s->done(s->arg, &view);
        view_release(&view);
    }
    while (s->count > 0)
        json_free(s->reports[--s->count].doc);
    free(s);
}

static void on_report(void *arg, struct report *report)
{
    struct survey *s = arg;
    if (report)
        s->reports[s->count++] = *report;
    if (--s->awaited == 0)
        finish(s);
}

static void ask_self(struct survey *s, const struct question *q)
{
    struct bld out = bld_of(ROSTER_BYTES_MAX);
    report_write(s->c->f, s->c->replica_drain, &s->c->roster, q, &out);
    struct buf *text = bld_take(&out);
    struct report report;
    int rc = report_read((struct str){(const char *)text->data, text->len}, &report, NULL);
    buf_unref(text);
    on_report(s, rc == 0 ? &report : NULL);
}

/* The transport knows at once whether a replica of our own group is down, so it costs nothing to try. */
static bool is_worth_asking(const struct roster *roster, const struct replica *r)
{
    return r->reach != REACH_SILENT && (r->reach != REACH_DOWN || roster_is_own(roster, &r->card));
}

void survey_start(struct contacts *c, const struct question *q, survey_fn done, void *arg)
{
    if (!contacts_refresh(c)) {
        done(arg, NULL);
        return;
    }
    const struct roster *roster = &c->roster;
    struct survey *s = mem_new(1, sizeof *s + (roster->count + 1) * sizeof s->reports[0]);
    *s = (struct survey){.c = c, .topic = q->topic, .done = done, .arg = arg, .awaited = 1};
    for (uint32_t i = 0; i < roster->count; i++) {
        if (!is_worth_asking(roster, roster->at[i]))
            continue;
        s->awaited++;
        contacts_ask(c, &roster->at[i]->card, q, on_report, s);
    }
    ask_self(s, q); /* last, for it may end the survey */
}
