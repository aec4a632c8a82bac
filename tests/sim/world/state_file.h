/*
 * state_file.h - stands in for LMDB and the files of index blocks, which cannot run on a fake disk.
 *
 * A checkpoint is one in memory (tests/lib/memory_checkpoint.h), whose writes are atomic and durable. It belongs to
 * the file data.mdb in its directory, so it is renamed, replaced and lost with that file. The file itself holds what
 * the checkpoint began with: nothing, or the pairs and blocks of a snapshot, with a checksum.
 * Each `id` is that of a machine (replica_machine).
 */
#ifndef TESTS_SIM_STATE_FILE_H
#define TESTS_SIM_STATE_FILE_H

#include "tests/lib/memory_checkpoint.h"
#include "tests/sim/world/world.h"

/* The checkpoint that this replica has opened last; NULL: none. */
struct memory_checkpoint *state_file_of(dl_peer_t id);
/* Its process has died: nothing is written until it is opened again. */
void state_file_close(dl_peer_t id);
/* Bytes of its pairs and blocks. */
uint64_t state_file_bytes(dl_peer_t id);
/* Its pairs are damaged: whoever checks or copies them is told so. */
void state_file_rot(dl_peer_t id);
bool state_file_is_rotten(dl_peer_t id);
/* Its disk is gone. */
void state_file_forget(dl_peer_t id);

#endif
