/* doctor.c - doctor prints the findings of admin/doctor/doctor.h, and supportBundle saves admin/support/bundle.h. */
#include "admin/doctor/doctor.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/support/bundle.h"
#include "tools/mqadmin/cli/report.h"

#define EXIT_WARNING  3
#define EXIT_CRITICAL 4

static int read_ignored(const struct admin *a, bool ignored[DOCTOR_CHECKS], struct err *err)
{
    const char *list = admin_has(a, 'i') ? admin_value(a, 'i') : "";
    for (struct str name; admin_next_item(&list, ", ", &name);) {
        enum doctor_check check = doctor_check_named(name);
        if (check == DOCTOR_CHECKS)
            return err_set(err, ERR_INVALID, "--ignore: there is no check \"%.*s\"", (int)name.len, name.p);
        ignored[check] = true;
    }
    return 0;
}

static void print_part(struct admin *a, const char *label, const char *text)
{
    if (text[0] != '\0')
        report_note_str(a, label, str_of(text));
}

static void print_finding(struct admin *a, const struct doctor_finding *f)
{
    char text[DOCTOR_TEXT_MAX];
    report_note(a, "%-8s  %s", doctor_severity_name(f->severity), doctor_check_name(f->check));
    print_part(a, "  ", f->place.broker);
    print_part(a, "  ", f->place.replica);
    print_part(a, "  ", f->place.address);
    print_part(a, "\n          ", doctor_seen(f, text));
    print_part(a, "\n          Fix: ", doctor_fix(f, text));
    report_note(a, "\n\n");
}

static void print_report(struct admin *a, const struct doctor_report *r)
{
    if (a->json) {
        struct admin_out json;
        admin_out_begin(&json);
        doctor_report_write(r, &json.w);
        admin_out_print(&json);
        return;
    }
    for (uint32_t i = 0; i < r->count; i++)
        print_finding(a, &r->findings[i]);
    if (r->is_development)
        report_note(a,
                    "This is a development broker, so replicas, backups and addresses were not checked.\n");
    report_note(a, "Nameservers: %u, groups: %u, replicas: %u. Critical: %u, warnings: %u, notes: %u.\n",
                r->nameservers, r->groups, r->replicas, doctor_report_count(r, DOCTOR_CRITICAL),
                doctor_report_count(r, DOCTOR_WARNING), doctor_report_count(r, DOCTOR_NOTE));
}

static int doctor(struct admin *a, struct err *err)
{
    bool ignored[DOCTOR_CHECKS] = {0};
    int64_t backup_hours;
    struct doctor_facts facts;
    int rc = read_ignored(a, ignored, err);
    rc = rc != 0 ? rc
                 : admin_quantity(a, 'B', "hours", DOCTOR_BACKUP_HOURS, 1, DOCTOR_BACKUP_HOURS_MAX,
                                  &backup_hours, err);
    rc = rc != 0 ? rc : doctor_facts_collect(a->site, admin_value(a, 'c'), &facts, err);
    if (rc != 0)
        return rc;
    struct doctor_report report = doctor_examine(&facts, backup_hours);
    doctor_facts_release(&facts);
    for (enum doctor_check check = 0; check < DOCTOR_CHECKS; check++)
        if (ignored[check])
            doctor_report_drop(&report, check);
    print_report(a, &report);
    a->exit_status = doctor_report_count(&report, DOCTOR_CRITICAL) > 0  ? EXIT_CRITICAL
                     : doctor_report_count(&report, DOCTOR_WARNING) > 0 ? EXIT_WARNING
                                                                        : EXIT_SUCCESS;
    free(report.findings);
    return 0;
}

/* Without VERB_NAMESRV, because nameservers that do not answer are a finding. */
static const struct admin_verb doctor_verb = {
    "doctor",
    "Check a cluster and say what to fix; exit status 3 for warnings, 4 for critical findings",
    doctor,
    VERB_READS,
    {{'c', "clusterName", OPT_VALUE, "the groups of this cluster only"},
     {'B', "backupHours", OPT_VALUE, "how old the last backup of a group may be (48)"},
     {'i', "ignore", OPT_VALUE | LIST_COMMAS, "checks to leave out, such as noBackup,clearText"}}};

static void print_gap(const char *server, const char *cause)
{
    report_notice("the bundle lacks the log of %s: %s", server, cause);
}

/* An earlier bundle may be the only record of an incident, so no file is replaced. */
static int save_bundle(struct admin *a, struct str json, struct err *err)
{
    const char *path = admin_has(a, 'o') ? admin_value(a, 'o') : BUNDLE_FILE_NAME;
    if (strcmp(path, "-") == 0) {
        admin_print_pretty(json, stdout);
        return 0;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");
    if (!file)
        return err_set(err, ERR_IO, "%s: %s; name another file with -o", path, strerror(errno));
    admin_print_pretty(json, file);
    bool has_failed = ferror(file);
    if (fclose(file) != 0 || has_failed) {
        int rc = err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
        unlink(path);
        return rc;
    }
    report_done(a, path, "wrote %s", path);
    return 0;
}

static int support_bundle(struct admin *a, struct err *err)
{
    struct admin_out json;
    admin_out_begin(&json);
    struct bundle bundle = {a->site, admin_value(a, 'c'), &json.w, ADMIN_OUT_MAX / 2, print_gap};
    jw_object(&json.w);
    int rc = bundle_put_cluster(&bundle, err);
    jw_end_object(&json.w);
    rc = rc != 0 ? rc : save_bundle(a, admin_out_text(&json), err);
    bld_drop(&json.text);
    return rc;
}

static const struct admin_verb support_bundle_verb = {
    "supportBundle",
    "Save the versions, settings, findings, metrics and recent logs of all servers, without secrets",
    support_bundle,
    VERB_READS,
    {{'c', "clusterName", OPT_VALUE, "the groups of this cluster only"},
     {'o', "output", OPT_VALUE, "a new file, or - for standard output (" BUNDLE_FILE_NAME ")"}}};

const struct admin_subject doctor_verbs = {"Checking a cluster", {&doctor_verb, &support_bundle_verb}};
