/*
 * certs.h - certificate authorities and certificates for unit tests, made while the test runs.
 *
 *     struct cert ca = cert_authority(dir, "ca");
 *     struct cert broker = cert_issue(&ca, dir, "broker", "IP:127.0.0.1,DNS:localhost", CERT_DAY_S);
 *     struct tls *server = cert_server(&broker, NULL), *client = cert_client(NULL, &ca);
 *
 * A `struct cert` is only the names of its two files, DIR/NAME.pem and DIR/NAME.key; the test removes the directory
 * (scratch.h). Keys are P-256. Whatever fails ends the test.
 */
#ifndef TESTS_LIB_CERTS_H
#define TESTS_LIB_CERTS_H

#include "common/tls/tls.h"

#define CERT_DAY_S    86400
#define CERT_PATH_MAX 256

struct cert {
    char path[CERT_PATH_MAX], key_path[CERT_PATH_MAX];
};

struct cert cert_authority(const char *dir, const char *name);
/* Good for servers and clients. `names` as OpenSSL writes them: "DNS:a,IP:10.0.0.1,URI:x://y"; may be NULL. It expires
 * in valid_s seconds, which may be negative. */
struct cert cert_issue(const struct cert *ca, const char *dir, const char *name, const char *names,
                       long valid_s);
void cert_encrypt_key(const struct cert *cert, const char *password);

/* An enforcing server. With `clients_ca` it requires a certificate of that authority. One reference. */
struct tls *cert_server(const struct cert *own, const struct cert *clients_ca);
/* A client that verifies chain and name. `own` may be NULL. One reference. */
struct tls *cert_client(const struct cert *own, const struct cert *servers_ca);

#endif
