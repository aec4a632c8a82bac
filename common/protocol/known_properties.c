/* known_properties.c - see known_properties.h. */
#include "common/protocol/known_properties.h"

#include "common/base/cut.h"

_Static_assert(KNOWN_COUNT <= 32, "`present` has 32 bits");

/* Takes the name and its separator off an entry that has a value. The compiler sees each name's length and letters, so
 * this is a few comparisons of words. */
static enum known_property cut_name(struct str *entry)
{
#define RETURN_IF_NAMED(constant, name)                                                                \
    if (entry->p[0] == (name)[0] && entry->len > strlen(name "\1") && str_starts(*entry, name "\1")) { \
        *entry = (struct str){entry->p + strlen(name "\1"), entry->len - strlen(name "\1")};           \
        return constant;                                                                               \
    }
    KNOWN_PROPERTIES(RETURN_IF_NAMED)
    return KNOWN_COUNT;
}

void known_properties_read(struct known_properties *properties, struct str text)
{
    properties->text = text;
    properties->present = 0;
    while (text.len > 0) {
        struct str value = str_cut(&text, 2);
        enum known_property which = value.len > 0 ? cut_name(&value) : KNOWN_COUNT;
        if (which != KNOWN_COUNT && !known_has(properties, which)) {
            properties->values[which] = value;
            properties->present |= 1u << which;
        }
    }
}

const char *known_property_name(enum known_property which)
{
#define NAME_ROW(constant, name) [constant] = (name),
    static const char *const names[KNOWN_COUNT] = {KNOWN_PROPERTIES(NAME_ROW)};
    return names[which];
}
