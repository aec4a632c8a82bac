/*
 * cluster_id.h - the random number that tells a cluster from others of its name, and the fields that carry it
 * (docs/internals/formats/catalogue.md). It is written as 16 hexadecimal digits, and 0 stands for none.
 */
#ifndef COMMON_CLUSTER_ID_H
#define COMMON_CLUSTER_ID_H

#include "common/base/buf.h"
#include "common/base/err.h"

#define CLUSTER_ID_DIGITS 16u

/* The name of the setting, of the key in a broker's status, and of the field in a registration. */
#define FIELD_CLUSTER_ID "clusterId"

/* These are further fields of a registration; routes.h explains them. */
#define FIELD_WAS_ACCEPTED  "wasAccepted"
#define FIELD_WAS_REFUSED   "wasRefused"
#define FIELD_WAS_ELSEWHERE "wasElsewhere"
#define FIELD_GROUP_EPOCH   "epoch"
#define FIELD_SOLE_VOTER    "soleVoter"
#define FIELD_IS_COPY       "isCopy" /* A refusal has it too. */
/* A nameserver or a broker sets this in a response if it takes the sender for a stranger. */
#define FIELD_STRANGER "lmqStranger"

/* A nameserver sets this in its list of groups while it is so new that running ones may be missing. */
#define FIELD_IS_EARLY "isEarly"

/* A nameserver lists the brokers that it refuses under this key, each with one of the two kinds. */
#define KEY_STRANGERS          "strangers"
#define STRANGER_OTHER_CLUSTER "otherCluster"
#define STRANGER_SAME_NAME     "sameName"

struct cluster_id_text {
    char text[CLUSTER_ID_DIGITS + 1];
};

/* The text is empty for 0. */
struct cluster_id_text cluster_id_text(uint64_t id);
/* Returns 0 unless the text is an id. */
uint64_t cluster_id_parse(struct str text);
/* The same, but ERR_INVALID says what an id looks like. */
int cluster_id_read(struct str text, uint64_t *id, struct err *err) MUSTCHECK;

#endif
