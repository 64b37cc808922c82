#include "access/core/trail.h"
#include <string.h>
#include "base/sorted.h"

enum { LOOKED_AT_BYTES = 4096 };

/* The second form: a password with a slash that nobody has escaped; a port is not one. */
#define URL_USER "://([^/:\\[]*:(?![0-9]+/)[^@]*)?[^/]*@"
#define URL_QUERY "(://[^\\s?\"]*)\\?[^\\s\"]+"

/* @text (transfer full) */
static char *
replace(char *text, const char *pattern, const char *by)
{
    g_autofree char *own = text;
    g_autoptr(GRegex) regex = g_regex_new(pattern, 0, 0, NULL);
    char *replaced = g_regex_replace(regex, own, -1, 0, by, 0, NULL);

    return replaced != NULL ? replaced : g_strdup("*");
}

char *
trail_shown(const char *text, size_t max_bytes)
{
    char *shown = g_utf8_make_valid(text, (gssize)MIN(strlen(text), LOOKED_AT_BYTES));

    if (strstr(shown, "://") != NULL) {
        shown = replace(replace(shown, URL_USER, "://*@"), URL_QUERY, "\\1?*");
    }
    if (strlen(shown) > max_bytes) {
        *g_utf8_prev_char(shown + max_bytes + 1) = '\0';
    }
    for (char *c = shown; *c != '\0'; c++) {
        *c = g_ascii_iscntrl(*c) ? ' ' : *c;
    }
    return shown;
}

/* ------------------------------------------------------------------ when it is full */

/* Returns: (transfer none): the bytes of the share that @line belongs to. Writers wait meanwhile,
 * so nothing is parsed: quotes inside of values are escaped, and cannot look like a key. */
static size_t *
share_of(GHashTable *shares, const char *line)
{
    static const char mark[] = "\"user\":\"";
    const char *found = strstr(line, mark), *user = found != NULL ? found + strlen(mark) : "";
    size_t name = strcspn(user, "@\""), realm = strcspn(user + name, "!\"");
    g_autofree char *key =
        g_strdup_printf("%d %d %.*s", strstr(line, "\"ok\":1") != NULL,
                        strstr(line, "\"login\":1") != NULL, (int)(name + realm), user);

    if (!g_hash_table_contains(shares, key)) {
        g_hash_table_insert(shares, g_strdup(key), g_new0(size_t, 1));
    }
    return g_hash_table_lookup(shares, key);
}

/* The most that one share may have if all together are to have @max_bytes. */
static size_t
fair_bytes(GHashTable *shares, size_t max_bytes)
{
    g_autofree const size_t **sizes = q_sorted_values(shares);
    size_t fits = 0, too_much = max_bytes + 1;

    while (fits + 1 < too_much) {
        size_t middle = (fits + too_much) / 2, sum = 0;
        for (size_t i = 0; sizes[i] != NULL; i++) {
            sum += MIN(*sizes[i], middle);
        }
        *(sum <= max_bytes ? &fits : &too_much) = middle;
    }
    return fits;
}

char *
trail_thin(const char *records, size_t max_bytes)
{
    g_auto(GStrv) lines = g_strsplit_set(records, "\n", -1);
    g_autoptr(GHashTable) shares = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GString *kept = g_string_new(NULL);

    for (char **line = lines; *line != NULL; line++) {
        *share_of(shares, *line) += strlen(*line) + 1;
    }
    size_t fair = fair_bytes(shares, max_bytes);
    for (char **line = lines; *line != NULL; line++) {
        size_t *bytes = share_of(shares, *line);
        if (*bytes > fair) {
            *bytes -= strlen(*line) + 1;
        } else if (**line != '\0') {
            g_string_append_printf(kept, "%s\n", *line);
        }
    }
    return g_string_free(kept, FALSE);
}
