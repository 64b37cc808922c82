#include "cfs/client/changes.h"
#include "cfs/daemon/change_counter.h"
#include "cfs/daemon/ops_priv.h"
#include "sys/log.h"

struct CfsChangeCounter {
    CfsDaemon *daemon;
    CfsChanges *changes;
    GHashTable *values; /* "NODE KEY" -> the value of that status key */
    char *state;        /* state_text() at the last beat */
    guint source;
};

/* All that CFS_COUNTER_STATE covers. Much of it changes without an event. */
static char *
state_text(CfsDaemon *daemon)
{
    const Replica *replica = cfs_host_replica(daemon->host);
    g_autoptr(JsonObject) all = cfs_quorum_json(daemon, cfs_daemon_relays(daemon));
    g_autoptr(GPtrArray) names = replica_lease_names(replica);
    JsonArray *expired = json_array_new();
    Clocks now = cfs_host_clocks();

    for (guint i = 0; i < names->len; i++) {
        LeaseView view;

        if (replica_lease(replica, names->pdata[i], &now, &view) && view.left_ms <= 0) {
            json_array_add_string_element(expired, names->pdata[i]);
        }
    }
    json_object_set_array_member(all, "expired", expired);
    json_object_set_object_member(all, "members", cfs_virtual_members_json(daemon->virtual));
    return q_json_object_text(all, Q_JSON_COMPACT);
}

static gboolean
beat(gpointer data)
{
    CfsChangeCounter *counter = data;
    g_autofree char *before = counter->state;

    counter->state = state_text(counter->daemon);
    if (g_strcmp0(before, counter->state) != 0) {
        cfs_changes_count(counter->changes, CFS_COUNTER_STATE);
    }
    cfs_changes_beat(counter->changes);
    return G_SOURCE_CONTINUE;
}

void
cfs_change_counter_tree(CfsChangeCounter *counter)
{
    if (counter != NULL) {
        cfs_changes_count(counter->changes, CFS_COUNTER_TREE);
    }
    cfs_change_counter_state(counter);
}

void
cfs_change_counter_state(CfsChangeCounter *counter)
{
    if (counter != NULL) {
        cfs_changes_count(counter->changes, CFS_COUNTER_STATE);
    }
}

void
cfs_change_counter_status(CfsChangeCounter *counter, const char *node, const char *key,
                          const char *value)
{
    CfsCounter index = cfs_counter_of_status(node, key);

    if (counter == NULL || index == CFS_COUNTER_NONE) {
        return;
    }
    g_autofree char *name = g_strdup_printf("%s %s", node, key);
    if (value == NULL) {
        g_hash_table_remove(counter->values, name);
    } else if (g_strcmp0(value, g_hash_table_lookup(counter->values, name)) != 0) {
        g_hash_table_insert(counter->values, g_steal_pointer(&name), g_strdup(value));
    } else {
        return;
    }
    cfs_changes_count(counter->changes, index);
}

CfsChangeCounter *
cfs_change_counter_new(CfsDaemon *daemon, const char *socket_path)
{
    g_autoptr(GError) error = NULL;
    CfsChanges *changes = cfs_changes_create(socket_path, &error);

    if (changes == NULL) {
        q_warn("%s; the other daemons will send more requests", error->message);
        return NULL;
    }
    CfsChangeCounter *counter = g_new0(CfsChangeCounter, 1);
    counter->daemon = daemon;
    counter->changes = changes;
    counter->values = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    counter->source = g_timeout_add(CFS_CHANGES_BEAT_MS, beat, counter);
    return counter;
}

void
cfs_change_counter_free(CfsChangeCounter *counter)
{
    if (counter != NULL) {
        g_source_remove(counter->source);
        cfs_changes_free(counter->changes);
        g_hash_table_unref(counter->values);
        g_free(counter->state);
        g_free(counter);
    }
}
