/*
 * login.h - from a client's options about keys and TLS, and from the environment, to its credentials.
 * docs/clients/c/settings.md is the reference. For the library and for the tools. Any thread; it waits for the disk.
 */
#ifndef CLIENT_LOGIN_H
#define CLIENT_LOGIN_H

#include "common/auth/credentials.h"

#define LOGIN_PATH_MAX 512u

/* An empty text is not set. Wipe it before its memory goes. */
struct login {
    struct access_key key;
    char key_file[LOGIN_PATH_MAX];
    char use_tls[8], auth_server[8];
    char tls_file[LOGIN_PATH_MAX], trust_path[LOGIN_PATH_MAX], cert_path[LOGIN_PATH_MAX],
        key_path[LOGIN_PATH_MAX];
    char key_password[256], server_name[256];
};

/* For a program that runs long: the files are followed. *out is NULL when nothing is set. The errors are those of
 * credentials_new and tls_new. */
int login_open(const struct login *given, struct credentials **out, struct err *err) MUSTCHECK;
/* For a tool with the options --accessKeyFile and --tlsConfigFile; each may be NULL. The files are read once. Warnings
 * are printed on stderr, behind the tool's name. The process leaves no core dump once it holds a secret (secret.h). */
int login_open_for_tool(const char *tool, const char *key_file, const char *tls_file,
                        struct credentials **out, struct err *err) MUSTCHECK;

#endif
