#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * The sessions whose users have logged out. Their text has a line "TIME SESSION USER" for each.
 * The SESSION "*" ends all tickets of that user that were issued up to TIME.
 */
typedef struct EndedSessions EndedSessions;

/* Longer than a ticket is valid, because a node that is cut off can still renew one. */
constexpr int64_t ENDED_SESSIONS_KEPT_S = 86400;
constexpr guint ENDED_SESSIONS_OF_USER_MAX = 500;

EndedSessions *ended_sessions_new(void);
void ended_sessions_free(EndedSessions *ended);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(EndedSessions, ended_sessions_free)

void ended_sessions_add(EndedSessions *ended, const char *user, const char *session,
                        int64_t time_s);

/** ended_sessions_merge: adds the lines of @text, and dates none before @earliest_s */
void ended_sessions_merge(EndedSessions *ended, const char *text, int64_t earliest_s);

/** ended_sessions_prune: drops the expired entries. A user's oldest entries beyond the limit become
 *  one "*", so that no ticket becomes valid again. */
void ended_sessions_prune(EndedSessions *ended, int64_t now_s);

char *ended_sessions_text(const EndedSessions *ended); /* (transfer full) */

/** ended_sessions_has: @issued_s: the time of the ticket */
[[nodiscard]] bool ended_sessions_has(const EndedSessions *ended, const char *user,
                                      const char *session, int64_t issued_s);
