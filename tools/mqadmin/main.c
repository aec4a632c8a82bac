/*
 * main.c - mqadmin, the operator's tool: finds the verb and runs it. Verbs, options and columns are RocketMQ's where it
 * has the verb.
 */
#include <signal.h>
#include <stdlib.h>

#include "common/base/log.h"
#include "common/base/version.h"
#include "tools/mqadmin/candidates.h"
#include "tools/mqadmin/cli/cluster_guard.h"
#include "tools/mqadmin/cli/connection.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/first_ping.h"
#include "tools/mqadmin/help.h"
#include "tools/mqadmin/lookup.h"
#include "tools/mqadmin/refused.h"
#include "tools/mqadmin/whole.h"

#define EXIT_USAGE 2

/* One line for each file with verbs, in the order of the manual. */
/* clang-format off */
#define SUBJECTS(X) \
    X(daily_topic_verbs) \
    X(daily_group_verbs) \
    X(skip_verbs) \
    X(daily_user_verbs) \
    X(daily_message_verbs) \
    X(daily_role_verbs) \
    X(daily_quota_verbs) \
    X(daily_cluster_verbs) \
    X(profile_verbs) \
    X(cluster_verbs) \
    X(doctor_verbs) \
    X(equalize_verbs) \
    X(join_verbs) \
    X(settings_verbs) \
    X(namesrv_verbs) \
    X(topic_verbs) \
    X(topic_change_verbs) \
    X(queue_verbs) \
    X(group_verbs) \
    X(lite_verbs) \
    X(connection_verbs) \
    X(progress_verbs) \
    X(backlog_verbs) \
    X(running_verbs) \
    X(offset_verbs) \
    X(reader_verbs) \
    X(drain_verbs) \
    X(message_verbs) \
    X(produce_verbs) \
    X(tail_verbs) \
    X(print_verbs) \
    X(query_verbs) \
    X(trace_verbs) \
    X(reconcile_verbs) \
    X(timer_verbs) \
    X(transactions_verbs) \
    X(transfer_verbs) \
    X(dlq_verbs) \
    X(replay_verbs) \
    X(spool_verbs) \
    X(probe_verbs) \
    X(export_verbs) \
    X(definitions_verbs) \
    X(quota_verbs) \
    X(users_verbs) \
    X(acl_verbs) \
    X(accounts_copy_verbs) \
    X(raft_verbs) \
    X(ready_verbs) \
    X(ha_verbs) \
    X(members_verbs) \
    X(scaling_verbs) \
    X(sites_verbs) \
    X(backup_verbs)
/* clang-format on */

#define DECLARE(subject) extern const struct admin_subject subject;
#define ADDRESS(subject) &subject,
SUBJECTS(DECLARE)
static const struct admin_subject *const subjects[] = {SUBJECTS(ADDRESS) NULL};

static int run_once(struct admin *a)
{
    struct err err;
    int rc = first_ping(a, &err);
    if (rc == 0 && a->verb->flags & VERB_ONE_CLUSTER && !admin_has(a, 'b'))
        rc = connection_choose_cluster(a, &err);
    if (rc == 0)
        rc = cluster_guard_check(a, &err);
    if (rc == 0)
        rc = whole_run(a, &err);
    fflush(stdout);
    if (rc != 0)
        report_error(a, "%s", err.text);
    return rc;
}

/* --watch goes on after an error, for it is the failing cluster that people watch; it ends when nobody reads. */
static int run(struct admin *a)
{
    struct err err;
    if (connection_open(a, &err) != 0) {
        report_plain_error(a, err.text);
        return err.code;
    }
    int rc = run_once(a);
    while (a->watch_s > 0 && rc != ERR_INVALID && !a->dry_run && !ferror(stdout)) {
        asker_pause(a->site.asker, (uint32_t)a->watch_s * 1000);
        if (!a->json)
            putchar('\n');
        rc = run_once(a);
    }
    connection_close(a);
    return rc;
}

static bool asks_for_help(const char *word)
{
    return word && (strcmp(word, "help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "--help") == 0);
}

/* After a usage error the options are not all read, so --json is looked for among the words. */
static bool asks_for_json(char **words)
{
    while (*words && !str_is_nocase(str_of(*words), "--json"))
        words++;
    return *words;
}

/* `words` may begin with shared options. */
static int no_such_verb(char **words)
{
    const struct admin a = {.json = asks_for_json(words)};
    words = lookup_skip_options(words);
    const char *why = refused_why(words[0]), *noun = lookup_noun(words[0]);
    const struct admin_verb *guess = lookup_guess(subjects, words);
    char text[2 * ERR_TEXT_MAX], name[LOOKUP_NAME_SIZE];
    if (why)
        snprintf(text, sizeof text, "%s: %s", words[0], why);
    else if (noun && (!words[1] || words[1][0] == '-'))
        snprintf(text, sizeof text, "%s needs an action%s", noun, a.json ? "" : ":");
    else
        snprintf(text, sizeof text, "no subcommand \"%.200s%s%.200s\"; %s%s%s", words[0], noun ? " " : "",
                 noun ? words[1] : "", guess ? "did you mean \"" : "mqadmin help all lists them",
                 guess ? lookup_spell(guess, name) : "", guess ? "\"?" : "");
    report_plain_error(&a, text);
    if (why)
        return EXIT_FAILURE;
    if (noun && !a.json)
        help_actions(subjects, noun, stderr);
    else if (words[0][0] != '\0' && !a.json)
        help_starting(subjects, words[0], stderr);
    return EXIT_USAGE;
}

static int help(char **words)
{
    words = lookup_skip_options(words);
    const char *about = words[0] ? words[0] : "";
    static const struct {
        const char *name;
        help_page *print;
    } pages[] = {{"", help_daily},
                 {"all", help_verbs},
                 {"man", help_man},
                 {"markdown", help_markdown},
                 {"bash", completion_bash},
                 {"zsh", completion_zsh},
                 {"candidates", candidates_print}};
    for (size_t i = 0; i < sizeof pages / sizeof pages[0]; i++)
        if (strcmp(pages[i].name, about) == 0) {
            pages[i].print(subjects);
            return EXIT_SUCCESS;
        }
    if (lookup_noun(about) && (!words[1] || asks_for_help(words[1]))) {
        printf("usage: mqadmin %s <action> [NAME] [options]\n", lookup_noun(about));
        help_actions(subjects, lookup_noun(about), stdout);
        return EXIT_SUCCESS;
    }
    char typed[ADMIN_NAME_SIZE];
    const struct admin_verb *v = lookup_take(subjects, words, typed);
    if (!v)
        return no_such_verb(words);
    help_options(v);
    return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
    if (argc < 2 || !*lookup_skip_options(argv + 1)) {
        help_daily(subjects);
        return argc > 1 && asks_for_help(argv[1]) ? EXIT_SUCCESS : EXIT_USAGE;
    }
    if (asks_for_help(argv[1]))
        return help(argv + 2);
    if (strcmp(argv[1], "--version") == 0 || strcmp(*lookup_skip_options(argv + 1), "version") == 0)
        return version_print("mqadmin");
    char **words = argv + 1;
    struct admin a = {0};
    a.verb = lookup_take(subjects, words, a.name);
    if (!a.verb) {
        char **rest = lookup_skip_options(words);
        return asks_for_help(rest[1]) ? help(rest) : no_such_verb(words);
    }
    struct err err;
    log_set_level(LOG_LEVEL_ERROR);
    if (admin_read_options(&a, words, &err) != 0 || (!a.help && connection_choose(&a, &err) != 0)) {
        a.json |= asks_for_json(words);
        report_plain_error(&a, err.text);
        return EXIT_USAGE;
    }
    if (a.help) {
        help_options(a.verb);
        return EXIT_SUCCESS;
    }
    signal(SIGPIPE, SIG_IGN); /* `| head` is no failure */
    return run(&a) == 0 ? a.exit_status : EXIT_FAILURE;
}
