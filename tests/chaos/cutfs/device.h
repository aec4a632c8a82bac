/*
 * device.h - the power supply of cutfs, the time that its syncs take, and its size.
 *
 * While the power is off no request is answered, so a process cannot react to the cut before it is killed. A killed
 * process ends only when its requests are answered, so after the cut all of them fail until the power is on again.
 */
#ifndef TESTS_CHAOS_CUTFS_DEVICE_H
#define TESTS_CHAOS_CUTFS_DEVICE_H

#define FUSE_USE_VERSION 34
/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): libfuse demands it */
#define _FILE_OFFSET_BITS 64

#include <fuse3/fuse_lowlevel.h>

#include "tests/chaos/cutfs/tree.h"

enum power { POWER_ON, POWER_OFF, POWER_CUT };

struct device {
    enum power power;
    uint64_t capacity_bytes;
    bool lies; /* a sync reports success and makes nothing durable */
};

extern struct device device;

/* The power will go off by itself: `changes` changes after the first one of a file whose name contains `name`. */
void device_arm(const char *name, uint64_t changes);
void device_disarm(void);
/* Call it before each change. False: the power has gone off instead, and the device will answer the request. */
bool device_admits(fuse_req_t req, const char *name);
/* Answers the request when the sync is done. */
void device_sync(fuse_req_t req, struct node *node);
/* Completes the syncs that are due. Returns the microseconds until the next one is, or -1 if there is none. */
int64_t device_complete_syncs(void);
/* Sets the power to POWER_ON or POWER_CUT. Requests that were under way when it went off fail. */
void device_switch(enum power power);

#endif
