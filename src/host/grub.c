#include "host/grub.h"
#include <string.h>
#include "base/property_string.h"

#define IMAGE_PREFIX "vmlinuz-"

/* Returns: (transfer full) (nullable): the first group of the last match */
static char *
find_last(const char *pattern, const char *text)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    char *found = NULL;

    for (g_regex_match(regex, text, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_free(found);
        found = g_match_info_fetch(match, 1);
    }
    return found;
}

/* Returns: (transfer full): a number, title or ID for each level of the menu, separated by '>' */
static char *
find_default(const char *config, const char *environment)
{
    char *once =
        strstr(config, "${next_entry}") != NULL ? find_last("^next_entry=(.+)", environment) : NULL;

    if (once != NULL) {
        return once;
    }
    char *entry = find_last("^\\s*set default=\"?(?!\"|\\$\\{next_entry)([^\"\\n]+)", config);
    if (g_strcmp0(entry, "${saved_entry}") == 0) {
        g_free(entry);
        entry = find_last("^saved_entry=(.+)", environment);
    }
    return entry != NULL ? entry : g_strdup("0");
}

/* @words: of the line that opens the entry */
static bool
is_named(char **words, int index, const char *name)
{
    /* GRUB skips blanks before a number, and ignores what follows it. */
    if (q_matches("\\s*\\d.*", name)) {
        return g_ascii_strtoll(name, NULL, 0) == index;
    }
    for (char **word = words + 1; word[0] != NULL && word[1] != NULL; word++) {
        if (q_is_word_of("--id $menuentry_id_option", word[0]) && strcmp(word[1], name) == 0) {
            return true;
        }
    }
    return g_strcmp0(words[1], name) == 0;
}

/* Searches the menu that begins at @lines. Returns: (nullable): the line that opens the entry */
static char **
find_entry(char **lines, const char *name)
{
    int index = 0;

    for (int depth = 0; *lines != NULL && depth >= 0; lines++) {
        g_auto(GStrv) words = NULL;

        if (depth == 0 && q_matches("(menuentry|submenu)\\s.*", *lines)
            && g_shell_parse_argv(*lines, NULL, &words, NULL) && is_named(words, index++, name)) {
            return lines;
        }
        depth += **lines != '#' && g_str_has_suffix(*lines, "{");
        depth -= strcmp(*lines, "}") == 0;
    }
    return NULL;
}

static char *
kernel_of_entry(char **lines)
{
    for (; *lines != NULL && strcmp(*lines, "}") != 0; lines++) {
        char *release =
            find_last("^linux\\w*\\s+\\S*" IMAGE_PREFIX "(\\S+?)(\\.efi\\.signed)?(\\s|$)", *lines);

        if (release != NULL) {
            return release;
        }
    }
    return NULL;
}

char *
grub_default_kernel(const char *config, const char *environment)
{
    g_autofree char *path = find_default(config, environment);
    g_auto(GStrv) names = g_strsplit(path, ">", -1), lines = g_strsplit(config, "\n", -1);
    char **menu = lines, **name = names;

    for (char **line = lines; *line != NULL; line++) {
        g_strstrip(*line);
    }
    for (;;) {
        char **entry = *name != NULL ? find_entry(menu, *name++) : NULL;

        /* GRUB takes the first entry if the default names none. */
        entry = entry != NULL ? entry : find_entry(menu, "0");
        if (entry == NULL || g_str_has_prefix(*entry, "menuentry")) {
            return entry != NULL ? kernel_of_entry(entry) : NULL;
        }
        menu = entry + 1;
    }
}
