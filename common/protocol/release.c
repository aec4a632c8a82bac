/* release.c - see release.h. */
#include "common/protocol/release.h"

#include <stdio.h>

const char *release_language(int32_t language)
{
    static const char *const names[] = {"JAVA",  "CPP",  "DOTNET", "PYTHON", "DELPHI", "ERLANG", "RUBY",
                                        "OTHER", "HTTP", "GO",     "PHP",    "OMS",    "RUST",   "NODE_JS"};
    return language >= 0 && language < (int32_t)(sizeof names / sizeof names[0]) ? names[language] : "OTHER";
}

/* MQVersion.java counts each digit from 0 to 9, with a snapshot before every release. */
const char *release_name(int64_t version, char text[RELEASE_NAME_SIZE])
{
    enum { V4_0_0_SNAPSHOT = 212, V5_9_9 = 611 };
    if (version < V4_0_0_SNAPSHOT || version > V5_9_9) {
        snprintf(text, RELEASE_NAME_SIZE, "%lld", (long long)version);
        return text;
    }
    int digits = 400 + (int)(version - V4_0_0_SNAPSHOT) / 2;
    snprintf(text, RELEASE_NAME_SIZE, "V%d_%d_%d%s", digits / 100, digits / 10 % 10, digits % 10,
             version % 2 ? "" : "_SNAPSHOT");
    return text;
}
