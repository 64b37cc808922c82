#include "ha/core/insight/timeline.h"
#include <string.h>

/* One event a line: the second, its name, its fields. */
#define LOST                                                                                       \
    "10 node-state node=n3 from=online to=unknown seconds=2\n"                                     \
    "11 power-begun node=n3\n"
#define FENCED                                                                                     \
    LOST "18 service-state sid=vm:1 from=started to=fence node=n3\n"                               \
         "18 service-state sid=vm:2 from=started to=fence node=n3\n"                               \
         "18 fence-acknowledged node=n3\n"                                                         \
         "18 service-state sid=vm:1 from=fence to=recovery node=n3\n"                              \
         "18 replica-used sid=vm:1 node=n2 seconds=110\n"                                          \
         "18 service-recovered sid=vm:1 from=n3 to=n2 cause=newest-copy\n"                         \
         "18 service-state sid=vm:1 from=recovery to=started node=n2\n"
#define RUNS FENCED "19 service-runs sid=vm:1 node=n2 with=tcp\n"

static JsonObject *
decision_of(const char *line)
{
    g_auto(GStrv) words = g_strsplit(line, " ", -1);
    JsonObject *decision = json_object_new(), *event = json_object_new();
    JsonArray *data = json_array_new(), *texts = json_array_new();

    json_object_set_string_member(event, "event", words[1]);
    for (char **word = words + 2; *word != NULL; word++) {
        g_auto(GStrv) pair = g_strsplit(*word, "=", 2);
        if (g_ascii_isdigit(*pair[1]))
            json_object_set_int_member(event, pair[0], g_ascii_strtoll(pair[1], NULL, 10));
        else
            json_object_set_string_member(event, pair[0], pair[1]);
    }
    json_array_add_object_element(data, event);
    json_array_add_string_element(texts, strchr(line, ' ') + 1);
    json_object_set_int_member(decision, "at_s", g_ascii_strtoll(words[0], NULL, 10));
    json_object_set_array_member(decision, "data", data);
    json_object_set_array_member(decision, "events", texts);
    return decision;
}

/* Returns: (transfer full): the failover number @age, counted from the newest */
static JsonObject *
failover_of(const char *record, guint age)
{
    g_auto(GStrv) lines = g_strsplit(record, "\n", -1);
    g_autoptr(JsonArray) decisions = json_array_new();

    for (char **line = lines; **line != '\0'; line++)
        json_array_add_object_element(decisions, decision_of(*line));
    g_autoptr(JsonArray) rows = ha_timeline(decisions);
    g_assert_cmpuint(json_array_get_length(rows), >, age);
    return json_object_ref(json_array_get_object_element(rows, age));
}

static JsonObject *
first(JsonObject *failover, const char *list)
{
    return json_array_get_object_element(q_json_array(failover, list), 0);
}

static void
test_phases(void)
{
    static const struct {
        const char *record, *phase;
    } cases[] = {
        { LOST, "waiting" },
        { "10 node-state node=n3 from=maintenance to=unknown\n", "waiting" },
        { LOST "12 node-state node=n3 from=unknown to=online\n", "back" },
        { "10 node-state node=n3 from=online to=unknown services=0\n", "empty" },
        { FENCED, "recovering" },
        { FENCED "900 node-state node=n3 from=online to=unknown\n", "waiting" },
        { FENCED "30 node-state node=n3 from=unknown to=online\n", "recovering" },
        { FENCED "19 service-recovered sid=vm:2 from=n3 to=n1\n", "done" },
        { FENCED "19 service-removed sid=vm:2\n", "done" },
        { FENCED "19 service-state sid=vm:2 from=recovery to=stopped\n", "done" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) failover = failover_of(cases[i].record, 0);
        g_test_message("case %zu", i);
        g_assert_cmpstr(q_json_string(failover, "phase", ""), ==, cases[i].phase);
    }
}

static void
test_node(void)
{
    g_autoptr(JsonObject) failover = failover_of(FENCED, 0);

    g_assert_cmpstr(q_json_string(failover, "node", ""), ==, "n3");
    g_assert_cmpint(q_json_int(failover, "seen_s", 0), ==, 8);
    g_assert_cmpint(q_json_int(failover, "begin_s", 0), ==, 10);
    g_assert_cmpint(q_json_int(failover, "power_s", 0), ==, 11);
    g_assert_cmpint(q_json_int(failover, "fenced_s", 0), ==, 18);
    g_assert_cmpstr(json_array_get_string_element(q_json_array(failover, "waiting"), 0), ==,
                    "vm:2");
    g_assert_cmpuint(json_array_get_length(q_json_array(failover, "steps")), ==, 9);
    g_assert_true(
        g_str_has_prefix(q_json_string(first(failover, "steps"), "text", ""), "node-state"));
}

static void
test_uncommitted_fence(void)
{
    g_autoptr(JsonObject) failover =
        failover_of(LOST "11 service-state sid=vm:1 from=started to=fence node=n3\n"
                         "11 fence-acknowledged node=n3\n"
                         "30 node-state node=n3 from=unknown to=online\n"
                         "400 service-state sid=vm:1 from=started to=migrate node=n3\n"
                         "410 service-state sid=vm:1 from=migrate to=started node=n2\n"
                         "411 service-runs sid=vm:1 node=n2\n",
                    0);

    g_assert_cmpuint(json_array_get_length(q_json_array(failover, "services")), ==, 0);
    g_assert_cmpuint(json_array_get_length(q_json_array(failover, "waiting")), ==, 0);
}

/* Its successor misses a master only when that is off. */
static void
test_master_switched_off(void)
{
    g_autoptr(JsonObject) failover =
        failover_of("7 power-begun node=n3\n8 power-off node=n3\n"
                    "9 node-state node=n3 from=online to=unknown seconds=4\n",
                    0);

    g_assert_cmpint(q_json_int(failover, "seen_s", 0), ==, 5);
    g_assert_cmpint(q_json_int(failover, "power_s", 0), ==, 7);
    g_assert_cmpint(q_json_int(failover, "begin_s", 0), ==, 9);
    g_assert_cmpuint(json_array_get_length(q_json_array(failover, "steps")), ==, 3);
}

/* One is given up without a node; another waited for hours with a copy that was a minute old. */
static void
test_late(void)
{
    g_autoptr(JsonObject) given_up = failover_of(FENCED "19 service-removed sid=vm:2\n", 0);
    g_autoptr(JsonObject) held =
        failover_of(FENCED "9018 replica-used sid=vm:2 node=n1 seconds=9060\n"
                           "9018 service-recovered sid=vm:2 from=n3 to=n1\n",
                    0);
    JsonObject *service = json_array_get_object_element(q_json_array(given_up, "services"), 1);

    g_assert_cmpstr(q_json_string(service, "state", ""), ==, "removed");
    g_assert_false(json_object_has_member(service, "to"));
    service = json_array_get_object_element(q_json_array(held, "services"), 1);
    g_assert_cmpint(q_json_int(service, "lost_s", 0), ==, 60);
}

/* The event's loss leaves out the wait for a node with a newer copy. */
static void
test_loss_after_wait(void)
{
    g_autoptr(JsonObject) failover =
        failover_of(FENCED "48 replica-used sid=vm:2 node=n1 seconds=13 waited=30\n"
                           "48 service-recovered sid=vm:2 from=n3 to=n1\n",
                    0);
    JsonObject *service = json_array_get_object_element(q_json_array(failover, "services"), 1);

    g_assert_cmpint(q_json_int(service, "lost_s", 0), ==, 13);
}

static void
test_services(void)
{
    static const struct {
        const char *record;
        guint age;
        const char *to, *cause, *state;
        int started_s, answers_s;
    } cases[] = {
        { FENCED, 0, "n2", "newest-copy", NULL, 0, 0 },
        { RUNS, 0, "n2", "newest-copy", NULL, 19, 0 },
        { RUNS "40 service-answers sid=vm:1 node=n2\n", 0, "n2", "newest-copy", NULL, 19, 40 },
        { FENCED "25 service-state sid=vm:1 from=started to=error\n", 0, "n2", "newest-copy",
          "error", 0, 0 },
        /* It did not start where it was sent. */
        { FENCED "20 service-state sid=vm:1 from=started to=relocate\n"
                 "22 service-runs sid=vm:1 node=n1\n",
          0, "n1", NULL, NULL, 22, 0 },
        /* What comes of a later move, or of the loss of its new node, is not of this failover. */
        { RUNS "90 service-state sid=vm:1 from=started to=migrate\n"
               "99 service-answers sid=vm:1 node=n1\n",
          0, "n2", "newest-copy", "left", 19, 0 },
        { FENCED "20 node-state node=n2 from=online to=unknown\n"
                 "28 service-state sid=vm:1 from=started to=fence node=n2\n"
                 "28 service-recovered sid=vm:1 from=n2 to=n1\n"
                 "29 service-runs sid=vm:1 node=n1\n",
          1, "n2", "newest-copy", "lost-again", 0, 0 },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) failover = failover_of(cases[i].record, cases[i].age);
        JsonObject *service = first(failover, "services");

        g_test_message("case %zu", i);
        g_assert_cmpstr(q_json_string(service, "to", NULL), ==, cases[i].to);
        g_assert_cmpstr(q_json_string(service, "cause", NULL), ==, cases[i].cause);
        g_assert_cmpstr(q_json_string(service, "state", NULL), ==, cases[i].state);
        g_assert_cmpint(q_json_int(service, "started_s", 0), ==, cases[i].started_s);
        g_assert_cmpint(q_json_int(service, "answers_s", 0), ==, cases[i].answers_s);
        g_assert_cmpint(q_json_int(service, "lost_s", 0), ==, 110);
    }
}

/* The copy is of second -92, the node was heard last at second 8. */
static void
test_lost_bytes(void)
{
    static const struct {
        const char *rates;
        int64_t bytes;
    } cases[] = {
        { "[]", -1 },
        { "[{\"time\":-120,\"diskwrite\":900},{\"time\":-60,\"diskwrite\":10},"
          "{\"time\":0,\"diskwrite\":30},{\"time\":60,\"diskwrite\":900}]",
          2000 },
        { "[{\"time\":-180,\"diskwrite\":900},{\"time\":-120,\"diskwrite\":7},{\"time\":0}]", 700 },
        { "[{\"time\":-600,\"diskwrite\":900},{\"time\":0}]", -1 },
    };
    g_autoptr(JsonObject) failover = failover_of(FENCED, 0);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonNode) rates = q_json_parse(cases[i].rates, -1, NULL);
        g_assert_cmpint(ha_timeline_lost_bytes(failover, first(failover, "services"),
                                               json_node_get_array(rates)),
                        ==, cases[i].bytes);
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/ha/timeline/phases", test_phases);
    g_test_add_func("/ha/timeline/node", test_node);
    g_test_add_func("/ha/timeline/master-switched-off", test_master_switched_off);
    g_test_add_func("/ha/timeline/late", test_late);
    g_test_add_func("/ha/timeline/loss-after-wait", test_loss_after_wait);
    g_test_add_func("/ha/timeline/services", test_services);
    g_test_add_func("/ha/timeline/lost-bytes", test_lost_bytes);
    g_test_add_func("/ha/timeline/uncommitted-fence", test_uncommitted_fence);
    return g_test_run();
}
