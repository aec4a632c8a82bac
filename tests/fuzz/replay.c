/* replay.c - runs a fuzz target once on each file named on the command line. It takes the place of libFuzzer's main(),
 * so that the seed corpus is a test for every compiler and flavour. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/ensure.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int replay(const char *path)
{
    struct stat st;
    FILE *file = stat(path, &st) == 0 ? fopen(path, "rb") : NULL;
    if (!file) {
        perror(path);
        return 1;
    }
    /* The buffer has the exact size, so that AddressSanitizer reports a read past the end. */
    size_t size = (size_t)st.st_size;
    uint8_t *data = malloc(size > 0 ? size : 1);
    ENSURE(data && fread(data, 1, size, file) == size);
    fclose(file);
    fprintf(stderr, "replaying %s\n", path);
    LLVMFuzzerTestOneInput(data, size);
    free(data);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc < 2) {
        fprintf(stderr, "%s: no input; each target needs seeds in tests/fuzz/corpus\n", argv[0]);
        return 1;
    }
    int rc = 0;
    for (int i = 1; i < argc; i++)
        rc |= replay(argv[i]);
    return rc;
}
