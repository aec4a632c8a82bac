/* tls_options.h - what one side of TLS is made from; see tls.h. */
#ifndef COMMON_TLS_OPTIONS_H
#define COMMON_TLS_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

/* Whether a server asks its clients for a certificate. One that is shown is always verified. */
enum tls_client_auth { TLS_CLIENT_AUTH_NONE, TLS_CLIENT_AUTH_OPTIONAL, TLS_CLIENT_AUTH_REQUIRE };

/* Texts are copied; NULL and "" both mean "not given". All files are PEM. */
struct tls_options {
    /* Names it in the log and in metrics, such as "server" or "replicas". No two in a process have the same. */
    const char *use;
    bool server;              /* it accepts connections; else it makes them */
    const char *cert_path;    /* our certificate, then the intermediate ones. A client may have none */
    const char *key_path;     /* its private key */
    const char *key_password; /* if the key is encrypted */
    /* The authorities whose certificates we accept. A client without it trusts those of the system; a server that
     * asks for certificates must have it. */
    const char *trust_path;
    const char *protocols; /* only this version: "TLSv1.3" */
    const char *ciphers;   /* only these suites, by IANA's names, with commas between them */
    uint32_t reload_ms;    /* a thread of its own calls tls_reload so often; 0: no thread */

    bool permissive;                  /* server: it serves plain connections as well */
    enum tls_client_auth client_auth; /* server */
    bool http2;              /* A server selects "h2" in ALPN, and refuses clients that offer only others. */
    bool self_signed;        /* A server generates its certificate and key, and has no paths for them. */
    const char *server_name; /* client: every server must have this name, whatever host was called */
    /* Client: the server's certificate need not name the host that we called. For callers that check
     * conn_peer_names themselves. */
    bool any_name;
    bool any_certificate; /* client: nothing is verified, so anybody on the way can pose as the server */
};

#endif
