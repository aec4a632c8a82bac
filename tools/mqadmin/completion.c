/* completion.c - scripts with which bash and zsh complete a line. They only ever treat a candidate as data. */
#include "tools/mqadmin/help.h"
#include "tools/mqadmin/lookup.h"

static void each_verb(const struct admin_subject *const *subjects, void (*print)(const struct admin_verb *))
{
    for (; *subjects; subjects++)
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            print(*v);
}

/* ---- bash ---- */

void completion_bash(const struct admin_subject *const *subjects)
{
    (void)subjects;
    puts("_mqadmin() {\n"
         "    local word\n"
         "    COMPREPLY=()\n"
         "    while IFS= read -r word; do\n"
         "        printf -v word %q \"$word\"\n"
         "        COMPREPLY+=(\"$word\")\n"
         "    done < <(printf %s \"${COMP_LINE:0:COMP_POINT}\" | \"${1/#\\~/$HOME}\" help candidates "
         "2>/dev/null)\n"
         "}\n"
         "complete -o default -F _mqadmin mqadmin");
}

/* ---- zsh ---- */

/* Between single quotes, where _arguments gives a meaning to brackets and colons. */
static void zsh_text(const char *text)
{
    for (; *text; text++)
        printf(*text == '\'' ? "'\\%c'" : strchr("[]:\\", *text) ? "\\%c" : "%c", *text);
}

static void zsh_name(const struct admin_verb *v)
{
    char name[LOOKUP_NAME_SIZE];
    if (strchr(lookup_spell(v, name), ' ')) /* Its noun stands for it. */
        return;
    printf("    '%s:", v->name);
    zsh_text(v->meaning);
    printf("'\n");
}

static void zsh_options(const struct admin_verb *v)
{
    printf("%s) _arguments ':verb:' '*:name:_mqadmin_candidates'", v->name);
    const struct admin_option *o;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++) {
        printf(o->letter ? " \\\n    {--%s,-%c}'[" : " \\\n    '--%s[", o->name, o->letter);
        zsh_text(admin_option_meaning(o));
        printf("]%s'", admin_option_is_flag(o) ? "" : ":value:_mqadmin_candidates");
    }
    printf(" ;;\n");
}

void completion_zsh(const struct admin_subject *const *subjects)
{
    printf("#compdef mqadmin\n"
           "local program=${words[1]/#\\~/$HOME} typed=\"${words[1,CURRENT-1]} $PREFIX\"\n"
           "_mqadmin_candidates() {\n"
           "    local -a found=(${(f)\"$(print -rn -- $typed | $program help candidates 2>/dev/null)\"})\n"
           "    compset -P '--*='\n"
           "    compadd -a found || _files\n"
           "}\n"
           "local -a verbs=(\n");
    for (const char *const *noun = lookup_nouns; *noun; noun++)
        printf("    '%s:The actions of %s'\n", *noun, *noun);
    each_verb(subjects, zsh_name);
    printf(")\n"
           "if [[ $CURRENT = 2 || $words[2] = help ]]; then _describe verb verbs; return; fi\n"
           "case $words[2] in\n");
    each_verb(subjects, zsh_options);
    printf("*) _mqadmin_candidates ;;\nesac\n");
}
