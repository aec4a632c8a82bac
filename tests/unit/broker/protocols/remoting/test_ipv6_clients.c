/* test_ipv6_clients.c - IPv6 clients are told apart, and are listed also between replicas of different releases. */
#define RIG_MODULES MODULE_client_handlers
#include "broker/protocols/remoting/handlers.h"
#include "tests/unit/broker/process/rig.h"

/* Rows of PRODUCER_MEMBERS: group, client id, address, port 4321, language and version. */
#define ROW_END    "\x10\xe1\0\0\0\0\0\0\0\7"
#define OLD_ROW    "\1p\1x\0\0\0\0" ROW_END
#define IPV6_ROW   "\1p\1x\0\0\0\0\x20\x01\x0d\xb8\0\0\0\0\0\0\0\0\0\0\0\7" ROW_END
#define SECOND_ROW "\1p\1y\x0a\1\2\3" ROW_END

static union addr address_of(const char *host, uint16_t port)
{
    union addr address;
    ck_assert(addr_numeric(host, port, &address));
    return address;
}

static uint64_t number_of(const char *host, uint16_t port)
{
    return pending_client(&(struct pending){.client = address_of(host, port)});
}

/* Clients with one number would share one turn at long answers. */
START_TEST(each_address_and_port_has_its_own_number)
{
    uint64_t numbers[] = {number_of("2001:db8::7", 1), number_of("2001:db8::7", 2),
                          number_of("2001:db8::8", 1), number_of("2002:db8::7", 1),
                          number_of("10.0.0.7", 1),    number_of("10.0.0.7", 2),
                          number_of("10.0.0.8", 1)};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        for (size_t j = 0; j < i; j++)
            ck_assert_uint_ne(numbers[i], numbers[j]);
}
END_TEST

/* A leader of an older release (_i is 0) does not ask for IPv6 addresses, and could not read rows that have one. */
START_TEST(a_leader_gets_the_rows_that_it_asked_for)
{
    struct client producer = {
        .id = "x", .handle.id = 9, .addr = address_of("2001:db8::7", 4321), .version = 7};
    ck_assert(clients_join(rig.f.clients, CLIENT_PRODUCER, STR("p"), &producer));
    clients_settle(rig.f.clients);
    struct remoting_cmd cmd = {.field_count = _i ? 1 : 0, .fields = {{STR("ipv6"), STR("true")}}};
    handle_producer_members(&(struct request){
        .cmd = &cmd, .reply = rig_client(), .context = &rig.f, .user = rig.m.client_handlers});
    ck_assert(str_eq(rig_answer(0)->body, _i ? STR(IPV6_ROW) : STR(OLD_ROW)));
    ck_assert_int_eq(remoting_bool_or(rig_answer(0), "ipv6", false), _i);
}
END_TEST

/* A follower of an older release (_i is 0) ignores the wish for IPv6 addresses. */
START_TEST(the_leader_reads_the_rows_of_both_releases)
{
    rig.members = (struct dl_members){.count = 2, .id = {SELF, OTHER}};
    rig_ask(1, GET_PRODUCER_CONNECTION_LIST, "producerGroup", "p");
    rig_until(rig.relay_count == 1);
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_JSON, RC_SUCCESS, 0, false);
    out.flag = REMOTING_FLAG_RESPONSE;
    if (_i)
        remoting_put_bool(&out, "ipv6", true);
    struct str rows = _i ? STR(IPV6_ROW SECOND_ROW) : STR(OLD_ROW SECOND_ROW);
    ck_assert_int_eq(remoting_encode(&out, rows.p, rows.len, &frame), 0);
    rig_relay_ends(0, (const char *)frame->data, frame->len);
    buf_unref(frame);
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    struct str list = rig_answer(1)->body, first = str_of(_i ? "[2001:db8::7]:4321" : "0.0.0.0:4321");
    ck_assert(memmem(list.p, list.len, first.p, first.len));
    ck_assert(memmem(list.p, list.len, "10.1.2.3:4321", strlen("10.1.2.3:4321")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ipv6_clients");
    TCase *tc = tcase_create("ipv6_clients");
    tcase_set_timeout(tc, 120);
    tcase_add_checked_fixture(tc, rig_begin, rig_end);
    tcase_add_test(tc, each_address_and_port_has_its_own_number);
    tcase_add_loop_test(tc, a_leader_gets_the_rows_that_it_asked_for, 0, 2);
    tcase_add_loop_test(tc, the_leader_reads_the_rows_of_both_releases, 0, 2);
    suite_add_tcase(suite, tc);
    return rig_main(suite);
}
