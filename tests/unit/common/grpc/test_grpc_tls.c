/* test_grpc_tls.c - the TLS modes of a gRPC port, ALPN, and the self-signed certificate. */
#include <openssl/err.h>

#include "common/tls/tls_settings.h"
#include "tests/lib/certs.h"
#include "tests/lib/scratch.h"
#include "tests/unit/common/grpc/grpc_rig.h"

/* Returns NULL if the handshake fails. Without an authority, the client accepts any certificate. */
static struct client *connect_tls(const char *alpn, const struct cert *authority, const struct cert *own)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (authority) {
        ck_assert(SSL_CTX_load_verify_file(context, authority->path));
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    }
    if (own) {
        ck_assert(SSL_CTX_use_certificate_file(context, own->path, SSL_FILETYPE_PEM));
        ck_assert(SSL_CTX_use_PrivateKey_file(context, own->key_path, SSL_FILETYPE_PEM));
    }
    struct client *client = connect_socket();
    client->ssl = SSL_new(context);
    SSL_CTX_free(context);
    ck_assert_int_eq(SSL_set_alpn_protos(client->ssl, (const uint8_t *)alpn, (unsigned)strlen(alpn)), 0);
    ck_assert(SSL_set_fd(client->ssl, client->fd));
    int rc;
    while ((rc = SSL_connect(client->ssl)) != 1 && SSL_get_error(client->ssl, rc) == SSL_ERROR_WANT_READ)
        loop_turn(loop, 1);
    if (rc == 1)
        return send_preface(client);
    ERR_clear_error();
    close_client(client);
    return NULL;
}

static void assert_served_and_close(struct client *client)
{
    ENSURE(client);
    assert_served(client);
    close_client(client);
}

START_TEST(test_a_self_signed_port_serves_tls_and_plain_text)
{
    struct tls_settings settings = {.mode = TLS_PERMISSIVE};
    start_server((struct grpc_server_options){.tls = &settings, .may_self_sign = true});
    ck_assert(logged_self_signed);
    struct client *client = connect_tls("\x08grpc-exp\x02h2", NULL, NULL);
    ENSURE(client);
    const uint8_t *protocol;
    unsigned len;
    SSL_get0_alpn_selected(client->ssl, &protocol, &len);
    ck_assert(str_is((struct str){(const char *)protocol, len}, "h2"));
    assert_served_and_close(client);
    assert_served_and_close(connect_client());
    ck_assert_ptr_null(connect_tls("\x08http/1.1", NULL, NULL));
}
END_TEST

START_TEST(test_no_certificate_is_generated_unless_mode_and_caller_allow_it)
{
    struct tls_settings settings = {.mode = _i == 0 ? TLS_DISABLED : TLS_PERMISSIVE};
    start_server((struct grpc_server_options){.tls = &settings, .may_self_sign = _i == 0});
    ck_assert(!logged_self_signed);
    ck_assert_ptr_null(connect_tls("\x02h2", NULL, NULL));
    assert_served_and_close(connect_client());
}
END_TEST

START_TEST(test_an_enforcing_port_does_not_open_without_a_certificate)
{
    struct tls_settings settings = {.mode = TLS_ENFORCING};
    struct grpc_server_options options = {.host = "127.0.0.1", .tls = &settings, .may_self_sign = true};
    struct err err;
    ck_assert_int_eq(grpc_server_open(loop, &options, &server, &err), ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(err.text, "certPath"));
}
END_TEST

START_TEST(test_an_enforcing_port_demands_tls_and_a_client_certificate)
{
    char dir[CERT_PATH_MAX / 2];
    scratch_dir(dir, sizeof dir);
    struct cert authority = cert_authority(dir, "ca");
    struct cert broker = cert_issue(&authority, dir, "broker", "IP:127.0.0.1", CERT_DAY_S);
    struct cert application = cert_issue(&authority, dir, "application", "DNS:app.example", CERT_DAY_S);
    struct tls_settings settings = {
        .mode = TLS_ENFORCING,
        .client_auth = TLS_CLIENT_AUTH_REQUIRE,
        .server = {.cert_path = broker.path, .key_path = broker.key_path, .trust_path = authority.path},
    };
    start_server((struct grpc_server_options){.tls = &settings, .may_self_sign = true});
    ck_assert(!logged_self_signed);

    struct client *client = connect_client();
    request(client, "/echo", 1);
    RUN_UNTIL(client, client->closed);
    ck_assert_int_eq(client->goaway, NGHTTP2_INADEQUATE_SECURITY);
    close_client(client);

    /* In TLS 1.3, the refusal follows the client's handshake. */
    client = connect_tls("\x02h2", &authority, NULL);
    ENSURE(client);
    RUN_UNTIL(client, client->closed);
    ERR_clear_error();
    close_client(client);
    ck_assert_uint_eq(service.calls, 0);

    client = connect_tls("\x02h2", &authority, &application);
    ENSURE(client);
    start_call(client, "/stream", NULL, NULL);
    RUN_UNTIL(client, service.call);
    ck_assert_str_eq(conn_peer_names(grpc_call_conn(service.call)), "DNS:app.example");
    assert_served_and_close(client);
}
END_TEST

static void add_tests(TCase *tc)
{
    tcase_add_test(tc, test_an_enforcing_port_does_not_open_without_a_certificate);
    tcase_add_test(tc, test_an_enforcing_port_demands_tls_and_a_client_certificate);
    tcase_add_test(tc, test_a_self_signed_port_serves_tls_and_plain_text);
    tcase_add_loop_test(tc, test_no_certificate_is_generated_unless_mode_and_caller_allow_it, 0, 2);
}

int main(void)
{
    return run_tests("grpc_tls", add_tests);
}
