#include "access/core/ended_sessions.h"
#include <string.h>
#include "base/sorted.h"

#define ALL_SESSIONS "*"

struct EndedSessions {
    GHashTable *users; /* user -> (session -> int64_t time_s) */
};

EndedSessions *
ended_sessions_new(void)
{
    EndedSessions *ended = g_new0(EndedSessions, 1);

    ended->users =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_hash_table_unref);
    return ended;
}

void
ended_sessions_free(EndedSessions *ended)
{
    if (ended != nullptr) {
        g_hash_table_unref(ended->users);
        g_free(ended);
    }
}

static int64_t
time_of(GHashTable *sessions, const char *session)
{
    const int64_t *time_s = g_hash_table_lookup(sessions, session);

    return time_s != nullptr ? *time_s : INT64_MIN;
}

void
ended_sessions_add(EndedSessions *ended, const char *user, const char *session, int64_t time_s)
{
    GHashTable *sessions = g_hash_table_lookup(ended->users, user);

    if (sessions == nullptr) {
        sessions = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        g_hash_table_insert(ended->users, g_strdup(user), sessions);
    }
    if (time_s > time_of(sessions, session)) {
        g_hash_table_insert(sessions, g_strdup(session), g_memdup2(&time_s, sizeof time_s));
    }
}

void
ended_sessions_merge(EndedSessions *ended, const char *text, int64_t earliest_s)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);

    for (char **line = lines; *line != nullptr; line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", 3);
        gint64 time_s = 0;

        if (g_strv_length(words) == 3
            && g_ascii_string_to_signed(words[0], 10, 0, G_MAXINT64, &time_s, nullptr)) {
            ended_sessions_add(ended, words[2], words[1], MAX(time_s, earliest_s));
        }
    }
}

static int
compare_newest_first(gconstpointer a, gconstpointer b, gpointer sessions)
{
    int64_t a_s = time_of(sessions, *(char *const *)a), b_s = time_of(sessions, *(char *const *)b);

    return (a_s < b_s) - (a_s > b_s);
}

static void
prune_user(EndedSessions *ended, const char *user, int64_t now_s)
{
    GHashTable *sessions = g_hash_table_lookup(ended->users, user);
    g_autoptr(GPtrArray) names = q_sorted_keys(sessions);
    int64_t excess_s = INT64_MIN;

    g_ptr_array_sort_with_data(names, compare_newest_first, sessions);
    for (guint i = 0; i < names->len; i++) {
        int64_t time_s = time_of(sessions, names->pdata[i]);

        if (time_s < now_s - ENDED_SESSIONS_KEPT_S) {
            g_hash_table_remove(sessions, names->pdata[i]);
        } else if (i >= ENDED_SESSIONS_OF_USER_MAX) {
            excess_s = MAX(excess_s, time_s);
            g_hash_table_remove(sessions, names->pdata[i]);
        }
    }
    ended_sessions_add(ended, user, ALL_SESSIONS, excess_s);
    if (g_hash_table_size(sessions) == 0) {
        g_hash_table_remove(ended->users, user);
    }
}

void
ended_sessions_prune(EndedSessions *ended, int64_t now_s)
{
    g_autoptr(GPtrArray) users = q_sorted_keys(ended->users);

    for (guint i = 0; i < users->len; i++) {
        prune_user(ended, users->pdata[i], now_s);
    }
}

char *
ended_sessions_text(const EndedSessions *ended)
{
    GString *text = g_string_new(nullptr);
    g_autoptr(GPtrArray) users = q_sorted_keys(ended->users);

    for (guint u = 0; u < users->len; u++) {
        const char *user = users->pdata[u];
        GHashTable *sessions = g_hash_table_lookup(ended->users, user);
        g_autoptr(GPtrArray) names = q_sorted_keys(sessions);

        for (guint i = 0; i < names->len; i++) {
            const char *session = names->pdata[i];

            g_string_append_printf(text, "%" G_GINT64_FORMAT " %s %s\n", time_of(sessions, session),
                                   session, user);
        }
    }
    return g_string_free(text, FALSE);
}

bool
ended_sessions_has(const EndedSessions *ended, const char *user, const char *session,
                   int64_t issued_s)
{
    GHashTable *sessions = g_hash_table_lookup(ended->users, user);

    return sessions != nullptr
           && (g_hash_table_contains(sessions, session)
               || issued_s <= time_of(sessions, ALL_SESSIONS));
}
