#include <string.h>
#include "cfs/host/status.h"
#include "cfs/host/status_pack.h"

/* Node "new" has just joined, and learns the names of the others later than their messages. */

typedef struct {
    const char *names[4]; /* by node id */
    unsigned changes, messages;
} Cluster;

static const char *
name_of(uint32_t id, gpointer data)
{
    return ((Cluster *)data)->names[id];
}

static void
on_changed(const char *node, const char *key, const char *value, gpointer data)
{
    ((Cluster *)data)->changes++;
}

static void
on_message(const char *node, JsonObject *message, gpointer data)
{
    ((Cluster *)data)->messages++;
}

static CfsStatus *
status_in(Cluster *cluster)
{
    CfsStatusEvents events = {
        .name = name_of, .changed = on_changed, .message = on_message, .data = cluster
    };

    return cfs_status_new("new", &events);
}

static void
receive(CfsStatus *status, uint32_t sender, const char *text)
{
    cfs_status_receive(status, sender, text, strlen(text));
}

static void
test_keys_before_names(void)
{
    Cluster cluster = { 0 };
    g_autoptr(CfsStatus) status = status_in(&cluster);

    receive(status, 1, "{\"key\": \"version\", \"value\": \"old\"}");
    receive(status, 1, "{\"key\": \"version\", \"value\": \"3\"}");
    receive(status, 1, "{\"key\": \"removed\", \"value\": \"x\"}");
    receive(status, 1, "{\"key\": \"removed\", \"value\": \"\"}");
    receive(status, 1, "{\"to\": \"new\"}");
    receive(status, 2, "{\"key\": \"version\", \"value\": \"of a removed node\"}");
    cfs_status_names_changed(status);
    g_assert_cmpuint(cluster.changes, ==, 0);

    cluster.names[1] = "a";
    cfs_status_names_changed(status);
    g_assert_cmpstr(cfs_status_value(status, "a", "version"), ==, "3");
    g_assert_null(cfs_status_value(status, "a", "removed"));
    cfs_status_names_changed(status);
    g_assert_cmpuint(cluster.changes, ==, 1);
    g_assert_cmpuint(cluster.messages, ==, 0);
}

static void
test_newer_value_wins(void)
{
    Cluster cluster = { 0 };
    g_autoptr(CfsStatus) status = status_in(&cluster);

    receive(status, 1, "{\"key\": \"version\", \"value\": \"old\"}");
    cluster.names[1] = "a";
    receive(status, 1, "{\"key\": \"version\", \"value\": \"3\"}");
    cfs_status_names_changed(status);
    g_assert_cmpstr(cfs_status_value(status, "a", "version"), ==, "3");
}

static void
test_log_before_names(void)
{
    Cluster cluster = { 0 };
    g_autoptr(CfsStatus) status = status_in(&cluster);

    receive(status, 1,
            "{\"log\": [{\"uid\": 1, \"time\": 5, \"pri\": 6, \"tag\": \"t\", \"pid\": 1,"
            " \"node\": \"a\", \"user\": \"root@pam\", \"msg\": \"before the join\"}]}");
    g_autofree char *before = cfs_status_log_text(status, 0, NULL);
    g_assert_null(strstr(before, "before the join"));

    cluster.names[1] = "a";
    cfs_status_names_changed(status);
    g_autofree char *after = cfs_status_log_text(status, 0, NULL);
    g_assert_nonnull(strstr(after, "before the join"));
}

static void
test_packed(void)
{
    Cluster cluster = { .names[1] = "a" };
    g_autoptr(CfsStatus) status = status_in(&cluster);
    g_autofree char *value = g_strnfill(CFS_STATUS_VALUE_MAX, '"');
    g_autoptr(JsonObject) message = q_json_with_string("key", "long");

    json_object_set_string_member(message, "value", value);
    g_autoptr(JsonObject) packed = status_pack(message);
    g_autofree char *text = q_json_object_text(packed, Q_JSON_COMPACT);
    g_assert_cmpuint(strlen(text), <, CFS_STATUS_VALUE_MAX / 10);
    receive(status, 1, text);
    g_assert_true(g_strcmp0(cfs_status_value(status, "a", "long"), value) == 0);

    g_autofree char *half = g_strndup(q_json_string(packed, "packed", ""), strlen(text) / 8 * 4);
    g_assert_null(status_unpack(half, SIZE_MAX));
    g_assert_null(status_unpack(q_json_string(packed, "packed", ""), 1000));
    receive(status, 1, "{\"packed\": \"\"}");
    receive(status, 1, "{\"packed\": \"AAAA\"}");
    g_assert_cmpuint(cluster.changes, ==, 1);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/cfs/status/keys-before-names", test_keys_before_names);
    g_test_add_func("/cfs/status/newer-value-wins", test_newer_value_wins);
    g_test_add_func("/cfs/status/log-before-names", test_log_before_names);
    g_test_add_func("/cfs/status/packed", test_packed);
    return g_test_run();
}
