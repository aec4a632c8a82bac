/* replica_settings.c - chooses new addresses, ports and paths, since both brokers run at once, and writes the files. */
#include "tools/mqmigrate/replica_settings.h"

#include <limits.h>
#include <unistd.h>

#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/net/addr.h"
#include "common/text/spelling.h"
#include "tools/mqmigrate/carried_settings.h"
#include "tools/mqmigrate/store/broker_conf.h"
#include "tools/mqmigrate/store/store_path.h"
#include "tools/mqmigrate/users/plain_files.h"

#define REPLICAS         3u
#define FIRST_PORT       21911u /* RocketMQ's defaults and examples use 109xx, 309xx and 409xx. */
#define PORT_BLOCK       100u   /* All ports of the group lie in one such block. */
#define PORT_STEP        10u    /* The distance between the ports of replicas on one machine. */
#define PRINTED_KEYS_MAX 20u    /* Limits the list of keys on the terminal; a running master has hundreds. */

struct layout {
    struct carried_settings carried;
    bool is_local;
    char hosts[REPLICAS][ADDR_HOST_MAX];
    uint32_t ports[REPLICAS]; /* These are for clients. Raft has the next one, and HTTP the one after it. */
    char directory[PATH_MAX];
    struct plain_files acl_files; /* If there are any, the replicas get copies and a home of their own. */
};

static const char *setting(const struct layout *l, const char *key)
{
    return carried_settings_get(&l->carried, key);
}

/* ---- Machines and ports ---- */

static int parse_hosts(struct layout *l, const char *hosts, struct err *err)
{
    struct str rest = str_of(hosts);
    bool is_valid = true;
    for (uint32_t i = 0; i < REPLICAS; i++)
        is_valid = is_valid && addr_host(str_trim(str_cut(&rest, ',')), l->hosts[i]);
    if (is_valid && rest.len == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "--hosts needs three host names or addresses with commas and no ports, not %s", hosts);
}

static bool uses_block(const struct layout *l, uint32_t port)
{
    static const char *const keys[] = {"listenPort",  "haListenPort",   "dLegerPeers",
                                       "namesrvAddr", "controllerAddr", "metricsPromExporterPort"};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const char *text = setting(l, keys[i]);
        for (char *end; text && (text = strpbrk(text, "0123456789")); text = end)
            if (strtoul(text, &end, 10) / PORT_BLOCK == port / PORT_BLOCK)
                return true;
    }
    return false;
}

static void choose_ports(struct layout *l)
{
    uint32_t port = FIRST_PORT;
    while (uses_block(l, port))
        port += PORT_BLOCK;
    for (uint32_t i = 0; i < REPLICAS; i++) {
        l->ports[i] = port;
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (strcmp(l->hosts[i], l->hosts[earlier]) == 0 ||
                (addr_is_loopback(l->hosts[i]) && addr_is_loopback(l->hosts[earlier])))
                l->ports[i] += PORT_STEP;
    }
}

/* ---- Files ---- */

/* Returns the directory of the files of ACL 1.0, or NULL if that is off. RocketMQ's scripts pass it in a variable. */
static const char *acl_home(const struct layout *l)
{
    if (spelling_switch(str_of(setting(l, "aclEnable"))) != SPELLING_TRUE)
        return NULL;
    const char *home = setting(l, "rocketmqHome");
    home = home ? home : getenv("ROCKETMQ_HOME");
    if (home && home[0] != '\0' && l->acl_files.count == 0)
        return home;
    return l->is_local ? l->directory : "/etc/ledgermq";
}

static void put_replica(const struct layout *l, uint32_t number, struct bld *text)
{
    bld_fmt(text, "# Replica n%u of three. `mqbroker -p` explains all settings.\n", number);
    bld_fmt(
        text,
        "# The group serves no client until mqmigrate has committed the migration.\nawaitMigration=true\n");
    bld_fmt(text, "dLegerSelfId=n%u\ndLegerPeers=", number);
    for (uint32_t i = 0; i < REPLICAS; i++) {
        char address[ADDR_HOST_MAX + sizeof "[]:65535"];
        addr_join(l->hosts[i], (uint16_t)(l->ports[i] + 1), address, sizeof address);
        bld_fmt(text, "n%u-%s%c", i, address, i + 1 < REPLICAS ? ';' : '\n');
    }
    /* Without brokerIP1 a replica finds its machine's address, which need not be RocketMQ's. */
    const char *former = setting(l, "brokerIP1");
    if (!l->is_local || (former && addr_is_loopback(former)))
        broker_conf_put(text, "brokerIP1", l->hosts[number]);
    bld_fmt(text, "listenPort=%u\nhttpPort=%u\n", l->ports[number], l->ports[number] + 2);
    const char *parent = l->is_local ? l->directory : "/var/lib/ledgermq";
    broker_conf_put(text, "storePathRootDir",
                    store_path("%s/%s-n%u", parent, setting(l, "brokerName"), number).text);
    const char *home = acl_home(l);
    if (home && !setting(l, "rocketmqHome"))
        broker_conf_put(text, "rocketmqHome", home);
    bld_fmt(text, "# Message groups keep their queues. With proxyMode=local, this must be PROXY_LOCAL.\n"
                  "grpcMessageGroupPlacement=PROXY_CLUSTER\n");
    bld_fmt(text, "\n# These come from RocketMQ.\n");
    bld_str(text, buf_str(l->carried.lines.b));
}

/* The list of keys follows the replicas' files. */
static struct store_path file_path(const struct layout *l, uint32_t number)
{
    return number < REPLICAS ? store_path("%s/broker-n%u.conf", l->directory, number)
                             : store_path("%s/left-out.txt", l->directory);
}

static int write_files(const struct layout *l, struct err *err)
{
    for (uint32_t number = 0; number <= REPLICAS; number++) {
        struct bld text = bld_of(SIZE_MAX);
        if (number < REPLICAS)
            put_replica(l, number, &text);
        struct str bytes = buf_str(number < REPLICAS ? text.b : l->carried.left_out.b);
        int rc = store_path_create(file_path(l, number).text, bytes, bytes.len,
                                   l->carried.has_secret ? 0600 : 0644, err);
        bld_drop(&text);
        if (rc == 0)
            continue;
        while (number-- > 0)
            unlink(file_path(l, number).text);
        return rc;
    }
    return 0;
}

static void print_summary(const struct layout *l)
{
    for (uint32_t i = 0; i < REPLICAS; i++)
        escape_printf("Wrote %s for %s, port %u.\n", file_path(l, i).text, l->hosts[i], l->ports[i]);
    escape_printf("Keys of RocketMQ that are not carried over: %u, listed in %s\n", l->carried.left_out_count,
                  file_path(l, REPLICAS).text);
    for (struct str rest = buf_str(l->carried.left_out.b);
         rest.len > 0 && l->carried.left_out_count <= PRINTED_KEYS_MAX;) {
        struct str key = str_cut(&rest, '\n');
        printf("  %.*s%s", (int)key.len, key.p, rest.len > 0 ? "" : "\n");
    }
    if (!setting(l, "namesrvAddr"))
        puts("RocketMQ's settings have no namesrvAddr. If it got that from -n or NAMESRV_ADDR, add it to the "
             "files.");
    const char *home = acl_home(l);
    if (l->acl_files.count > 0)
        escape_printf("Copied the files of ACL 1.0 to %s/conf. The replicas read them in %s/conf; make later "
                      "changes on both sides.\n",
                      l->directory, home);
    else if (home)
        escape_printf(
            "Each replica needs RocketMQ's conf/plain_acl.yml and conf/acl below its rocketmqHome, %s\n",
            home);
    puts("TLS and the gRPC port are not in broker.conf. Add them to the files if your clients use them.");
}

int replica_settings_write(struct source *source, const struct options *o, uint64_t largest_body_bytes,
                           struct err *err)
{
    const char *directory = o->out, *hosts = o->hosts;
    struct layout l = {.carried = {.source = source, .nameservers = o->namesrv}, .is_local = !hosts};
    if (!setting(&l, "brokerName"))
        return err_set(
            err, ERR_INVALID,
            "--out needs --brokerConf with a brokerName; without one, RocketMQ has used its host's name");
    /* Unreadable ACL files are not copied; users_plan has printed the cause. */
    if (acl_home(&l) &&
        plain_files_read(&l.acl_files, setting(&l, "rocketmqHome"), o->source_credentials, err) != 0)
        plain_files_release(&l.acl_files);
    l.carried.omits_home = l.acl_files.count > 0;
    int rc = parse_hosts(&l, hosts ? hosts : "127.0.0.1,127.0.0.1,127.0.0.1", err);
    rc = rc != 0 ? rc : carried_settings_convert(&l.carried, largest_body_bytes, err);
    struct store_path folder = store_path("%s/", directory);
    rc = rc != 0 ? rc : folders_make_with_mode(folder.text, 0755, err);
    if (rc == 0 && !realpath(directory, l.directory))
        rc = store_path_error(directory, err);
    if (rc == 0 && l.acl_files.count > 0)
        rc = plain_files_write(&l.acl_files, l.directory, err);
    if (rc == 0) {
        choose_ports(&l);
        rc = write_files(&l, err);
    }
    if (rc == 0)
        print_summary(&l);
    plain_files_release(&l.acl_files);
    carried_settings_release(&l.carried);
    return rc;
}
