#include "ha/core/insight/event_sentence.h"

static void
test_sentences(void)
{
    /* clang-format off */
    static const char *const cases[][2] = {
        { "'event':'crm-status','from':'slave','to':'master'", "node2 became the HA master" },
        { "'event':'service-recovered','sid':'vm:100','from':'node1','to':'node1','cause':'alive'", "vm:100 had not stopped, and stays on node1" },
        { "'event':'service-recovered','sid':'vm:100','from':'node1','to':'node1'", "vm:100 is recovered on its own node, node1, which is back" },
        { "'event':'service-recovered','sid':'vm:100','from':'node1','to':'node3'", "vm:100 is recovered from node1 on node3" },
        { "'event':'node-state','node':'node1','from':'online','to':'unknown','seconds':2", "node1 is unreachable; it was last heard 2 s ago" },
        { "'event':'node-state','node':'node1','from':'online','to':'unknown'", "node1 is unreachable" },
        { "'event':'power-failed','node':'node1','reason':'no {route}'", "node1 could not be powered off: no {route}" },
        /* Without a sentence: the log line. */
        { "'event':'crm-command','argv':['migrate','vm:100','node2']", "command: migrate vm:100 node2" },
        { "'event':'start-paused','sid':'vm:7','tries':3,'seconds':20", "service vm:7: stopped 3 times within ten minutes; restarting in 20 s" },
        { "'event':'crm-command','argv':7,'sid':[],'tries':'x'", "command: " },
        { "'event':'of-a-later-release'", "of-a-later-release" },
    };
    /* clang-format on */

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *json = g_strdelimit(g_strdup_printf("{%s}", cases[i][0]), "'", '"');
        g_autoptr(JsonObject) event = q_json_parse_object(json, -1, NULL);
        g_autofree char *text = ha_event_sentence(event, "node2");

        g_assert_cmpstr(text, ==, cases[i][1]);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/event-sentence/sentences", test_sentences);
    return g_test_run();
}
