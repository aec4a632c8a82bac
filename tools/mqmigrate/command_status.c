/* command_status.c - mqmigrate status: prints what the group knows about its migration. */
#include <inttypes.h>

#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/text/size_text.h"
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/import/report.h"
#include "tools/mqmigrate/target/target.h"

static void print_time(const char *label, uint64_t wall_ms)
{
    char text[CLOCK_TEXT_SIZE];
    clock_text(wall_ms, text);
    uint64_t now_ms = clock_wall_ms();
    printf("%-9s %s, %s ago\n", label, text, report_duration(now_ms > wall_ms ? now_ms - wall_ms : 0).text);
}

/* `follow` describes its present step in the note. */
static void print_step(const char *note)
{
    struct json_doc *doc;
    if (json_parse(str_of(note), MIGRATION_NOTE_MAX, &doc, NULL) != 0)
        return;
    struct str step = json_get_str(json_root(doc), "step");
    if (step.len > 0)
        escape_printf("step      %.*s\n", (int)step.len, step.p);
    json_free(doc);
}

static void print_status(const struct target_status *s)
{
    escape_printf("group     %s/%s, %s\n", s->cluster_name, s->broker_name,
                  s->standby ? "on standby" : "serving clients");
    printf("phase     %s\n", migration_phase_name(s->phase));
    if (s->phase == MIGRATION_NONE)
        return;
    escape_printf("source    %s\n", s->source);
    printf("copied    %" PRIu64 " messages, %s, up to position %" PRIu64 "\n", s->messages,
           size_text(s->bytes).text, s->position);
    if (s->phase < MIGRATION_COMMITTED) {
        printf("behind    %s at the last update\n",
               size_text(s->source_end > s->position ? s->source_end - s->position : 0).text);
        printf("pending   %" PRIu64 " delayed and half messages\n", s->pending);
    }
    print_time("began", s->began_ms);
    print_time("updated", s->updated_ms);
    if (s->wanted[0] && strcmp(s->wanted, "none") != 0)
        escape_printf("wanted    %s\n", s->wanted);
    print_step(s->note);
}

int command_status(const struct options *o, struct err *err)
{
    struct target *target;
    struct target_status status;
    int rc = target_open(o->group, o->group_credentials, &target, err);
    rc = rc != 0 ? rc : target_status(target, &status, err);
    if (rc == 0)
        print_status(&status);
    target_close(target);
    return rc;
}
