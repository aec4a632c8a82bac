/* known_properties.c - see known_properties.h. */
#include "common/protocol/known_properties.h"

#include "common/base/cut.h"

_Static_assert(KNOWN_COUNT <= 32, "`present` has 32 bits");

/* The compiler sees each name's length and letters, so this is a few comparisons of words. */
static enum known_property find(struct str key)
{
#define RETURN_IF_NAMED(constant, name) \
    if (str_eq(key, STR(name)))         \
        return constant;
    KNOWN_PROPERTIES(RETURN_IF_NAMED)
    return KNOWN_COUNT;
}

void known_properties_read(struct known_properties *properties, struct str text)
{
    properties->text = text;
    properties->present = 0;
    while (text.len > 0) {
        struct str value = str_cut(&text, 2);
        enum known_property which = find(str_cut(&value, 1));
        if (which != KNOWN_COUNT && value.len > 0 && !known_has(properties, which)) {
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
