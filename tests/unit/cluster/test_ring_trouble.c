#include <glib.h>
#include "cluster/core/ring_trouble.h"

enum { POLL_MS = 100, TOKEN_MS = 1000 };

/* @samples, one for each poll: '.' all is well, 's' stalled, 'L' a lost token, '?' Corosync does
 * not respond, 'R' it has restarted, '-' ten polls are left out */
static bool
suffers_after(const char *samples, uint32_t token_ms)
{
    RingTrouble trouble = { 0 };
    uint64_t losses = 7;
    int64_t now_ms = 1;

    for (const char *at = samples; *at != '\0'; at++) {
        now_ms += *at == '-' ? 10 * POLL_MS : POLL_MS;
        losses = *at == 'R' ? 0 : losses + (*at == 'L');
        if (*at == '?') {
            ring_trouble_note(&trouble, &(RingSample){ 0 }, now_ms);
        } else if (*at != '-') {
            ring_trouble_note(&trouble, &(RingSample){ token_ms, losses, *at == 's' }, now_ms);
        }
    }
    return ring_trouble_suffers(&trouble, now_ms);
}

static void
test_verdicts(void)
{
    static const struct {
        const char *samples;
        uint32_t token_ms;
        bool suffers;
    } cases[] = {
        { "...", TOKEN_MS, false },           { ".ssss.", TOKEN_MS, false },
        { ".sssss", TOKEN_MS, true },         { ".sssss", 3 * TOKEN_MS, false },
        { ".sss..sss", TOKEN_MS, true },      { ".sss.-----.sss", TOKEN_MS, false },
        { ".s--s", TOKEN_MS, false },         { ".sssss.---.", TOKEN_MS, true },
        { ".sssss.-----.", TOKEN_MS, false }, { ".L", TOKEN_MS, true },
        { ".-----L", TOKEN_MS, false },       { ".?.", TOKEN_MS, false },
        { ".R.", TOKEN_MS, false },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_test_message("'%s'", cases[i].samples);
        g_assert_cmpint(suffers_after(cases[i].samples, cases[i].token_ms), ==, cases[i].suffers);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ring-trouble/verdicts", test_verdicts);
    return g_test_run();
}
