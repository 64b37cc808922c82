#include <string.h>
#include "notify/core/event.h"

static void
test_event_round_trip(void)
{
    g_autoptr(NotifyEvent) event =
        notify_event_new("vzdump", "node1", NOTIFY_ERROR, "t\"itle", "caf\xe9\nline");

    event->id = g_strdup("a-1");
    event->time_ms = 17;
    event->mailto = g_strsplit("a@example.org root", " ", -1);
    g_autoptr(JsonObject) object = notify_event_to_json(event);
    g_autoptr(NotifyEvent) copy = notify_event_from_json(object, NULL);
    g_assert_cmpstr(copy->title, ==, "t\"itle");
    g_assert_cmpstr(copy->message, ==, "caf\xef\xbf\xbd\nline");
    g_assert_cmpstr(notify_event_field(copy, "hostname"), ==, "node1");
    g_assert_cmpstrv(copy->mailto, event->mailto);
    g_assert_cmpint(copy->time_ms, ==, 17);

    json_object_set_string_member(object, "id", "../x");
    g_assert_null(notify_event_from_json(object, NULL));
}

static void
test_shorten(void)
{
    g_autoptr(GString) text = g_string_new("start");

    for (int i = 0; i < 100; i++) {
        g_string_append(text, "\xf0\x9f\x98\x80");
    }
    g_string_append(text, "end");
    for (size_t max = 64; max < 80; max++) {
        g_autofree char *shortened = notify_text_shorten(text->str, max);

        g_assert_cmpuint(strlen(shortened), <=, max);
        g_assert_true(g_utf8_validate(shortened, -1, NULL));
        g_assert_true(g_pattern_match_simple("start* [...] *end", shortened));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/notify/event/round-trip", test_event_round_trip);
    g_test_add_func("/notify/event/shorten", test_shorten);
    return g_test_run();
}
