/* tls_authorities.c - the places where distributions keep their bundle of certificate authorities. */
#include "common/tls/tls_authorities.h"

#include <openssl/x509.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

const char *tls_authorities_file(void)
{
    static const char *const bundles[] = {
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* the RHEL family */
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    };
    if (secure_getenv(X509_get_default_cert_file_env()) || access(X509_get_default_cert_file(), F_OK) == 0)
        return NULL;
    for (size_t i = 0; i < sizeof bundles / sizeof bundles[0]; i++) {
        struct stat file;
        if (stat(bundles[i], &file) == 0 && file.st_size > 0 && access(bundles[i], R_OK) == 0)
            return bundles[i];
    }
    return NULL;
}
