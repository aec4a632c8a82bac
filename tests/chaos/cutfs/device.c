/* device.c - holds requests back while a sync takes its time or the power is off. */
#include "tests/chaos/cutfs/device.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/base/clock.h"
#include "common/base/mem.h"

/* A sync takes long enough for other threads to act meanwhile, and for a cut to fall into it. */
#define SYNC_US 1000u

/* A sync, or the change at which the power went off. */
struct held {
    struct held *next;
    fuse_req_t req;
    uint64_t inode, upto, due_us;
};

struct device device;

static struct held *oldest;
static enum { DISARMED, AWAITS_NAME, COUNTS_DOWN } trigger;
static char trigger_name[NAME_MAX + 1];
static uint64_t changes_left;

static void hold(struct held held)
{
    struct held **link = &oldest;
    while (*link)
        link = &(*link)->next;
    *link = mem_copy(&held, sizeof held);
}

static void answer_oldest(int error)
{
    struct held *held = oldest;
    oldest = held->next;
    fuse_reply_err(held->req, error);
    free(held);
}

void device_arm(const char *name, uint64_t changes)
{
    snprintf(trigger_name, sizeof trigger_name, "%s", name);
    changes_left = changes;
    trigger = AWAITS_NAME;
}

void device_disarm(void)
{
    trigger = DISARMED;
}

bool device_admits(fuse_req_t req, const char *name)
{
    if (trigger == AWAITS_NAME && strstr(name, trigger_name))
        trigger = COUNTS_DOWN;
    if (trigger != COUNTS_DOWN || changes_left-- > 0)
        return true;
    fprintf(stderr, "the power goes off before a change or sync of \"%s\"\n", name);
    device.power = POWER_OFF;
    hold((struct held){.req = req});
    return false;
}

void device_sync(fuse_req_t req, struct node *node)
{
    hold((struct held){NULL, req, node->inode, tree_sync_begin(node), clock_mono_us() + SYNC_US});
}

int64_t device_complete_syncs(void)
{
    while (oldest && device.power == POWER_ON) {
        uint64_t now_us = clock_mono_us();
        if (oldest->due_us > now_us)
            return (int64_t)(oldest->due_us - now_us);
        struct node *node = tree_node(oldest->inode);
        if (node && !device.lies)
            tree_sync_end(node, oldest->upto);
        answer_oldest(0);
    }
    return -1;
}

void device_switch(enum power power)
{
    while (oldest && (device.power != POWER_ON || power != POWER_ON))
        answer_oldest(EIO);
    device.power = power;
    device_disarm();
}
