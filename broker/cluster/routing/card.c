/* card.c - see card.h. */
#include "broker/cluster/routing/card.h"

#include "common/json/json_put.h"
#include "common/net/addr.h"
#include "routes/routes.h"

void card_write(struct jw *w, const struct card *card)
{
    jw_object(w);
    jw_put_str(w, "cluster", card->cluster);
    jw_put_str(w, "brokerName", card->broker);
    jw_put_str(w, "address", card->address);
    if (card->listeners.len > 0)
        jw_put_str(w, "listeners", card->listeners);
    if (card->grpc.len > 0)
        jw_put_str(w, "grpc", card->grpc);
    jw_put_i64(w, "mark", card->mark);
    jw_put_i64(w, "id", card->id);
    jw_end_object(w);
}

int card_check(const struct card *card, struct err *err)
{
    if (card->grpc.len >= ADDRESSES_TEXT_MAX)
        return err_set(err, ERR_INVALID, "a gRPC address has at most %u bytes", ADDRESSES_TEXT_MAX - 1);
    struct routes_registration names = {.cluster = card->cluster,
                                        .broker = card->broker,
                                        .addr = card->address,
                                        .named_addrs = card->listeners};
    return routes_check_names(&names, err);
}

int card_read(const struct json *node, struct card *card, struct err *err)
{
    int64_t mark = json_get_i64(node, "mark", 0), id = json_get_i64(node, "id", 0);
    *card = (struct card){.cluster = json_get_str(node, "cluster"),
                          .broker = json_get_str(node, "brokerName"),
                          .address = json_get_str(node, "address"),
                          .listeners = json_get_str(node, "listeners"),
                          .grpc = json_get_str(node, "grpc"),
                          .mark = (uint32_t)mark,
                          .id = (uint32_t)id};
    if (mark != card->mark || id != card->id)
        return err_set(err, ERR_INVALID, "mark %lld or id %lld is not 0..4294967295", (long long)mark,
                       (long long)id);
    return card_check(card, err);
}

bool card_fits(const struct card *card, const struct card *wanted)
{
    return str_eq(card->broker, wanted->broker) && (wanted->mark == 0 || wanted->mark == card->mark) &&
           (wanted->id == 0 || wanted->id == card->id);
}
