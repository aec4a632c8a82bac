/* hint.c - quotes the words of suggested commands, and repeats the options of the connection; see hint.h. */
#include "tools/mqadmin/cli/hint.h"

#include <ctype.h>

bool hint_put_word(struct bld *out, const char *word)
{
    if (!word || !word[0])
        return false;
    bool plain = true;
    for (const char *c = word; *c; c++) {
        if (*c < ' ' || *c > '~')
            return false;
        plain &= isalnum((unsigned char)*c) || strchr("%./:@_-", *c);
    }
    bld_str(out, plain ? STR("") : STR("'"));
    for (const char *c = word; *c; c++)
        bld_str(out, *c == '\'' ? STR("'\\''") : (struct str){c, 1});
    bld_str(out, plain ? STR("") : STR("'"));
    return true;
}

/* An option whose value cannot be printed is left out. */
static void put_option(struct bld *out, const char *name, const char *value)
{
    struct bld word = bld_of(SIZE_MAX);
    if (hint_put_word(&word, value))
        bld_fmt(out, " %s %.*s", name, (int)word.b->len, (const char *)word.b->data);
    bld_drop(&word);
}

/* The nameservers are always named, because the current profile may be another by the time of the paste. */
void hint_put_connection(struct bld *out, const struct admin *a)
{
    put_option(out, "-n", a->namesrv_text);
    put_option(out, "--profile", a->profile);
    put_option(out, "--accessKeyFile", a->typed_key_file);
    put_option(out, "--tlsConfigFile", a->typed_tls_file);
}
