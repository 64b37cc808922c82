#include <string.h>
#include "access/core/ended_sessions.h"
#include "access/core/ticket.h"

#define SESSION "0123456789abcdef0123456789abcdef"

constexpr int64_t NOW_S = 1000000;

static void
test_ticket_names_session(void)
{
    g_autoptr(Ticket) ticket = ticket_parse("PVE:ada@pve:6B05AB47::" SESSION ".AAAA", nullptr);

    g_assert_cmpstr(ticket->data, ==, "ada@pve");
    g_assert_cmpstr(ticket->session, ==, SESSION);
    g_assert_cmpstr(ticket->plain, ==, "PVE:ada@pve:6B05AB47::" SESSION);
    g_assert_cmpstr(ticket->signature, ==, "AAAA");
}

/* Base64 has several spellings of one signature, and none of them may be a new session. */
static void
test_ticket_without_session(void)
{
    g_autoptr(Ticket) ticket = ticket_parse("PVE:ada@pve:6B05AB47::AAAA", nullptr);
    g_autoptr(Ticket) respelled = ticket_parse("PVE:ada@pve:6B05AB47::.AA AA", nullptr);
    g_autoptr(Ticket) later = ticket_parse("PVE:ada@pve:6B05AB48::AAAA", nullptr);

    g_assert_cmpuint(strlen(ticket->session), ==, TICKET_SESSION_LENGTH);
    g_assert_cmpstr(ticket->session, ==, respelled->session);
    g_assert_cmpstr(ticket->session, !=, later->session);
}

static void
test_entries_expire(void)
{
    g_autoptr(EndedSessions) ended = ended_sessions_new();

    ended_sessions_merge(ended, "1000 a ada@pve\nno entry\n\n2000 b ada@pve\n", 0);
    ended_sessions_merge(ended, "1000 c Bob B@ad\n", 3000);
    g_assert_true(ended_sessions_has(ended, "ada@pve", "a", NOW_S));
    g_assert_false(ended_sessions_has(ended, "ada@pve", "c", 0));

    ended_sessions_prune(ended, 2000 + ENDED_SESSIONS_KEPT_S);
    g_autofree char *text = ended_sessions_text(ended);
    g_assert_cmpstr(text, ==, "3000 c Bob B@ad\n2000 b ada@pve\n");
}

static void
test_limit_revives_no_ticket(void)
{
    g_autoptr(EndedSessions) ended = ended_sessions_new();
    constexpr int COUNT = 2 * ENDED_SESSIONS_OF_USER_MAX;

    for (int i = 0; i < COUNT; i++) {
        g_autofree char *session = g_strdup_printf("%d", i);

        ended_sessions_add(ended, "ada@pve", session, NOW_S + i);
        ended_sessions_prune(ended, NOW_S + i);
    }
    g_autofree char *text = ended_sessions_text(ended);
    g_auto(GStrv) lines = g_strsplit(g_strchomp(text), "\n", -1);
    g_assert_cmpuint(g_strv_length(lines), <=, ENDED_SESSIONS_OF_USER_MAX + 1);
    for (int i = 0; i < COUNT; i++) {
        g_autofree char *session = g_strdup_printf("%d", i);

        g_assert_true(ended_sessions_has(ended, "ada@pve", session, NOW_S + i));
    }
    g_assert_false(ended_sessions_has(ended, "ada@pve", "renewed", NOW_S + COUNT));
    g_assert_false(ended_sessions_has(ended, "bob@pve", "other", NOW_S));
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, nullptr);
    g_test_add_func("/access/sessions/ticket-names-session", test_ticket_names_session);
    g_test_add_func("/access/sessions/ticket-without-session", test_ticket_without_session);
    g_test_add_func("/access/sessions/entries-expire", test_entries_expire);
    g_test_add_func("/access/sessions/limit-revives-no-ticket", test_limit_revives_no_ticket);
    return g_test_run();
}
