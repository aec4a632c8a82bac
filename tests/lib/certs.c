/* certs.c - see certs.h. */
#include "tests/lib/certs.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>

static FILE *opened(const char *path, const char *mode)
{
    FILE *f = fopen(path, mode);
    ENSURE(f);
    return f;
}

static EVP_PKEY *read_key(const struct cert *cert)
{
    FILE *f = opened(cert->key_path, "re");
    EVP_PKEY *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    ENSURE(key);
    fclose(f);
    return key;
}

static X509 *read_certificate(const struct cert *cert)
{
    FILE *f = opened(cert->path, "re");
    X509 *x = PEM_read_X509(f, NULL, NULL, NULL);
    ENSURE(x);
    fclose(f);
    return x;
}

static void write_key(const struct cert *cert, EVP_PKEY *key, const char *password)
{
    FILE *f = opened(cert->key_path, "we");
    ENSURE(PEM_write_PKCS8PrivateKey(f, key, password ? EVP_aes_128_cbc() : NULL, NULL, 0, NULL,
                                     (void *)password));
    fclose(f);
}

static void add_extension(X509 *x, int nid, const char *value)
{
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, NULL, nid, value);
    ENSURE(extension && X509_add_ext(x, extension, -1));
    X509_EXTENSION_free(extension);
}

/* Without `ca` it signs itself. */
struct cert cert_issue(const struct cert *ca, const char *dir, const char *name, const char *names,
                       long valid_s)
{
    static long serial;
    struct cert cert;
    snprintf(cert.path, sizeof cert.path, "%s/%s.pem", dir, name);
    snprintf(cert.key_path, sizeof cert.key_path, "%s/%s.key", dir, name);
    EVP_PKEY *key = EVP_EC_gen("P-256"), *ca_key = ca ? read_key(ca) : NULL;
    X509 *x = X509_new(), *issuer = ca ? read_certificate(ca) : NULL;
    ENSURE(key && x && X509_set_version(x, X509_VERSION_3) && X509_set_pubkey(x, key));
    ENSURE(ASN1_INTEGER_set(X509_get_serialNumber(x), ++serial));
    ENSURE(X509_gmtime_adj(X509_getm_notBefore(x), -2 * CERT_DAY_S));
    ENSURE(X509_gmtime_adj(X509_getm_notAfter(x), valid_s));
    ENSURE(X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC, (const uint8_t *)name, -1,
                                      -1, 0));
    ENSURE(X509_set_issuer_name(x, X509_get_subject_name(ca ? issuer : x)));
    add_extension(x, NID_basic_constraints, ca ? "critical,CA:FALSE" : "critical,CA:TRUE");
    if (names)
        add_extension(x, NID_subject_alt_name, names);
    ENSURE(X509_sign(x, ca ? ca_key : key, EVP_sha256()));

    FILE *f = opened(cert.path, "we");
    ENSURE(PEM_write_X509(f, x));
    fclose(f);
    write_key(&cert, key, NULL);
    X509_free(x);
    X509_free(issuer);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
    return cert;
}

struct cert cert_authority(const char *dir, const char *name)
{
    return cert_issue(NULL, dir, name, NULL, 30 * CERT_DAY_S);
}

void cert_encrypt_key(const struct cert *cert, const char *password)
{
    EVP_PKEY *key = read_key(cert);
    write_key(cert, key, password);
    EVP_PKEY_free(key);
}

static struct tls *side(bool server, const struct cert *own, const struct cert *ca)
{
    struct tls_options options = {
        .server = server,
        .cert_path = own ? own->path : NULL,
        .key_path = own ? own->key_path : NULL,
        .trust_path = ca ? ca->path : NULL,
        .client_auth = ca ? TLS_CLIENT_AUTH_REQUIRE : TLS_CLIENT_AUTH_NONE,
    };
    struct tls *tls;
    struct err err;
    if (tls_new(&options, &tls, &err) != 0)
        fatal("%s", err.text);
    return tls;
}

struct tls *cert_server(const struct cert *own, const struct cert *clients_ca)
{
    return side(true, own, clients_ca);
}

struct tls *cert_client(const struct cert *own, const struct cert *servers_ca)
{
    return side(false, own, servers_ca);
}
