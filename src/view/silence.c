#include <string.h>
#include "cluster/heartbeat.h"
#include "cluster/connect.h"
#include "view/view_priv.h"

/*
 * Nodes whose heartbeats have stopped. For people alone, who want to see at once that a node is
 * lost: whatever acts on it waits for Corosync's ring, which is formed without the node a second
 * later.
 */

enum { LOOKS = 2 }; /* in a row: a busy machine answers late */

typedef struct {
    const char *name; /* interned */
    uint32_t id;
    bool heard;
} Peer;

typedef struct {
    cmap_handle_t stats;
    bool connected;
    GArray *peers; /* Peer */
} Look;

struct ViewSilence {
    GHashTable *unheard;   /* name → looks in a row */
    Look *look;            /* NULL while one is under way */
    GCancellable *looking; /* the view's end */
    ViewSilenceChanged changed;
    gpointer data;
};

static void
look_free(gpointer data)
{
    Look *look = data;

    if (look->connected) {
        cmap_finalize(look->stats);
    }
    g_array_unref(look->peers);
    g_free(look);
}

/* One that was started anew knows nothing of old connections. */
static bool
is_lost(const Look *look)
{
    uint32_t count;
    cs_error_t rc = cmap_get_uint32(look->stats, "stats.ipcs.global.active", &count);

    return rc != CS_OK && rc != CS_ERR_NOT_EXIST;
}

/* In a thread: the library waits for a stopped Corosync. */
static void
look_thread(GTask *task, gpointer source, gpointer data, GCancellable *cancellable)
{
    Look *look = data;

    if (look->connected && is_lost(look)) {
        cmap_finalize(look->stats);
        look->connected = false;
    }
    if (!look->connected) {
        look->connected =
            CLUSTER_CONNECT(cmap_initialize_map(&look->stats, CMAP_MAP_STATS)) == CS_OK;
    }
    for (guint i = 0; i < look->peers->len; i++) {
        Peer *peer = &g_array_index(look->peers, Peer, i);
        peer->heard = !look->connected || cluster_heartbeat_arrives(look->stats, peer->id);
    }
    g_task_return_pointer(task, look, look_free);
}

static void
on_looked(GObject *source, GAsyncResult *result, gpointer data)
{
    Look *look = g_task_propagate_pointer(G_TASK(result), NULL);
    ViewSilence *silence = data;
    bool differs = false;

    if (look == NULL) {
        return; /* freed meanwhile */
    }
    for (guint i = 0; i < look->peers->len; i++) {
        const Peer *peer = &g_array_index(look->peers, Peer, i);
        bool before = view_silence_is(silence, peer->name);
        int looks = GPOINTER_TO_INT(g_hash_table_lookup(silence->unheard, peer->name));
        g_hash_table_insert(silence->unheard, (gpointer)peer->name,
                            GINT_TO_POINTER(peer->heard ? 0 : MIN(looks + 1, LOOKS)));
        differs |= before != view_silence_is(silence, peer->name);
    }
    silence->look = look;
    if (differs) {
        silence->changed(silence->data);
    }
}

bool
view_silence_is(const ViewSilence *silence, const char *node)
{
    return GPOINTER_TO_INT(g_hash_table_lookup(silence->unheard, node)) >= LOOKS;
}

void
view_silence_look(ViewSilence *silence, const char *self, JsonObject *members)
{
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;
    Look *look = silence->look;

    if (look == NULL) {
        return; /* Corosync has not answered the last one yet */
    }
    g_array_set_size(look->peers, 0);
    for (GList *item = names; item != NULL; item = item->next) {
        Peer peer = { g_intern_string(item->data),
                      (uint32_t)q_json_int(q_json_object(list, item->data), "id", 0), true };
        if (strcmp(peer.name, self) != 0) {
            g_array_append_val(look->peers, peer);
        }
    }
    silence->look = NULL;
    g_autoptr(GTask) task = g_task_new(NULL, silence->looking, on_looked, silence);
    g_task_set_task_data(task, look, NULL);
    g_task_run_in_thread(task, look_thread);
}

void
view_silence_forget(ViewSilence *silence)
{
    if (g_hash_table_size(silence->unheard) > 0) {
        g_hash_table_remove_all(silence->unheard);
        silence->changed(silence->data);
    }
}

/* ------------------------------------------------------------------ life */

ViewSilence *
view_silence_new(ViewSilenceChanged changed, gpointer data)
{
    ViewSilence *silence = g_new0(ViewSilence, 1);

    silence->unheard = g_hash_table_new(g_str_hash, g_str_equal);
    silence->looking = g_cancellable_new();
    silence->look = g_new0(Look, 1);
    silence->look->peers = g_array_new(FALSE, FALSE, sizeof(Peer));
    silence->changed = changed;
    silence->data = data;
    return silence;
}

void
view_silence_free(ViewSilence *silence)
{
    g_cancellable_cancel(silence->looking);
    g_object_unref(silence->looking);
    g_clear_pointer(&silence->look, look_free);
    g_hash_table_unref(silence->unheard);
    g_free(silence);
}
