/* identity.c - see identity.h. */
#include "broker/process/startup/identity.h"

#include <arpa/inet.h>
#include <string.h>

#include "broker/cluster/address/own_address.h"
#include "broker/cluster/registration/register.h"
#include "broker/pipeline/config/zones.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/dev/advertised.h"
#include "broker/process/startup/recovery_notes.h"
#include "broker/state/catalogue/table.h"
#include "common/base/log.h"
#include "routes/routes.h"

static void set_address(struct front *f, struct identity *id)
{
    struct own_address own;
    uint16_t port = (uint16_t)f->settings->listen_port;
    own_address_find(f->settings, &own);
    f->store_host = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = own.v4};
    id->own_ip = own.v4;
    addr_join(own.host, port, f->address, sizeof f->address);
}

/* Clients look a message up at the address in its id, so that address should outlive this replica. An id has room for
 * IPv4 only. */
static int use_group_address(struct front *f, const struct identity *id, struct err *err)
{
    const struct settings *s = f->settings;
    struct routes_registration names = {.cluster = str_of(s->cluster_name),
                                        .broker = STR("any"),
                                        .addr = str_of(s->group_address),
                                        .named_addrs = str_of(s->group_advertised)};
    if (routes_check_names(&names, err) != 0)
        return err_set(err, ERR_INVALID, "groupAddress, groupAdvertisedListeners: %s", err->text);
    char host[ADDR_HOST_MAX];
    uint16_t port;
    union addr ip;
    ENSURE(addr_split(names.addr, host, sizeof host, &port) == 0);
    bool is_v4 = addr_numeric(host, port, &ip) && ip.any.sa_family == AF_INET;
    char as_own[sizeof f->address];
    addr_join(host, (uint16_t)s->listen_port, as_own, sizeof as_own);
    bool is_own_host =
        strcmp(as_own, f->address) == 0 || (is_v4 && ip.v4.sin_addr.s_addr == id->own_ip.s_addr);
    if (is_own_host && (port == s->listen_port || s->group_address_mode == GROUP_ADDRESS_FLOATING))
        return err_set(err, ERR_INVALID, "groupAddress: %s is this replica's own address (brokerIP1)",
                       s->group_address);
    if (is_v4)
        f->store_host = ip.v4;
    return 0;
}

static bool is_named_by_settings(const struct conf *conf)
{
    return conf_given(conf, "brokerName").len > 0 || ((const struct settings *)conf->settings)->dev;
}

int identity_read(struct front *f, struct conf *conf, struct identity *id, struct err *err)
{
    struct settings_peer peers[DL_PEERS_MAX];
    int rc = settings_group(f->settings, peers, &id->first.count, &id->self, &id->preferred, err);
    rc = rc != 0 ? rc : zones_complete(conf, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < id->first.count; i++) {
        id->first.id[i] = peers[i].id;
        id->first.voter[i] = true;
        memcpy(id->first.address[i].host, peers[i].host, strlen(peers[i].host));
        id->first.address[i].port = peers[i].port;
    }
    set_address(f, id);
    id->first.mark = register_first_mark(f, id->first.count);
    rc = f->settings->group_address ? use_group_address(f, id, err) : 0;
    if (rc == 0 && f->settings->advertised_address)
        rc = advertised_set(f, conf, str_of(f->settings->advertised_address), err);
    rc = rc != 0 ? rc : settings_name_broker(conf, err);
    char noted[NOTE_MAX_BYTES];
    if (rc == 0 && !is_named_by_settings(conf) && name_note_read(f->settings->store_dir, noted))
        conf_replace(conf, "brokerName", str_of(noted));
    return rc;
}

/* The state overrides the note, because it also comes with a backup. The note serves when there is no checkpoint. */
void identity_keep_name(struct conf *conf, const struct state *state)
{
    const struct settings *s = conf->settings;
    char noted[NOTE_MAX_BYTES];
    bool has_note = name_note_read(s->store_dir, noted);
    if (!is_named_by_settings(conf)) {
        const struct catalogue *catalogue = state_catalogue(state);
        const char *known = catalogue ? catalogue->self : front_name_in_templates(state, s);
        if (known)
            conf_replace(conf, "brokerName", str_of(known));
    } else if (!has_note) {
        return;
    }
    struct err err;
    if ((!has_note || strcmp(noted, s->broker_name) != 0) &&
        name_note_write(s->store_dir, s->broker_name, &err) != 0)
        LOG_WARN("the broker's name is not saved", "name=%s cause=\"%s\"", s->broker_name, err.text);
}
