/* command_plan.c - mqmigrate plan: makes the checks of import, follow and switch, and says what would move. */
#include <inttypes.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/text/size_text.h"
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/cutover/precheck.h"
#include "tools/mqmigrate/import/importer.h"
#include "tools/mqmigrate/import/preflight.h"
#include "tools/mqmigrate/import/report.h"
#include "tools/mqmigrate/live/live.h"
#include "tools/mqmigrate/replica_settings.h"
#include "tools/mqmigrate/store/store.h"
#include "tools/mqmigrate/users/user_checks.h"

#define ASSUMED_MIB_PER_S 50u /* The rate at which a gigabit link replicates to two followers. */

struct plan {
    const struct options *options;
    struct source *source;
    struct target *target; /* It is NULL without --to. */
    struct import_counts counts;
    struct problems problems;
    bool lacks_nameservers;
};

static void print_counts(const struct import_counts *c, uint64_t reading_ms)
{
    const struct {
        const char *label;
        uint64_t count;
    } rows[] = {
        {"topics", c->topics},
        {"consumer groups", c->groups},
        {"consumer offsets", c->offsets},
        {"consume modes", c->modes},
        {"messages", c->messages},
        {"backlog of all groups", c->backlog},
        {"pending delays", c->delays},
        {"pending timers", c->timers},
        {"open transactions", c->halves},
        {"POP leases", c->leases},
        {"POP retries", c->pop_retries},
        {"light queues", c->light_queues},
        {"  their messages", c->light_messages},
        {"  their offsets", c->light_offsets},
    };
    puts("To move:");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        printf("  %-22s %12" PRIu64 "\n", rows[i].label, rows[i].count);
    if (c->undefined_groups > 0)
        printf("Created: %" PRIu64
               " groups that have a consume mode or a forbidden topic, but no definition\n",
               c->undefined_groups);
    if (c->orphaned_settings > 0)
        printf("Left out: %" PRIu64
               " consume modes and read bans of topics that do not exist, or with invalid names\n",
               c->orphaned_settings);
    if (c->deleted_messages > 0)
        printf("Left out: %" PRIu64 " messages of deleted topics\n", c->deleted_messages);
    if (c->deleted_light_queues > 0)
        printf("Left out: %" PRIu64 " deleted light queues, whose messages move with their topics\n",
               c->deleted_light_queues);
    if (c->broadcast_offsets > 0)
        printf("Left out: %" PRIu64 " offsets of broadcasting groups, whose members keep their own\n",
               c->broadcast_offsets);
    if (c->misnamed > 0)
        printf("Left out: %" PRIu64 " empty topics and offsets of deleted groups whose names are invalid\n",
               c->misnamed);
    printf("Disk: about %s on each replica; the largest body has %s\n",
           size_text(preflight_disk_bytes(c->bytes)).text, size_text(c->largest_body_bytes).text);
    uint64_t writing_ms = c->bytes / ((ASSUMED_MIB_PER_S << 20) / 1000);
    printf("Time: about %s if the group stores %u MiB/s; reading the source took %s\n",
           report_duration(MAX(reading_ms, writing_ms)).text, ASSUMED_MIB_PER_S,
           report_duration(reading_ms).text);
}

static int check_copy(struct plan *plan, struct err *err)
{
    uint64_t began_ms = clock_mono_ms();
    struct holders holders = {0};
    int rc = importer_rehearse(plan->source, &plan->counts, &holders, &plan->problems, err);
    if (rc == 0) {
        print_counts(&plan->counts, clock_mono_ms() - began_ms);
        holders_print(&holders, stdout);
        rc = users_plan(plan->source, plan->options, &plan->problems, err);
    }
    holders_release(&holders);
    return rc;
}

static int check_switch(struct plan *plan, struct err *err)
{
    const struct options *o = plan->options;
    struct session rocketmq, plain;
    session_open(&rocketmq, o->source_credentials);
    session_open(&plain, NULL);
    struct rocketmq_settings master = {0};
    int rc = rocketmq_read_settings(rocketmq.site, o->broker, &master, err);
    struct note note = {0};
    snprintf(note.master, sizeof note.master, "%s", o->broker);
    snprintf(note.nameservers, sizeof note.nameservers, "%s", o->namesrv ? o->namesrv : master.nameservers);
    plan->lacks_nameservers = note.nameservers[0] == '\0';
    struct precheck p = {.rocketmq = rocketmq.site,
                         .plain = plain.site,
                         .master = &master,
                         .source = plan->source,
                         .settings_file = o->broker_conf,
                         .target = plan->target,
                         .note = &note,
                         .skips_routes = plan->lacks_nameservers};
    for (precheck_fn *const *check = prechecks; rc == 0 && *check; check++)
        if ((*check)(&p, err) != 0)
            problems_add_error(&plan->problems, err);
    session_close(&plain);
    session_close(&rocketmq);
    return rc;
}

static void print_success(const struct plan *plan)
{
    if (!plan->target)
        puts("Not checked: the group. Once it runs, add --to.");
    if (plan->options->broker)
        puts("Not checked: the clients, and whether RocketMQ lets its settings change. switch tests both, "
             "and can still go back then.");
    puts(plan->lacks_nameservers ? "This broker can be copied. It names no nameservers, so a switch needs "
                                   "--namesrvAddr for plan and follow."
                                 : "This broker can be migrated.");
}

static int make_plan(struct plan *plan, struct err *err)
{
    const struct options *o = plan->options;
    int rc = check_copy(plan, err);
    /* Write the files before the remaining checks, whose remedies need them. */
    if (rc == 0 && plan->problems.count == 0 && o->out)
        rc = replica_settings_write(plan->source, o, plan->counts.largest_body_bytes, err);
    if (rc == 0 && plan->target)
        rc = importer_check_group(plan->source, plan->target, &plan->counts, &plan->problems, err);
    if (rc == 0 && plan->target)
        users_plan_group(plan->source, o, plan->target, &plan->problems);
    bool can_copy = plan->problems.count == 0;
    if (rc == 0 && o->broker)
        rc = check_switch(plan, err);
    if (plan->problems.count == 0) {
        if (rc == 0)
            print_success(plan);
        return rc;
    }
    puts("Cannot move:");
    problems_print(&plan->problems, stdout);
    return rc != 0 ? rc
                   : err_set(err, ERR_UNSUPPORTED, "%s would be refused for the reasons above",
                             can_copy ? "a live switch" : "a migration");
}

int command_plan(const struct options *o, struct err *err)
{
    if (!o->store == !o->broker)
        return err_set(err, ERR_INVALID, "plan needs either --store DIR or --broker HOST:PORT");
    if (o->hosts && !o->out)
        return err_set(err, ERR_INVALID, "--hosts needs --out DIR");
    int rc = note_check_nameservers(o->namesrv, err);
    if (rc != 0)
        return rc;
    struct plan *plan = mem_new(1, sizeof *plan);
    plan->options = o;
    rc = o->store ? store_open(o->store, o->broker_conf, &plan->source, err)
                  : live_open(o->broker, o->source_credentials, &plan->source, err);
    rc = rc != 0 ? rc : users_check_store(o, err);
    if (rc == 0 && o->group)
        rc = target_open(o->group, o->group_credentials, &plan->target, err);
    rc = rc != 0 ? rc : make_plan(plan, err);
    target_close(plan->target);
    if (plan->source)
        plan->source->ops->close(plan->source);
    free(plan);
    return rc;
}
