/* tls_authorities.h - finds the system's certificate authorities for an OpenSSL that was built for another system. */
#ifndef COMMON_TLS_AUTHORITIES_H
#define COMMON_TLS_AUTHORITIES_H

/* Returns the path of this distribution's bundle, as a constant. Returns NULL if OpenSSL's own default applies:
 * SSL_CERT_FILE is set, its default file exists, or no bundle is found. Any thread; it waits for the disk. */
const char *tls_authorities_file(void);

#endif
