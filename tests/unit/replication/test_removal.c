#include "replication/replica/removal_guard.h"

/* A copy is "FLAGS POSITION", the VM's own disks first. Flags: x removed, o offline, ! has a
 * problem, s in sync, d set aside. Branch 20 began at 10.5.0.p. */
static const struct {
    const char *copies[3];
    bool refused, last;
} cases[] = {
    { { " 20.3.0.w", "x 20.3.0.p" }, false, true },
    { { " 20.3.0.w", "x 20.4.0.p" }, false, true }, /* the owner's report is late */
    { { " 20.3.0.w", "x 20.3.0.p", " 20.1.0.p" }, false, false },
    { { "x 20.3.0.w", "s 20.3.0.m" }, true, false },
    { { "o 20.3.0.w", "x 20.3.0.p" }, true, true },
    { { "! 20.3.0.w", "x 20.3.0.p" }, true, true },
    { { "x! 10.1.0.p", " 20.3.0.p" }, false, false },
    { { "o 20.3.0.w", "x 20.2.0.p", " 20.3.0.p" }, false, false },
    { { "o 20.3.0.w", "x 20.3.0.p", " 20.2.0.p" }, true, false },
    { { "o 20.3.0.w", "x 20.2.0.p", "o 20.3.0.p" }, true, false },
    { { "o 20.3.0.w", "x 20.2.0.p", "! 20.3.0.p" }, true, true },
    { { "o 20.3.0.w", "x 20.3.0.p", "x 20.3.0.p" }, true, true },
    { { "o 20.3.2.w", "xs 20.3.1.m", " 20.3.2.p" }, true, false },
    { { "o 20.3.2.w", "s 20.3.1.m", "x 20.3.2.p" }, false, false },
    { { " 20.3.0.w", "xo 10.5.0.w" }, true, true },
    { { " 20.3.0.w", "xd 10.5.0.w" }, true, false },
    { { " 20.3.0.w", "xd 10.5.0.w", " 10.5.0.w" }, true, false }, /* the replica's report is late */
    { { " 20.3.0.w", "xd " }, true, false },
    { { " ", "x " }, false, true },
    { { "o ", "x " }, true, true },
};

static Copy
copy_of(const char *text, bool is_own)
{
    g_auto(GStrv) words = g_strsplit(text, " ", 2);
    CopyKind other = strchr(words[0], 'd') != NULL ? COPY_DIVERGED : COPY_REPLICA;

    return (Copy){ .kind = is_own ? COPY_OWN : other,
                   .node = (char *)(is_own ? "a" : "b"),
                   .online = strchr(words[0], 'o') == NULL,
                   .problem = strchr(words[0], '!') != NULL ? (char *)"a fault" : NULL,
                   .in_sync = strchr(words[0], 's') != NULL,
                   .position = data_position_parse(words[1]) };
}

static void
test_decisions(void)
{
    g_autoptr(DataHistory) history = data_history_parse(NULL);

    data_history_reserve(history, data_position_parse(NULL), NULL, 10);
    g_assert_true(data_history_activate(history, 10, "b", "boot"));
    data_history_reserve(history, data_position_parse("10.5.0.p"), NULL, 20);
    g_assert_true(data_history_activate(history, 20, "a", "boot"));
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) all = g_ptr_array_new();
        g_autoptr(GPtrArray) removed = g_ptr_array_new(), kept = g_ptr_array_new();
        Copy copies[3];

        g_test_message("case %zu", i);
        for (size_t k = 0; k < G_N_ELEMENTS(copies) && cases[i].copies[k] != NULL; k++) {
            copies[k] = copy_of(cases[i].copies[k], k == 0);
            g_ptr_array_add(all, &copies[k]);
            g_ptr_array_add(cases[i].copies[k][0] == 'x' ? removed : kept, &copies[k]);
        }
        copy_list_relate(all, history);
        g_assert_cmpint(removal_find_newest(history, removed, kept) != NULL, ==, cases[i].refused);
        g_assert_cmpint(removal_takes_last_replica(removed, kept), ==, cases[i].last);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/removal/decisions", test_decisions);
    return g_test_run();
}
