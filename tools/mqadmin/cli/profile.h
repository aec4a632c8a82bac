/*
 * profile.h - profiles on disk. A profile is a folder with a profile.conf, which names a cluster's nameservers, a key
 * file, a TLS file and the cluster's id.
 * A profile's name is that of a folder under the user's configuration, or a path with a slash.
 */
#ifndef TOOLS_MQADMIN_PROFILE_H
#define TOOLS_MQADMIN_PROFILE_H

#include <limits.h>

#include "admin/share.h"
#include "common/protocol/cluster_id.h"

#define PROFILE_VARIABLE "LEDGERMQ_PROFILE"
#define PROFILE_NONE     "none" /* No profile has this name, and choosing it turns profiles off. */

/* An empty text is not set. */
struct profile {
    char name[PATH_MAX], folder[PATH_MAX], file[PATH_MAX];
    char namesrv[PATH_MAX], key_file[PATH_MAX], tls_file[PATH_MAX];
    char cluster_id[CLUSTER_ID_DIGITS + 1];
};

/* Fills in the name, folder and file, which need not exist, and clears the rest. */
int profile_locate(const char *name, struct profile *out, struct err *err) MUSTCHECK;
/* Does the same for a profile that must exist. ERR_NOT_FOUND names the nearest one. */
int profile_find(const char *name, struct profile *out, struct err *err) MUSTCHECK;
/* Finds and reads a profile. Relative paths in it are joined to its folder. */
int profile_read(const char *name, struct profile *out, struct err *err) MUSTCHECK;
/* Sets the cluster's id. `text` may be NULL. */
int profile_set_cluster_id(struct profile *p, const char *text, struct err *err) MUSTCHECK;
/* Writes the file of a located profile, and makes its folder. */
int profile_write(const struct profile *p, struct err *err) MUSTCHECK;
/* Returns the sorted names of the user's profiles. The caller clears them. */
struct share_names profile_list(void);

/* Copies the name that `profile use` has stored, or PROFILE_NONE. */
int profile_get_default(char name[PATH_MAX], struct err *err) MUSTCHECK;
/* Stores that name. */
int profile_set_default(const char *name, struct err *err) MUSTCHECK;
/* Copies the name that applies without --profile: that of the variable if it is set, or else the default. */
int profile_get_current(char name[PATH_MAX], struct err *err) MUSTCHECK;

#endif
