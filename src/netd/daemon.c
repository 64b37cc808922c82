#include "netd/daemon.h"
#include <string.h>
#include <sys/stat.h>
#include "base/string_list.h"
#include "netd/client.h"

/* cfsd sends a notification one turn of its loop after the update, so a response can overtake it,
 * but two responses in a row cannot. */
enum { BARRIER_ROUND_TRIPS = 2 };

typedef struct {
    const NetdModule *type;
    gpointer state;
    GHashTable *paths; /* changed, and not passed on yet */
} Module;

struct Netd {
    CfsClient *cfs;
    CfsServer *server;
    GArray *modules; /* Module */
    GArray *ops;     /* CfsOp, zero-terminated */
    uint64_t sequence;
    bool quorate, quorum_changed, read_all;
    guint flush_source;
    GQueue waiting;  /* CfsRequest: for the next barrier */
    GQueue covered;  /* CfsRequest: received before the running barrier began */
    int round_trips; /* left of the running barrier; 0: none runs */
};

/* ------------------------------------------------------------------ changes */

static void
flush_changes(Netd *netd)
{
    bool read_all = netd->read_all, quorum_changed = netd->quorum_changed;

    g_clear_handle_id(&netd->flush_source, g_source_remove);
    netd->read_all = netd->quorum_changed = false;
    for (guint i = 0; i < netd->modules->len; i++) {
        Module *module = &g_array_index(netd->modules, Module, i);

        if (read_all || quorum_changed || g_hash_table_size(module->paths) > 0) {
            g_autoptr(GHashTable) paths = module->paths;
            NetdChange change = { read_all ? NULL : paths, netd->sequence, netd->quorate };

            module->paths = q_string_set_new();
            module->type->changed(module->state, &change);
        }
    }
}

static gboolean
on_flush(gpointer data)
{
    Netd *netd = data;

    netd->flush_source = 0;
    flush_changes(netd);
    return G_SOURCE_REMOVE;
}

static void
schedule_flush(Netd *netd)
{
    if (netd->flush_source == 0) {
        netd->flush_source = g_idle_add_full(G_PRIORITY_DEFAULT, on_flush, netd, NULL);
    }
}

static void
add_path(Netd *netd, const char *path)
{
    for (guint i = 0; i < netd->modules->len; i++) {
        Module *module = &g_array_index(netd->modules, Module, i);

        for (const char *const *prefix = module->type->prefixes; *prefix != NULL; prefix++) {
            if (g_str_has_prefix(path, *prefix)) {
                g_hash_table_add(module->paths, g_strdup(path));
                break;
            }
        }
    }
}

static void
on_watch(CfsClient *client, JsonObject *message, gpointer data)
{
    Netd *netd = data;

    if (message == NULL) {
        return; /* on_connected() deals with it */
    }
    JsonArray *paths = q_json_array(message, "paths");
    for (guint i = 0; paths != NULL && i < json_array_get_length(paths); i++) {
        add_path(netd, json_array_get_string_element(json_array_get_array_element(paths, i), 0));
    }
    if (json_object_has_member(message, "quorate")) {
        netd->quorate = q_json_bool(message, "quorate", false);
        netd->quorum_changed = true;
    }
    netd->sequence = (uint64_t)q_json_int(message, "sequence", (int64_t)netd->sequence);
    netd->read_all |= q_json_bool(message, "reread", false);
    schedule_flush(netd);
}

static void
on_first_quorum(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Netd *netd = data;

    if (ok != NULL) {
        netd->sequence = (uint64_t)q_json_int(ok, "sequence", 0);
        netd->quorate = q_json_bool(ok, "quorate", false);
        netd->read_all = true;
        schedule_flush(netd);
    }
}

static void
on_connected(CfsClient *client, gpointer data)
{
    cfs_client_send(client, "quorum", NULL, on_first_quorum, data);
}

/* ------------------------------------------------------------------ requests */

static const NetdOp *
find_op(Netd *netd, CfsRequest *request, gpointer *state)
{
    const char *name = q_json_string(cfs_request_arguments(request), "op", "");

    for (guint i = 0; i < netd->modules->len; i++) {
        const Module *module = &g_array_index(netd->modules, Module, i);

        for (const NetdOp *op = module->type->ops; op != NULL && op->name != NULL; op++) {
            if (strcmp(op->name, name) == 0) {
                *state = module->state;
                return op;
            }
        }
    }
    g_assert_not_reached(); /* the server passes on only what is in netd->ops */
}

static void start_barrier(Netd *netd);

static void
on_round_trip(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    Netd *netd = data;

    if (ok != NULL && --netd->round_trips > 0) {
        cfs_client_send(client, "quorum", NULL, on_round_trip, netd);
        return;
    }
    netd->round_trips = 0;
    if (ok != NULL) {
        flush_changes(netd);
    }
    for (CfsRequest *request; (request = g_queue_pop_head(&netd->covered)) != NULL;) {
        gpointer state = NULL;
        const NetdOp *op = find_op(netd, request, &state);

        if (ok != NULL) {
            op->run(state, request);
        } else {
            cfs_request_refuse(request,
                               g_error_new_literal(Q_ERROR, Q_ERROR_UNREACHABLE, error->message));
        }
    }
    start_barrier(netd);
}

static void
start_barrier(Netd *netd)
{
    if (netd->round_trips == 0 && !g_queue_is_empty(&netd->waiting)) {
        netd->covered = netd->waiting;
        g_queue_init(&netd->waiting);
        netd->round_trips = BARRIER_ROUND_TRIPS;
        cfs_client_send(netd->cfs, "quorum", NULL, on_round_trip, netd);
    }
}

static void
on_request(CfsRequest *request, gpointer data)
{
    Netd *netd = data;
    gpointer state = NULL;
    const NetdOp *op = find_op(netd, request, &state);

    if (op->immediate) {
        op->run(state, request);
        return;
    }
    g_queue_push_tail(&netd->waiting, request);
    start_barrier(netd);
}

static JsonObject *
on_hello(gpointer data)
{
    return json_object_new();
}

static void
on_peer_gone(CfsPeer *peer, gpointer data)
{
}

/* ------------------------------------------------------------------ start and stop */

static void
add_module(Netd *netd, const NetdModule *type, GStrvBuilder *prefixes)
{
    Module module = { type, type->start(netd->cfs), q_string_set_new() };

    g_array_append_val(netd->modules, module);
    g_strv_builder_addv(prefixes, (const char **)type->prefixes);
    for (const NetdOp *op = type->ops; op != NULL && op->name != NULL; op++) {
        CfsOp row = { op->name, CFS_OP_ROOT, on_request };
        g_array_append_val(netd->ops, row);
    }
}

Netd *
netd_new(const NetdModule *const *modules, GError **error)
{
    g_autoptr(Netd) netd = g_new0(Netd, 1);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    netd->modules = g_array_new(FALSE, FALSE, sizeof(Module));
    netd->ops = g_array_sized_new(TRUE, TRUE, sizeof(CfsOp), 1);
    netd->cfs = cfs_client_new_async("quorate-netd", on_connected, NULL, netd);
    for (const NetdModule *const *type = modules; *type != NULL; type++) {
        add_module(netd, *type, builder);
    }
    g_auto(GStrv) prefixes = g_strv_builder_end(builder);
    cfs_client_watch(netd->cfs, (const char *const *)prefixes, NULL, on_watch, netd);

    CfsServerSetup setup = { &g_array_index(netd->ops, CfsOp, 0), on_hello, on_peer_gone, netd };
    netd->server = cfs_server_new(NETD_SOCKET, (gid_t)-1, &setup, error);
    if (netd->server == NULL) {
        return NULL;
    }
    chmod(NETD_SOCKET, 0600);
    return g_steal_pointer(&netd);
}

void
netd_free(Netd *netd)
{
    if (netd == NULL) {
        return;
    }
    /* First, because it calls the callbacks of the modules' open requests. */
    cfs_client_free(netd->cfs);
    g_clear_handle_id(&netd->flush_source, g_source_remove);
    for (guint i = netd->modules->len; i-- > 0;) {
        Module *module = &g_array_index(netd->modules, Module, i);

        module->type->stop(module->state);
        g_hash_table_unref(module->paths);
    }
    cfs_server_free(netd->server);
    g_array_unref(netd->modules);
    g_array_unref(netd->ops);
    g_free(netd);
}
