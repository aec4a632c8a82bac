/*
 * remoting_note.h - a decoded frame as a few hundred bytes without pointers. A network thread decodes and writes this
 * *note*; it travels with the frame to the loop, which gets the command back without parsing anything.
 *
 * A note never leaves the process, so it is trusted.
 */
#ifndef COMMON_REMOTING_NOTE_H
#define COMMON_REMOTING_NOTE_H

#include "common/protocol/remoting.h"

/* Decode `frame`, and write its note into `cap` bytes that are aligned to 4. Returns the note's length; 0 when the
 * frame is malformed or the note does not fit, and then the loop decodes it and says what is wrong. Any thread. */
size_t remoting_note_write(const uint8_t *frame, size_t len, void *note, size_t cap);
/* Fill `cmd` as remoting_decode would, with views into the frame and the note. Both may have been moved. */
void remoting_note_read(const uint8_t *frame, size_t len, const void *note, struct remoting_cmd *cmd);

#endif
