/*
 * candidates.c - completes subcommands, options, and the names of topics, groups, users and profiles.
 * The line may hold a password, so it is not an argument. Nothing in it is expanded, and its subcommand is never run.
 */
#include "tools/mqadmin/candidates.h"

#include <ctype.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "tools/mqadmin/cli/connection.h"
#include "tools/mqadmin/cli/profile.h"
#include "tools/mqadmin/daily/names.h"
#include "tools/mqadmin/first_ping.h"
#include "tools/mqadmin/lookup.h"

#define LINE_SIZE  8192u /* A longer line gets no candidates. */
#define PATIENCE_S 1u    /* This limits the wait for files, name lookups and servers together. */

/* ---- the line ---- */

/* Splits in place, and removes quotes and backslashes. Returns the count; the last word may be empty. */
static uint32_t split_words(char *line, char *words[LINE_SIZE])
{
    uint32_t count = 1;
    char quote = '\0', *to = words[0] = line;
    for (const char *from = line + strspn(line, " \t"); *from; from++) {
        if (!quote && isspace((unsigned char)*from)) {
            from += strspn(from + 1, " \t\n");
            *to++ = '\0';
            words[count++] = to;
        } else if (*from == quote) {
            quote = '\0';
        } else if (!quote && strchr("'\"", *from)) {
            quote = *from;
        } else {
            from += *from == '\\' && quote != '\'' && from[1];
            *to++ = *from;
        }
    }
    *to = '\0';
    return count;
}

/* Other people choose these names. The scripts quote them too, but no quoting suits every place in a line. */
static void offer(const char *candidate, const char *typed)
{
    const char *end = candidate;
    while (*end && (isalnum((unsigned char)*end) || strchr("%|_-.@", *end)))
        end++;
    if (!*end && str_starts(str_of(candidate), typed))
        puts(candidate);
}

/* ---- names ---- */

static void give_up(int signal_number)
{
    (void)signal_number;
    _exit(EXIT_SUCCESS);
}

static struct share_names load_names(const struct admin *typed, names_loader *load)
{
    static const struct admin_verb verb = {.name = "candidates", .flags = VERB_READS | VERB_NAMESRV};
    struct admin a = *typed;
    a.verb = &verb;
    struct share_names names = {0};
    struct err ignored;
    signal(SIGALRM, give_up);
    alarm(PATIENCE_S);
    if (connection_choose(&a, &ignored) == 0 && connection_open(&a, &ignored) == 0) {
        if (first_ping(&a, &ignored) == 0)
            load(&a, NULL, &names, &ignored);
        connection_close(&a);
    }
    alarm(0);
    return names;
}

static names_loader *loader_for(const char *option)
{
    static const struct {
        names_loader *load;
        const char *options;
    } kinds[] = {{names_of_own_topics, "topic topicName parentTopic traceTopic source target"},
                 {names_of_groups, "group groupName consumerGroup consumer srcGroup destGroup"},
                 {names_of_users, "user username"}};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        const char *list = kinds[i].options;
        for (struct str name; admin_next_item(&list, " ", &name);)
            if (str_is(name, option))
                return kinds[i].load;
    }
    return NULL;
}

/* Clears the names. One that begins with a dash would be taken for an option. */
static void offer_names(struct share_names names, const char *typed)
{
    for (uint32_t i = 0; i < names.count; i++)
        if (names.at[i][0] != '-')
            offer(names.at[i], typed);
    share_names_clear(&names);
}

static bool has_beginning(const struct share_names *names, const char *typed)
{
    for (uint32_t i = 0; i < names->count; i++)
        if (str_starts(str_of(names->at[i]), typed))
            return true;
    return false;
}

/* Shells sort what they get, so internal topics are offered only when what is typed fits no other. */
static void offer_loaded(const struct admin *a, names_loader *load, const char *typed)
{
    struct share_names names = load_names(a, load);
    if (load == names_of_own_topics && typed[0] && !has_beginning(&names, typed)) {
        share_names_clear(&names);
        names = load_names(a, names_of_topics);
    }
    offer_names(names, typed);
}

static void offer_values(const struct admin_verb *v, char **words, const char *previous, const char *typed)
{
    struct admin a = {.verb = v};
    struct err ignored; /* The line is not complete yet. */
    (void)!admin_read_options(&a, words, &ignored);
    const struct admin_option *o = admin_find_option(v, str_of(previous));
    bool stands_alone = !o || admin_option_is_flag(o);
    if (stands_alone)
        o = admin_name_option(v);
    if (!o || ((stands_alone || o->kind == OPT_NAME) && admin_has(&a, o->letter)))
        return;
    names_loader *load = loader_for(o->name);
    if (load)
        offer_loaded(&a, load, typed);
    else if (o->kind == OPT_NAME && str_starts(str_of(v->name), "profile"))
        offer_names(profile_list(), typed);
}

/* ---- subcommands and options ---- */

static void offer_options(const struct admin_verb *v, const char *typed)
{
    const struct admin_option *o;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++) {
        char word[LOOKUP_NAME_SIZE];
        snprintf(word, sizeof word, "--%s", o->name);
        offer(word, typed);
    }
}

/* A noun stands for all subcommands that begin with it, until a capital letter is typed behind it. */
static bool is_covered_by_noun(const struct admin_verb *v, const char *typed)
{
    for (const char *const *noun = lookup_nouns; *noun; noun++)
        if (str_starts(str_of(v->name), *noun))
            return strlen(typed) <= strlen(*noun) || !isupper((unsigned char)typed[strlen(*noun)]);
    return false;
}

/* `noun` is the word before, or NULL. */
static void offer_subcommands(const struct admin_subject *const *subjects, const char *noun,
                              const char *typed)
{
    if (!noun) {
        offer("help", typed);
        offer("version", typed);
    }
    for (const char *const *each = lookup_nouns; !noun && *each; each++)
        offer(*each, typed);
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++) {
        char name[LOOKUP_NAME_SIZE];
        const char *action = noun ? lookup_action(v, noun, name) : NULL;
        if (!noun && !is_covered_by_noun(v, typed))
            offer(v->name, typed);
        else if (action)
            offer(action, typed);
    }
}

void candidates_print(const struct admin_subject *const *subjects)
{
    static char line[LINE_SIZE], *all[LINE_SIZE];
    uint32_t count = fread(line, 1, sizeof line, stdin) < sizeof line ? split_words(line, all) : 0;
    if (count < 2)
        return;
    char *typed = all[count - 1], *previous = all[count - 2];
    all[count - 1] = NULL;
    if (typed[0] == '-' && strchr(typed, '='))
        previous = strsep(&typed, "=");
    char **words = all + (count > 2 && strcmp(all[1], "help") == 0 ? 2 : 1);
    char name[ADMIN_NAME_SIZE];
    const struct admin_verb *v = lookup_take(subjects, words, name);
    if (strcmp(previous, "--profile") == 0)
        offer_names(profile_list(), typed);
    else if (!v)
        offer_subcommands(subjects, *lookup_skip_options(words), typed);
    else if (typed[0] == '-')
        offer_options(v, typed);
    else
        offer_values(v, words, previous, typed);
}
