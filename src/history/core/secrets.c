#include "history/core/secrets.h"
#include <string.h>
#include "history/core/diff.h"
#include "history/core/merge.h"

#define MASK "**********"

/* A match is what must go to remove a secret from its line. Its one group is the value. */
#define NAME "[\\w-]{0,40}(?:pas+w(?:or)?d|secret|token|key|keyring)"
#define WORD "((?:\"(?:\\\\.|[^\"])*+\"|'[^']*+'|\\\\.|\\S)++)"
#define WHOLE_LINE(names) "^[^\\w]*+(?:" names ")[ \\t:=]++(.+)\\n?"
#define IN_URL "(?<=://)(\\S+)@"
#define GENERAL WHOLE_LINE(NAME "|header") "|[ \\t,]" NAME "=" WORD "|" IN_URL
#define FENCE_NAME                                                                                 \
    "(?:[\\w-]{0,40}(?:pass|secret|token|key|community|credential|[_-]kg)[\\w-]*|p|c)"
#define FENCE                                                                                      \
    "[ \\t](?:-{0,2}" FENCE_NAME "[ \\t]*=[ \\t]*|--" FENCE_NAME "[ \\t]+|-[pc][ \\t]*)" WORD      \
    "|" IN_URL
/* A quoted option is masked up to the end of its line, in case a quote is missing. */
#define FENCE_MASKED "[ \\t][\"']-{0,2}" FENCE_NAME "=(.+)|" FENCE
#define FENCE_KEPT "[ \\t](?=[\"']-{0,2}" FENCE_NAME "=)" WORD "|" FENCE
#define USER_KEYS "^[^\\w]*+user:(?:[^:]*:){7}\\K([^:\\n]*)"
#define ONLY_MASKED WHOLE_LINE("url|body") "|^args:[ \\t]*(?=.*(?:passw|secret))(.+)"
#define ONLY_KEPT WHOLE_LINE("sshkeys")

static GRegex *
secrets_of(HistoryKind kind, bool to_mask)
{
    const char *pattern = kind == HISTORY_USERS ? USER_KEYS
                          : kind == HISTORY_FENCE
                              ? (to_mask ? "(?|" FENCE_MASKED ")" : "(?|" FENCE_KEPT ")")
                          : to_mask ? "(?|" ONLY_MASKED "|" GENERAL ")"
                                    : "(?|" ONLY_KEPT "|" GENERAL ")";

    return g_regex_new(pattern, G_REGEX_CASELESS | G_REGEX_RAW, 0, NULL);
}

/* ------------------------------------------------------------------ showing */

static gboolean
mask_match(const GMatchInfo *match, GString *out, gpointer values)
{
    const char *line = g_match_info_get_string(match);
    int start, end, value_start, value_end;

    g_match_info_fetch_pos(match, 0, &start, &end);
    g_match_info_fetch_pos(match, 1, &value_start, &value_end);
    if (values != NULL) {
        g_ptr_array_add(values, g_match_info_fetch(match, 1));
    }
    g_string_append_len(out, line + start, value_start - start);
    g_string_append(out, value_end > value_start ? MASK : "");
    g_string_append_len(out, line + value_end, end - value_end);
    return FALSE;
}

static char *
printable(const char *text)
{
    char *valid = g_utf8_make_valid(text, -1);

    for (char *c = valid; *c != '\0'; c++) {
        if (g_ascii_iscntrl(*c) && *c != '\n' && *c != '\t') {
            *c = '?';
        }
    }
    return valid;
}

static char *
mask_line(const GRegex *secrets, const char *line, GPtrArray *values)
{
    g_autofree char *masked =
        g_regex_replace_eval(secrets, line, -1, 0, 0, mask_match, values, NULL);

    return printable(masked != NULL ? masked : MASK "\n");
}

char *
history_mask(HistoryKind kind, const char *line)
{
    g_autoptr(GRegex) secrets = secrets_of(kind, true);

    return mask_line(secrets, line, NULL);
}

char *
history_mask_text(HistoryKind kind, const char *text, GPtrArray *values)
{
    g_autoptr(GRegex) secrets = secrets_of(kind, true);
    g_autoptr(GPtrArray) lines = history_lines(text);
    GString *out = g_string_new(NULL);

    for (guint i = 0; i < lines->len; i++) {
        g_autofree char *line = mask_line(secrets, lines->pdata[i], values);

        g_string_append(out, line);
    }
    return g_string_free(out, FALSE);
}

static void
mask_lines(HistoryKind kind, GPtrArray *lines)
{
    g_autoptr(GRegex) secrets = secrets_of(kind, true);

    for (guint i = 0; i < lines->len; i++) {
        g_autofree char *line = lines->pdata[i];

        lines->pdata[i] = mask_line(secrets, line, NULL);
    }
}

char *
history_show(HistorySide before, HistorySide after)
{
    g_autofree char *key = history_key(after.path);
    g_autofree char *old_text = history_text(before.content),
                    *new_text = history_text(after.content);
    HistoryKind kind = strstr(key, "fence") != NULL && history_kind(key) < HISTORY_SECRET
                           ? HISTORY_FENCE /* also a copy of that file */
                           : history_kind(key);
    GString *out = g_string_new(NULL);

    g_string_printf(out, "--- %s%s\n+++ %s%s\n", before.content != NULL ? "a/" : "",
                    before.content != NULL ? before.path : "/dev/null",
                    after.content != NULL ? "b/" : "",
                    after.content != NULL ? after.path : "/dev/null");
    g_autofree char *header = printable(out->str);
    g_string_assign(out, header);
    if (kind >= HISTORY_APPLIED || history_is_binary(before.content)
        || history_is_binary(after.content) || strstr(old_text, "PRIVATE KEY") != NULL
        || strstr(new_text, "PRIVATE KEY") != NULL) {
        g_string_append(out, "The content of this file is not shown.\n");
        return g_string_free(out, FALSE);
    }
    g_autoptr(GPtrArray) old = history_lines(old_text), new = history_lines(new_text);
    g_autoptr(GArray) hunks = history_diff(old, new);
    mask_lines(kind, old);
    mask_lines(kind, new);
    history_diff_append(out, hunks, old, new);
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ keeping */

static char *
secrets_in(const GRegex *secrets, const char *line)
{
    GString *all = g_string_new(NULL);
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(secrets, line, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *text = g_match_info_fetch(match, 0);

        g_string_append(all, text);
    }
    return g_string_free(all, FALSE);
}

static gboolean
put_once(const GMatchInfo *match, GString *out, gpointer secrets)
{
    g_string_append(out, secrets);
    *(char *)secrets = '\0';
    return FALSE;
}

GHashTable *
history_secrets_of(HistoryKind kind, const char *text)
{
    g_autoptr(GRegex) secrets = secrets_of(kind, false);
    g_autoptr(GPtrArray) lines = history_lines(text);
    g_autoptr(GPtrArray) names = history_line_names(kind, lines);
    GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (guint i = 0; i < lines->len; i++) {
        const char *earlier = g_hash_table_lookup(found, names->pdata[i]);
        g_autofree char *own = secrets_in(secrets, lines->pdata[i]);

        g_hash_table_insert(found, g_strdup(names->pdata[i]),
                            g_strconcat(earlier != NULL ? earlier : "", own, NULL));
    }
    return found;
}

/* Commands and merges quote the options of a fence device in their own way. */
static bool
is_same_secret(HistoryKind kind, const char *a, const char *b)
{
    g_auto(GStrv) a_words = NULL, b_words = NULL;

    return g_strcmp0(a, b) == 0
           || (kind == HISTORY_FENCE && a != NULL && g_shell_parse_argv(a, NULL, &a_words, NULL)
               && g_shell_parse_argv(b, NULL, &b_words, NULL)
               && g_strv_equal((const char *const *)a_words, (const char *const *)b_words));
}

char *
history_keep_secrets(HistoryKind kind, const char *text, GHashTable *valid)
{
    g_autoptr(GRegex) secrets = secrets_of(kind, false);
    g_autoptr(GHashTable) wanted = history_secrets_of(kind, text);
    g_autoptr(GPtrArray) lines = history_lines(text);
    g_autoptr(GPtrArray) names = history_line_names(kind, lines);
    GString *out = g_string_new(NULL);
    char none[] = "";

    for (guint i = 0; i < lines->len; i++) {
        const char *line = lines->pdata[i], *name = names->pdata[i];
        char *kept = g_hash_table_lookup(valid, name);

        if (kind == HISTORY_USERS && kept == NULL && g_str_has_prefix(name, "\ntoken:")) {
            continue;
        }
        if (line[0] == '#' || is_same_secret(kind, kept, g_hash_table_lookup(wanted, name))) {
            g_string_append(out, line);
            continue;
        }
        g_autofree char *changed = g_regex_replace_eval(secrets, line, -1, 0, 0, put_once,
                                                        kept != NULL ? kept : none, NULL);
        g_string_append(out, changed != NULL ? changed : "");
    }
    return g_string_free(out, FALSE);
}
