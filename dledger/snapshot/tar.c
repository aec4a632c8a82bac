/* tar.c - encodes and decodes the header of a tar entry; see tar.h. */
#include "dledger/snapshot/tar.h"

#include <stdio.h>
#include <string.h>

#define BINARY_NUMBER 0x80u /* as the first byte of a number: the others are big-endian */

struct header {
    char name[100];
    uint8_t mode[8], uid[8], gid[8], size[12], modified[12], checksum[8];
    char type, link[100], magic[6], version[2], user[32], group[32], major[8], minor[8], prefix[155],
        rest[12];
};
_Static_assert(sizeof(struct header) == TAR_BLOCK_BYTES, "a header is one block");

static void put_number(uint8_t *field, size_t len, uint64_t value)
{
    if (value >> 3 * (len - 1) == 0) {
        for (size_t i = len - 1; i-- > 0; value >>= 3)
            field[i] = (uint8_t)('0' + (value & 7));
        return;
    }
    for (size_t i = len; i-- > 1; value >>= 8)
        field[i] = (uint8_t)value;
    field[0] = BINARY_NUMBER;
}

static bool get_number(const uint8_t *field, size_t len, uint64_t *value)
{
    size_t at = 0;
    *value = 0;
    if (field[0] == BINARY_NUMBER) {
        for (at = 1; at < len && *value >> 56 == 0; at++)
            *value = *value << 8 | field[at];
        return at == len;
    }
    while (at < len && field[at] == ' ')
        at++;
    for (; at < len && field[at] >= '0' && field[at] <= '7'; at++)
        *value = *value << 3 | (uint64_t)(field[at] - '0');
    return at == len || field[at] == '\0' || field[at] == ' ';
}

/* The sum of all bytes, with blanks in place of the checksum. */
static uint64_t checksum_of(struct header h)
{
    uint64_t sum = 0;
    memset(h.checksum, ' ', sizeof h.checksum);
    for (size_t i = 0; i < sizeof h; i++)
        sum += ((const uint8_t *)&h)[i];
    return sum;
}

void tar_header_encode(uint8_t block[TAR_BLOCK_BYTES], const struct tar_entry *entry, uint64_t modified_s)
{
    bool is_file = entry->kind == TAR_FILE;
    struct header h = {.type = is_file ? '0' : '5', .magic = "ustar", .version = {'0', '0'}};
    size_t len = strlen(entry->name);
    ENSURE(len < sizeof h.name);
    memcpy(h.name, entry->name, len);
    put_number(h.mode, sizeof h.mode, is_file ? 0600 : 0700);
    put_number(h.uid, sizeof h.uid, 0);
    put_number(h.gid, sizeof h.gid, 0);
    put_number(h.size, sizeof h.size, entry->size);
    put_number(h.modified, sizeof h.modified, modified_s);
    put_number(h.checksum, sizeof h.checksum - 1, checksum_of(h));
    h.checksum[sizeof h.checksum - 1] = ' ';
    memcpy(block, &h, sizeof h);
}

static enum tar_kind kind_of(char type)
{
    switch (type) {
    case '0':
    case '\0':
        return TAR_FILE;
    case '5':
        return TAR_DIRECTORY;
    case 'x':
    case 'g':
        return TAR_ATTRIBUTES;
    default:
        return TAR_OTHER;
    }
}

bool tar_header_decode(const uint8_t block[TAR_BLOCK_BYTES], struct tar_entry *entry)
{
    struct header h;
    uint64_t checksum;
    memcpy(&h, block, sizeof h);
    if (!get_number(h.checksum, sizeof h.checksum, &checksum) || checksum != checksum_of(h) ||
        !get_number(h.size, sizeof h.size, &entry->size))
        return false;
    /* GNU tar's own format has another magic, and times in the place of the prefix. */
    bool has_prefix = memcmp(h.magic, "ustar", sizeof h.magic) == 0 && h.prefix[0] != '\0';
    snprintf(entry->name, sizeof entry->name, "%.155s%s%.100s", has_prefix ? h.prefix : "",
             has_prefix ? "/" : "", h.name);
    entry->kind = kind_of(h.type);
    return true;
}
