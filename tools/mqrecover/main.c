/* main.c - mqrecover: reads the options and the broker's settings, and runs one command on its store. */
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "broker/pipeline/config/container.h"
#include "broker/process/startup/identity.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/daemon.h"
#include "common/text/moment.h"
#include "common/text/option.h"
#include "common/text/spelling.h"
#include "dledger/core/members.h"
#include "tools/mqrecover/commands.h"

#define WAIT_DEFAULT_MS 2000u
#define WAIT_MAX_S      3600
#define RESTRICTED      "iPFXAUEOoTtSNCdKLGR" /* the options that only some commands take */
#define ORIGIN_DIGITS   16u
#define STATUS_FAILED   1
#define STATUS_MISUSED  2

static const char usage[] =
    "usage: mqrecover restore      -c broker.conf -i BACKUP [--peers LIST] [--delete-first] [--force] "
    "[--yes]\n"
    "       mqrecover restore      -c broker.conf --from URL [--until TIME] [--origin ID] [--peers LIST] "
    "[--yes]\n"
    "       mqrecover rejoin       -c broker.conf [--force] [--yes]\n"
    "       mqrecover force-quorum -c broker.conf [--peers LIST] [--force] [--yes]\n"
    "       mqrecover export-lost  -c broker.conf -o FILE\n"
    "       mqrecover restore-topic -c broker.conf --topic NAME [--since TIME | --carry] [--to NAME] "
    "[--yes]\n"
    "Run it on a replica's machine while its broker is stopped, as root or as the owner of the store.\n"
    "Only restore-topic works while the group runs, and on any machine.\n"
    "\n"
    "  restore         replace log and state with a backup; on every replica, before any is started\n"
    "  rejoin          begin with an empty store, and get the log from the group\n"
    "  force-quorum    go on with this replica's log alone, after a majority is lost for good\n"
    "  export-lost     save the messages that a promoted site lacks, for mqadmin resendLost\n"
    "  restore-topic   send a topic the deleted or expired messages that the archive still has\n"
    "\n"
    "  -c FILE         the broker's settings; -D KEY=VALUE and MQBROKER_ variables work as for mqbroker\n"
    "  -i BACKUP       a directory or tar file of mqadmin backup, or - for standard input\n"
    "  -o FILE         a new file\n"
    "  --from URL      the group's archive, instead of a backup; the archive* settings say how to open it\n"
    "  --until TIME    restore that moment, and not the newest; --until-entry N names it by its entry\n"
    "  --origin ID     which history to restore, if the archive has several\n"
    "  --topic NAME    the topic to restore; with --to NAME its messages go to another one\n"
    "  --since TIME    what the topic had then, or got later; --since-entry N names an entry instead\n"
    "  --carry         copy what lies in queues that take no more sends, before they are removed\n"
    "  --others-done   a static topic's other broker groups have been restored: copy what was sent to them\n"
    "  --trust-clocks  let store times decide between two broker groups' values of a compacted key\n"
    "  --scratch DIR   room for a copy of the group's state ($TMPDIR, /var/tmp, or the store)\n"
    "  --accessKeyFile FILE, --tlsConfigFile FILE   restore-topic: as for mqadmin\n"
    "  --yes           do it. Without this, the command only checks and says what would be lost\n"
    "  --peers LIST    all replicas of the group from now on, in the syntax of dLegerPeers\n"
    "  --delete-first  restore: if both do not fit, delete the old log before a stream is verified\n"
    "  --force         restore: although retention will delete restored messages\n"
    "                  rejoin: although no leader confirms that the log is not needed\n"
    "                  force-quorum: although this replica lacks older messages that may be unread\n"
    "                  restore-topic: although earlier messages are missing or damaged\n"
    "  --wait SECONDS  how long the other replicas have to answer (2)\n"
    "  -h, --help, -v, --version\n"
    "\n"
    "After an interruption, run the same command again. Exit status: 0 done or checked, 1 refused or "
    "failed,\n"
    "2 wrong options or settings.\n";

/* The letters in `takes` are those of long_options and -i. */
static const struct verb {
    const char *name, *takes;
    int (*run)(struct stopped_store *t, const struct command_options *options, struct err *err);
} verbs[] = {{"restore", "iPFXAUEO", command_restore},
             {"rejoin", "F", command_rejoin},
             {"force-quorum", "PF", command_force_quorum},
             {"export-lost", "o", command_export_lost},
             {"restore-topic", "FOTtSNCGRdKL", command_restore_topic}};

static const struct option long_options[] = {{"yes", no_argument, NULL, 'Y'},
                                             {"force", no_argument, NULL, 'F'},
                                             {"delete-first", no_argument, NULL, 'X'},
                                             {"peers", required_argument, NULL, 'P'},
                                             {"wait", required_argument, NULL, 'W'},
                                             {"help", no_argument, NULL, 'h'},
                                             {"from", required_argument, NULL, 'A'},
                                             {"until", required_argument, NULL, 'U'},
                                             {"until-entry", required_argument, NULL, 'E'},
                                             {"origin", required_argument, NULL, 'O'},
                                             {"topic", required_argument, NULL, 'T'},
                                             {"to", required_argument, NULL, 't'},
                                             {"since", required_argument, NULL, 'S'},
                                             {"since-entry", required_argument, NULL, 'N'},
                                             {"carry", no_argument, NULL, 'C'},
                                             {"others-done", no_argument, NULL, 'G'},
                                             {"trust-clocks", no_argument, NULL, 'R'},
                                             {"scratch", required_argument, NULL, 'd'},
                                             {"accessKeyFile", required_argument, NULL, 'K'},
                                             {"tlsConfigFile", required_argument, NULL, 'L'},
                                             {"version", no_argument, NULL, 'v'},
                                             {NULL, 0, NULL, 0}};

struct arguments {
    const struct verb *verb;
    struct command_options options;
    const char *peers;
    char given[sizeof RESTRICTED];
    const char *values[CHAR_MAX + 1]; /* by option */
    char **settings;                  /* a command line for daemon_start */
    int settings_count;
    bool has_settings, only_prints;
};

static void pass_on(struct arguments *a, const char *word)
{
    a->settings[a->settings_count++] = (char *)word;
}

static int take_moment(const char *name, uint64_t *ms, struct err *err)
{
    struct moment moment;
    if (moment_read(optarg, &moment, err) != 0)
        return err_set(err, ERR_INVALID, "%s: %s", name, err->text);
    *ms = (uint64_t)moment.ms;
    if (*ms > clock_wall_ms()) {
        char now[CLOCK_TEXT_SIZE];
        clock_text(clock_wall_ms(), now);
        return err_set(
            err, ERR_INVALID,
            "%s: %s is in the future; it is now %s. For another time zone, add its offset, such as +08:00",
            name, *moment.understood ? moment.understood : optarg, now);
    }
    if (*moment.understood)
        printf("%s is %s.\n", name, moment.understood);
    return 0;
}

static void take_topic_option(struct command_options *o, int option)
{
    static const char letters[] = "TtdKL";
    const char **texts[] = {&o->topic, &o->to, &o->scratch, &o->key_file, &o->tls_file};
    *texts[strchr(letters, option) - letters] = optarg;
}

static int take_archive_option(struct command_options *o, int option, struct err *err)
{
    int64_t entry;
    if (option == 'A') {
        o->from = optarg;
    } else if (option == 'U' || option == 'S') {
        return take_moment(option == 'U' ? "--until" : "--since", &o->until_ms, err);
    } else if (option == 'E' || option == 'N') {
        if (!str_to_i64(str_of(optarg), &entry) || entry < 1)
            return err_set(err, ERR_INVALID, "--%s-entry: \"%s\" is not the number of an entry",
                           option == 'E' ? "until" : "since", optarg);
        o->until_entry = (uint64_t)entry;
    } else {
        bool is_hex =
            /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): the option has a required value. */
            strlen(optarg) == ORIGIN_DIGITS && strspn(optarg, "0123456789abcdefABCDEF") == ORIGIN_DIGITS;
        o->origin = is_hex ? strtoull(optarg, NULL, 16) : 0;
        if (o->origin == 0)
            return err_set(err, ERR_INVALID, "--origin: \"%s\" is not %u hexadecimal digits", optarg,
                           ORIGIN_DIGITS);
    }
    return 0;
}

static void note_repeat(struct arguments *a, int option)
{
    char name[32] = {'-', (char)option};
    for (const struct option *o = long_options; o->name; o++)
        if (o->val == option)
            snprintf(name, sizeof name, "--%s", o->name);
    option_set(&a->values[option], optarg, "mqrecover", str_of(name));
}

static int take_option(struct arguments *a, int option, const char *word, struct err *err)
{
    int64_t seconds;
    if (strchr(RESTRICTED, option) && !strchr(a->given, option))
        a->given[strlen(a->given)] = (char)option;
    if (optarg && !strchr("cD:?", option)) /* -c and -D add up. */
        note_repeat(a, option);
    switch (option) {
    case 'c':
    case 'D':
        pass_on(a, option == 'c' ? "-c" : "-D");
        pass_on(a, optarg);
        a->has_settings = true;
        return 0;
    case 'h':
    case 'v':
        pass_on(a, option == 'h' ? "--help" : "--version");
        a->only_prints = true;
        return 0;
    case 'i':
        a->options.input = optarg;
        return 0;
    case 'o':
        a->options.output = optarg;
        a->options.confirmed = true;
        return 0;
    case 'T':
    case 't':
    case 'd':
    case 'K':
    case 'L':
        take_topic_option(&a->options, option);
        return 0;
    case 'G':
        a->options.others_restored = true;
        return 0;
    case 'R':
        a->options.trusts_clocks = true;
        return 0;
    case 'C':
        a->options.carries = true;
        return 0;
    case 'S':
    case 'N':
    case 'A':
    case 'U':
    case 'E':
    case 'O':
        return take_archive_option(&a->options, option, err);
    case 'P':
        a->peers = optarg;
        return 0;
    case 'Y':
        a->options.confirmed = true;
        return 0;
    case 'F':
        a->options.force = true;
        return 0;
    case 'X':
        a->options.delete_first = true;
        return 0;
    case 'W':
        if (!spelling_number(str_of(optarg), "seconds", &seconds) || seconds < 1 || seconds > WAIT_MAX_S)
            return err_set(err, ERR_INVALID, "--wait: \"%s\" is not a number from 1 to %d", optarg,
                           WAIT_MAX_S);
        a->options.wait_ms = (uint32_t)seconds * 1000;
        return 0;
    default:
        return err_set(err, ERR_INVALID, "%s \"%s\"",
                       option == ':' ? "no value after option" : "unknown option", word);
    }
}

static int take_verb(struct arguments *a, const char *name, struct err *err)
{
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strcmp(name, verbs[i].name) == 0)
            a->verb = &verbs[i];
    if (!a->verb)
        return err_set(err, ERR_INVALID, "unknown command \"%s\"", name);
    char stray = a->given[strspn(a->given, a->verb->takes)];
    for (const struct option *o = long_options; o->name; o++)
        if (o->val == stray)
            return err_set(err, ERR_INVALID, "%s does not take --%s", name, o->name);
    if (stray != '\0')
        return err_set(err, ERR_INVALID, "%s does not take -%c", name, stray);
    if (strchr(a->verb->takes, 'i') && !a->options.input == !a->options.from)
        return err_set(err, ERR_INVALID, "give the backup with -i, or else the archive with --from");
    if (strchr(a->verb->takes, 'o') && !a->options.output)
        return err_set(err, ERR_INVALID, "give the file with -o");
    if (strchr(a->verb->takes, 'T') && !a->options.topic)
        return err_set(err, ERR_INVALID, "give the topic with --topic");
    if (a->options.carries && strpbrk(a->given, "SNO"))
        return err_set(err, ERR_INVALID,
                       "--carry copies what is there now, so it takes no --since or --origin");
    if (!a->options.from && !a->options.topic && strpbrk(a->given, "UEO"))
        return err_set(err, ERR_INVALID, "--until, --until-entry and --origin need --from");
    return 0;
}

static int parse(struct arguments *a, int argc, char **argv, struct err *err)
{
    int option, rc = 0;
    pass_on(a, "mqrecover");
    opterr = 0;
    while (rc == 0 && (option = getopt_long(argc, argv, ":c:D:i:o:hv", long_options, NULL)) != -1)
        rc = take_option(a, option, argv[optind - 1], err);
    if (rc != 0 || a->only_prints)
        return rc;
    if (optind == argc)
        return err_set(err, ERR_INVALID, "give a command");
    if (optind + 1 < argc)
        return err_set(err, ERR_INVALID, "unexpected argument \"%s\"", argv[optind + 1]);
    return take_verb(a, argv[optind], err);
}

static int read_identity(struct conf *conf, struct identity *id, struct err *err)
{
    struct front front = {.settings = conf->settings};
    *id = (struct identity){0};
    return identity_read(&front, conf, id, err);
}

/* --peers is read as dLegerPeers would be. */
static int read_peers(struct conf *conf, const char *text, const struct stopped_store *t, struct identity *id,
                      struct err *err)
{
    int rc = conf_set(conf, "--peers", STR("dLegerPeers"), str_of(text), err);
    rc = rc != 0 ? rc : read_identity(conf, id, err);
    if (rc != 0)
        return err_set(err, rc, "--peers: %s", err->text);
    unsigned port = t->first.address[members_slot(&t->first, t->self)].port;
    if (id->first.address[members_slot(&id->first, t->self)].port != port)
        return err_set(err, ERR_INVALID,
                       "--peers: n%u needs the port that it has in dLegerPeers, which is %u", t->self - 1,
                       port);
    return 0;
}

static int fail(const struct err *err, int status)
{
    escape_fprintf(stderr, "mqrecover: %s\n", err->text);
    return status;
}

static int run(const struct arguments *a, struct conf *conf)
{
    struct err err;
    if (!a->has_settings && conf_given(conf, "storePathRootDir").len == 0) {
        fputs("mqrecover: give the broker's settings with -c, or its variables with " BROKER_ENV_PREFIX
              "STORE_PATH_ROOT_DIR\n",
              stderr);
        return STATUS_MISUSED;
    }
    struct identity own, wanted;
    if (read_identity(conf, &own, &err) != 0)
        return fail(&err, STATUS_MISUSED);
    struct stopped_store target = {.settings = conf->settings, .self = own.self, .first = own.first};
    if (a->peers && read_peers(conf, a->peers, &target, &wanted, &err) != 0)
        return fail(&err, STATUS_MISUSED);
    struct command_options options = a->options;
    options.peers = a->peers ? &wanted.first : NULL;
    umask(umask(S_IRWXG | S_IRWXO) | S_IRWXO);
    log_set_level(LOG_LEVEL_ERROR);
    int rc = options.topic ? 0 : stopped_store_open(&target, options.confirmed, &err);
    rc = rc != 0 ? rc : a->verb->run(&target, &options, &err);
    if (!options.topic)
        stopped_store_close(&target);
    if (rc != 0)
        return fail(&err, STATUS_FAILED);
    if (!options.confirmed)
        puts("Nothing was changed. To go ahead, run the same command with --yes.");
    return 0;
}

static const struct daemon program = {.name = "mqrecover",
                                      .usage = usage,
                                      .env_prefix = BROKER_ENV_PREFIX,
                                      .namesrv_key = "namesrvAddr",
                                      .complete = container_resolve_self_id};

int main(int argc, char **argv)
{
    /* Each letter of an argument can become a word of the command line that is passed on. */
    size_t words = 2;
    for (int i = 0; i < argc; i++)
        words += strlen(argv[i]) + 1;
    struct arguments a = {
        .options = {.wait_ms = WAIT_DEFAULT_MS, .until_ms = UINT64_MAX, .until_entry = UINT64_MAX},
        .settings = mem_new(words, sizeof(char *))};
    struct settings settings = {0};
    struct conf conf;
    struct err err;
    int status = STATUS_MISUSED;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    conf_init(&conf, settings_rows, settings_row_count, &settings);
    if (parse(&a, argc, argv, &err) != 0)
        escape_fprintf(stderr, "mqrecover: %s\nmqrecover --help lists the commands and options.\n", err.text);
    else
        status = daemon_start(&program, a.settings_count, a.settings, &conf);
    if (status == DAEMON_GO_ON && a.verb)
        status = run(&a, &conf);
    conf_release(&conf);
    free((void *)a.settings);
    return status;
}
