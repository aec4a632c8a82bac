/*
 * commands.h - applies consumers' commits and operators' resets to the table of offsets.
 *
 * An operator's reset leaves a mark at each offset that it sets. A commit that does not name the mark was taken by the
 * leader before the reset was applied, and changes nothing.
 */
#ifndef BROKER_STATE_OFFSETS_COMMANDS_H
#define BROKER_STATE_OFFSETS_COMMANDS_H

#include "broker/state/internal.h"

/* These apply CMD_OFFSETS_COMMIT and CMD_OFFSETS_RESET for offsets_table. */
void offset_commands_apply_commit(struct state *s, const struct entry *e, const ProtobufCMessage *msg);
void offset_commands_apply_reset(struct state *s, const struct entry *e, const ProtobufCMessage *msg);

#endif
