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

int cluster_id_read(struct str text, uint64_t *id, struct err *err)
{
    *id = cluster_id_parse(text);
    if (*id != 0)
        return 0;
    return err_set(err, ERR_INVALID, "clusterId: \"%.*s\" must be %u hexadecimal digits, and not all 0",
                   text.len < 80 ? (int)text.len : 80, text.len > 0 ? text.p : "", CLUSTER_ID_DIGITS);
}
