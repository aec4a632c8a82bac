/* tls_self_signed.c - generates a self-signed certificate in memory. Nothing is written to the disk. */
#include "common/tls/tls_self_signed.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#define BACKDATED_DAYS 1    /* A client's clock may be this far behind. */
#define VALID_DAYS     3650 /* The certificate must outlast the process. */
#define SERIAL_BITS    127

static bool set_random_serial(X509 *cert)
{
    BIGNUM *serial = BN_new();
    bool ok = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert));
    BN_free(serial);
    return ok;
}

static bool fill_and_sign(X509 *cert, EVP_PKEY *key)
{
    static const uint8_t common_name[] = "LedgerMQ self-signed";
    X509_NAME *name = X509_get_subject_name(cert);
    return X509_set_version(cert, X509_VERSION_3) && set_random_serial(cert) &&
           X509_time_adj_ex(X509_getm_notBefore(cert), -BACKDATED_DAYS, 0, NULL) &&
           X509_time_adj_ex(X509_getm_notAfter(cert), VALID_DAYS, 0, NULL) &&
           X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, common_name, -1, -1, 0) &&
           X509_set_issuer_name(cert, name) && X509_set_pubkey(cert, key) &&
           X509_sign(cert, key, EVP_sha256()) > 0;
}

static struct buf *copy_text(BIO *bio)
{
    char *text = NULL;
    long len = BIO_get_mem_data(bio, &text);
    return buf_copy(text, (size_t)len);
}

int tls_self_signed(struct buf **cert_pem, struct buf **key_pem, struct err *err)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    BIO *cert_out = BIO_new(BIO_s_mem()), *key_out = BIO_new(BIO_s_mem());
    bool ok = key && cert && cert_out && key_out && fill_and_sign(cert, key) &&
              PEM_write_bio_X509(cert_out, cert) &&
              PEM_write_bio_PrivateKey(key_out, key, NULL, NULL, 0, NULL, NULL);
    if (ok) {
        *cert_pem = copy_text(cert_out);
        *key_pem = copy_text(key_out);
    }
    BIO_free(key_out);
    BIO_free(cert_out);
    X509_free(cert);
    EVP_PKEY_free(key);
    if (ok)
        return 0;
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return err_set(err, ERR_IO, "OpenSSL cannot generate a self-signed certificate: %s",
                   reason ? reason : "no reason given");
}
