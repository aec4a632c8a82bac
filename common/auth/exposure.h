/*
 * exposure.h - the ways in which a broker can be open to the network, by the names and in the words that its log,
 * /readyz, mqadmin and the console share. broker/pipeline/config/exposed.h decides which of them hold.
 */
#ifndef COMMON_EXPOSURE_H
#define COMMON_EXPOSURE_H

enum exposure { EXPOSURE_ACCESS, EXPOSURE_REPLICA_PORT, EXPOSURE_CLEAR_TEXT, EXPOSURES };

struct exposure_words {
    const char *name;
    /* Its key in the answer to GET_BROKER_RUNTIME_INFO, with the value "true" or "false". */
    const char *figure;
    const char *weight; /* "alarm" or "note" */
    const char *meaning, *remedy;
};

extern const struct exposure_words exposure_words[EXPOSURES];

#endif
