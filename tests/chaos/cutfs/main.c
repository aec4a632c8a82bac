/*
 * main.c - cutfs, a FUSE file system in memory that forgets what was not synced when its power is cut.
 *
 *     cutfs MOUNTPOINT BYTES
 *
 * It reads one command at a time from standard input, and ends when that does. Each answer is a line with the state of
 * the power (on, off or cut), the bytes in use, and the sector writes and changes of names that all cuts have lost.
 *
 *     state
 *     off                          answer no request any more; kill the processes next
 *     arm CHANGES [NAME]           go off by itself, see device_arm
 *     disarm
 *     cut SEED UNIT KEEP DROP      lose what is not synced (struct cut), and fail all requests; reap the processes next
 *     wipe                         the same, but lose everything
 *     on                           serve again. Straight after `off` nothing is lost, as when a process is killed
 *     lie                          until the next cut, report syncs as done without doing them
 */
#include "tests/chaos/cutfs/operations.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/ensure.h"

#define COMMAND_BYTES 512

static struct losses lost;

static const char *next_word(char **rest)
{
    const char *word = strsep(rest, " \n");
    return word ? word : "";
}

static uint64_t next_number(char **rest)
{
    const char *word = next_word(rest);
    char *end;
    uint64_t number = strtoull(word, &end, 10);
    ENSURE(end != word && *end == '\0');
    return number;
}

static void cut_power(char **rest)
{
    struct cut cut = {.seed = next_number(rest)};
    cut.unit_bytes = (uint32_t)next_number(rest);
    cut.keep_percent = (uint32_t)next_number(rest);
    cut.drop_percent = (uint32_t)next_number(rest);
    ENSURE(cut.unit_bytes > 0);
    fprintf(stderr, "cut %" PRIu64 " %u %u %u\n", cut.seed, cut.unit_bytes, cut.keep_percent,
            cut.drop_percent);
    device_switch(POWER_CUT);
    device.lies = false;
    struct losses now = tree_cut(&cut);
    lost.sectors += now.sectors;
    lost.names += now.names;
}

static void obey(char *rest)
{
    const char *command = next_word(&rest);
    if (!strcmp(command, "off")) {
        device.power = POWER_OFF;
    } else if (!strcmp(command, "arm")) {
        uint64_t changes = next_number(&rest);
        device_arm(next_word(&rest), changes);
    } else if (!strcmp(command, "disarm")) {
        device_disarm();
    } else if (!strcmp(command, "cut")) {
        cut_power(&rest);
    } else if (!strcmp(command, "wipe")) {
        device_switch(POWER_CUT);
        tree_wipe();
    } else if (!strcmp(command, "on")) {
        device_switch(POWER_ON);
    } else if (!strcmp(command, "lie")) {
        device.lies = true;
    } else {
        ENSURE(!strcmp(command, "state"));
    }
    static const char *const names[] = {[POWER_ON] = "on", [POWER_OFF] = "off", [POWER_CUT] = "cut"};
    printf("%s %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", names[device.power], tree_used_bytes(), lost.sectors,
           lost.names);
    fflush(stdout);
}

/* One thread does everything, so no request is half done when a command comes. */
static void serve(struct fuse_session *session)
{
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): the enum is a set of flags. */
    struct fuse_buf request = {0};
    for (;;) {
        int64_t wait_us = device_complete_syncs();
        struct timespec wait = {.tv_nsec = wait_us * 1000};
        struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {fuse_session_fd(session), POLLIN, 0}};
        if (ppoll(fds, device.power == POWER_OFF ? 1 : 2, wait_us < 0 ? NULL : &wait, NULL) <= 0)
            continue;
        if (fds[0].revents) {
            char command[COMMAND_BYTES];
            if (!fgets(command, sizeof command, stdin))
                break;
            obey(command);
            continue;
        }
        int len = fuse_session_receive_buf(session, &request);
        if (len > 0)
            fuse_session_process_buf(session, &request);
        else if (len != -EAGAIN && len != -EINTR)
            break;
    }
    free(request.mem);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fprintf(stderr, "usage: cutfs MOUNTPOINT BYTES\n");
        return 2;
    }
    device.capacity_bytes = next_number(&(char *){argv[2]});
    tree_init();
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    struct fuse_session *session = fuse_session_new(&args, &operations, sizeof operations, NULL);
    fuse_opt_free_args(&args);
    if (!session || fuse_session_mount(session, argv[1]) != 0)
        return 1;
    /* The kernel withdraws the request of a killed process, also between our poll and our read. */
    ENSURE(fcntl(fuse_session_fd(session), F_SETFL, O_NONBLOCK) == 0);
    serve(session);
    device_switch(POWER_CUT);
    fuse_session_unmount(session);
    fuse_session_destroy(session);
    return 0;
}
