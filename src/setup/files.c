#include "setup/files.h"
#include <string.h>
#include "base/ip.h"

static bool
matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_CASELESS | G_REGEX_MULTILINE | G_REGEX_RAW,
                                0);
}

/* (transfer full): @line without its comment and final blanks */
static char *
content_of(const char *line)
{
    return g_strchomp(g_strndup(line, strcspn(line, "#")));
}

static void
replace(char **line, char *text)
{
    g_free(*line);
    *line = text;
}

/* ------------------------------------------------------------------ /etc/hosts */

/* Moves the names of @node from a line with a wrong address to @moved.
 * Returns: whether the line maps @node to @address */
static bool
edit_host_line(char **line, const char *node, const QIp *address, GString *moved)
{
    g_autofree char *content = content_of(*line);
    const char *comment = *line + strlen(content);
    g_auto(GStrv) words = g_strsplit_set(g_strchug(content), " \t", -1);
    g_autoptr(GString) others = g_string_new(NULL), domains = g_string_new(NULL);
    size_t length = strlen(node);
    bool has_node = false;
    QIp present;

    if (words[0] == NULL || !q_ip_parse(words[0], &present)) {
        return false;
    }
    for (char **word = words + 1; *word != NULL; word++) {
        if (g_ascii_strcasecmp(*word, node) == 0) {
            has_node = true;
        } else if (**word != '\0') {
            bool is_own = g_ascii_strncasecmp(*word, node, length) == 0 && (*word)[length] == '.';
            g_string_append_printf(is_own ? domains : others, " %s", *word);
        }
    }
    if (q_ip_compare(&present, address) == 0) {
        return has_node;
    }
    bool is_loopback = g_str_has_prefix(words[0], "127.") || strcmp(words[0], "::1") == 0;
    if (is_loopback ? has_node || domains->len > 0
                    : has_node && present.family == address->family) {
        g_string_append(moved, domains->str);
        replace(line, others->len > 0 ? g_strconcat(words[0], others->str, comment, NULL)
                                      : g_strconcat("# ", *line, NULL));
    }
    return false;
}

char *
setup_edit_hosts(const char *text, const char *node, const char *address)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_autoptr(GString) moved = g_string_new(NULL);
    bool is_mapped = false;
    QIp ip = { 0 };

    q_ip_parse(address, &ip);
    for (char **line = lines; *line != NULL; line++) {
        is_mapped |= edit_host_line(line, node, &ip, moved);
    }
    g_autofree char *kept = g_strjoinv("\n", lines);
    if (is_mapped && moved->len == 0) {
        return g_steal_pointer(&kept);
    }
    return g_strdup_printf("%s%s%s%s %s\n", kept,
                           *kept == '\0' || g_str_has_suffix(kept, "\n") ? "" : "\n", address,
                           moved->str, node);
}

/* ------------------------------------------------------------------ apt's sources */

/* Other vendors also have paths with "debian" and a component "main", but keys of their own. */
static bool
is_debian_archive(const char *entry)
{
    return matches("\\smain(\\s|$)", entry) && matches("debian|non-free-firmware", entry)
           && !matches("cdrom:", entry)
           && (!matches("signed-by", entry) || matches("debian-archive", entry));
}

/* Returns: whether @entry needs contrib */
static bool
note_entry(const char *entry, SetupSources *sources)
{
    if (!is_debian_archive(entry)) {
        return false;
    }
    sources->has_mirror |= !matches("debian-security", entry);
    return sources->add_contrib && !matches("\\scontrib(\\s|$)", entry);
}

static void
append_contrib(char **line)
{
    g_autofree char *content = content_of(*line);

    replace(line, g_strconcat(content, " contrib", *line + strlen(content), NULL));
}

static void
edit_one_line(char **line, SetupSources *sources)
{
    g_autofree char *entry = content_of(*line);

    if (matches("^\\s*deb(-src)?\\s.*cdrom:", entry)) {
        replace(line, g_strconcat("# ", *line, NULL));
    } else if (matches("^\\s*deb\\s", entry) && note_entry(entry, sources)) {
        append_contrib(line);
    }
}

/* Returns: the number of lines in the stanza that starts at @lines; at least 1 */
static size_t
edit_stanza(char **lines, SetupSources *sources)
{
    g_autoptr(GString) entry = g_string_new(NULL);
    size_t count = 0;

    for (; lines[count] != NULL && lines[count][strspn(lines[count], " \t\r")] != '\0'; count++) {
        g_autofree char *content = content_of(lines[count]);

        g_string_append_printf(entry, "%s\n", content);
    }
    if (!matches("^Types\\s*:.*\\bdeb(\\s|$)", entry->str)
        || matches("^Enabled\\s*:\\s*(no|false)", entry->str)) {
        return MAX(count, 1);
    }
    bool is_cd = matches("cdrom:", entry->str), lacks_contrib = note_entry(entry->str, sources);
    for (size_t i = 0; i < count; i++) {
        if (is_cd) {
            replace(&lines[i], g_strconcat("# ", lines[i], NULL));
        } else if (lacks_contrib && matches("^Components\\s*:", lines[i])) {
            append_contrib(&lines[i]);
        }
    }
    return count;
}

char *
setup_edit_sources(const char *text, bool is_deb822, SetupSources *sources)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line != NULL;) {
        if (is_deb822) {
            line += edit_stanza(line, sources);
        } else {
            edit_one_line(line++, sources);
        }
    }
    return g_strjoinv("\n", lines);
}
