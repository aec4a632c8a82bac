/* lookup.c - matches words with subcommands. A guess is only ever shown, and never run. */
#include "tools/mqadmin/lookup.h"

#include <ctype.h>
#include <strings.h>

#include "common/text/nearest.h"

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"

/* `topic list` leaves out the internal topics, so it cannot be RocketMQ's subcommand of the same two words. */
#define ROCKETMQ_TOPIC_LIST "topicList"
#define OUR_TOPIC_LIST      "topicsList"

const char *const lookup_nouns[] = {"topic", "group", "message", "dlq",     "timer",   "tx",
                                    "user",  "role",  "quota",   "cluster", "profile", NULL};

/* Other tools have these words for our subcommands and actions. */
static const struct synonym {
    const char *ours, *theirs;
} synonyms[] = {{"groupList", "consumers"},
                {"groupLag", "lag"},
                {"messageFind", "find search grep"},
                {"tail", "consume sub subscribe read follow"},
                {"produce", "pub publish send"},
                {"doctor", "health check"},
                {"clusterStatus", "status"},
                {"clusterList", "brokers"},
                {"groupReset", "seek rewind reset"},
                {"userAllow", "grant acl"},
                {"roleAllow", "roleCreate roleAlter"},
                {"quotaSet", "quotaCreate quotaAlter"},
                {"profileList", "context"},
                {"list", "ls"},
                {"describe", "info show get"},
                {"create", "add new make"},
                {"alter", "update edit set change"},
                {"delete", "rm del remove drop"},
                {"use", "select switch"},
                {0}};

/* ---- names ---- */

const struct admin_verb *lookup_at(const struct admin_subject *const *subjects, uint32_t at)
{
    for (; *subjects; subjects++)
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            if (at-- == 0)
                return *v;
    return NULL;
}

const struct admin_verb *lookup_name(const struct admin_subject *const *subjects, const char *name)
{
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++)
        if (str_is_nocase(str_of(name), v->name))
            break;
    return v;
}

char **lookup_skip_options(char **words)
{
    static const struct admin_verb any = {.flags = VERB_CHANGES};
    while (*words) {
        size_t len = strcspn(*words, "=");
        const struct admin_option *o = admin_find_option(&any, (struct str){*words, len});
        if (!o)
            break;
        words += !admin_option_is_flag(o) && !(*words)[len] && words[1] ? 2 : 1;
    }
    return words;
}

static const char *join(const char *first, const char *second, char text[LOOKUP_NAME_SIZE])
{
    snprintf(text, LOOKUP_NAME_SIZE, "%s%s", first, second);
    return text;
}

static const char *name_of_action(const char *noun, const char *action, char text[LOOKUP_NAME_SIZE])
{
    return strcasecmp(join(noun, action, text), ROCKETMQ_TOPIC_LIST) == 0 ? OUR_TOPIC_LIST : text;
}

const struct admin_verb *lookup_take(const struct admin_subject *const *subjects, char **words,
                                     char typed[ADMIN_NAME_SIZE])
{
    words = lookup_skip_options(words);
    if (!words[0])
        return NULL;
    char joined[LOOKUP_NAME_SIZE];
    const struct admin_verb *v = lookup_name(subjects, words[0]);
    size_t taken = v ? 1 : 2;
    if (!v && words[1])
        v = lookup_name(subjects, name_of_action(words[0], words[1], joined));
    if (v && taken == 1)
        join(v->name, "", typed);
    else if (v)
        snprintf(typed, ADMIN_NAME_SIZE, "%s %s", words[0], words[1]);
    for (; v && words[taken]; words++)
        words[0] = words[taken];
    if (v)
        words[0] = NULL;
    return v;
}

const char *lookup_noun(const char *word)
{
    char plural[LOOKUP_NAME_SIZE];
    const char *const *noun = lookup_nouns;
    while (*noun && strcasecmp(word, *noun) != 0 && strcasecmp(word, join(*noun, "s", plural)) != 0)
        noun++;
    return *noun;
}

/* Copies the first word of a name in camel case, and returns the rest. */
static const char *split(const char *name, char first[LOOKUP_NAME_SIZE])
{
    size_t len = strspn(name, LOWER_CASE);
    str_copy((struct str){name, len}, first, LOOKUP_NAME_SIZE);
    return name + len;
}

/* These look like a noun and an action, but `topic list`, `message describe` and `tx describe` replace them. */
static bool is_superseded(const char *name)
{
    return strcmp(name, ROCKETMQ_TOPIC_LIST) == 0 || strcmp(name, "messageLife") == 0 ||
           strcmp(name, "txStatus") == 0;
}

const char *lookup_spell(const struct admin_verb *v, char text[LOOKUP_NAME_SIZE])
{
    const char *action = split(v->name, text), *noun = lookup_noun(text);
    bool is_one_word = action[0] && !action[1 + strspn(action + 1, LOWER_CASE)];
    if (!noun || !is_one_word || is_superseded(v->name))
        return join(v->name, "", text);
    snprintf(text, LOOKUP_NAME_SIZE, "%s %c%s", noun, tolower((unsigned char)action[0]), action + 1);
    return text;
}

const char *lookup_action(const struct admin_verb *v, const char *noun, char text[LOOKUP_NAME_SIZE])
{
    size_t len = strcspn(lookup_spell(v, text), " ");
    return text[len] && str_is((struct str){text, len}, noun) ? text + len + 1 : NULL;
}

/* ---- guesses ---- */

static const char *translate(const char *word)
{
    for (const struct synonym *s = synonyms; s->ours; s++) {
        const char *list = s->theirs;
        for (struct str theirs; admin_next_item(&list, " ", &theirs);)
            if (str_is_nocase(theirs, word))
                return s->ours;
    }
    return word;
}

struct guess {
    const struct admin_verb *verb;
    uint32_t distance;
};

/* A name also counts with its first word last, so that createTopic finds topicCreate. */
static void improve(struct guess *best, const struct admin_subject *const *subjects, const char *word)
{
    struct nearest n = nearest_to(str_of(word));
    if (best->distance < n.distance)
        n.distance = best->distance;
    char first[LOOKUP_NAME_SIZE], swapped[LOOKUP_NAME_SIZE];
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++) {
        const char *rest = split(v->name, first);
        bool is_nearer = nearest_offer(&n, v->name);
        if (nearest_offer(&n, join(rest, first, swapped)) || is_nearer)
            *best = (struct guess){v, n.distance};
    }
}

const struct admin_verb *lookup_guess(const struct admin_subject *const *subjects, char *const *words)
{
    const char *first = translate(words[0]),
               *second = words[1] && words[1][0] != '-' ? translate(words[1]) : NULL;
    struct guess best = {.distance = UINT32_MAX};
    char joined[LOOKUP_NAME_SIZE];
    if (second)
        improve(&best, subjects, translate(name_of_action(first, second, joined)));
    if (!lookup_noun(first))
        improve(&best, subjects, first);
    else if (second) /* as in `topic consume` */
        improve(&best, subjects, second);
    return best.verb;
}
