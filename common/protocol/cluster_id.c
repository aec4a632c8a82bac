/* cluster_id.c - converts between a cluster's id and its text. */
#include "common/protocol/cluster_id.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct cluster_id_text cluster_id_text(uint64_t id)
{
    struct cluster_id_text out = {""};
    if (id != 0)
        snprintf(out.text, sizeof out.text, "%016" PRIx64, id);
    return out;
}

uint64_t cluster_id_parse(struct str text)
{
    struct cluster_id_text copy;
    if (text.len != CLUSTER_ID_DIGITS || !str_copy(text, copy.text, sizeof copy.text))
        return 0;
    for (size_t i = 0; i < text.len; i++)
        if (!isxdigit((unsigned char)text.p[i]))
            return 0;
    return strtoull(copy.text, NULL, 16);
}
