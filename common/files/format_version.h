/*
 * format_version.h - the version of a stored JSON or text file. docs/internals/formats/README.md lists the formats.
 *
 * A JSON object has it in the member "formatVersion", and a text file in the line "# formatVersion N". A file without
 * one has version 1. Raise a format's version when an older program would misread it; a member that may be ignored
 * needs none. Check the version before anything else, since a newer file may have another layout.
 *
 * The checks return ERR_VERSION for a version above `newest`, and ERR_MALFORMED for one that is not a positive whole
 * number. The caller adds the name of the file. Any thread.
 */
#ifndef COMMON_FORMAT_VERSION_H
#define COMMON_FORMAT_VERSION_H

#include "common/json/json.h"

#define FORMAT_VERSION_KEY  "formatVersion"
#define FORMAT_VERSION_MARK "# " FORMAT_VERSION_KEY " "
#define FORMAT_VERSION_LINE FORMAT_VERSION_MARK "%u\n" /* for printf */

/* `number` is the version as the file spells it. */
int format_version_check(struct str number, uint32_t newest, struct err *err) MUSTCHECK;
int format_version_check_json(const struct json *object, uint32_t newest, struct err *err) MUSTCHECK;
/* Any line of the text may have it, because people put their own comments on top of a file. */
int format_version_check_text(struct str text, uint32_t newest, struct err *err) MUSTCHECK;

#endif
