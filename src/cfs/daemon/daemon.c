#include "cfs/daemon/daemon.h"
#include <errno.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/node_condition.h"
#include "cfs/daemon/change_counter.h"
#include "cfs/host/disk_watch.h"
#include "cfs/host/vitals.h"
#include "cfs/daemon/key_keeper.h"
#include "cfs/daemon/presence_keeper.h"
#include "cfs/daemon/propagate.h"
#include "cfs/daemon/version_keeper.h"
#include "notify/core/planned_work.h"
#include "sys/file.h"
#include "sys/clock.h"
#include "sys/version.h"

enum { WRITABLE_MS = 3000 };

/* ------------------------------------------------------------------ what happens to whom */

bool
cfs_daemon_relays(CfsDaemon *daemon)
{
    g_autofree char *write_error = cfs_host_disk_error(daemon->host);

    return (write_error != NULL || replica_disk_hangs(cfs_host_replica(daemon->host))
            || (daemon->disk_watch != NULL && cfs_disk_watch_has_failed(daemon->disk_watch)))
           && cfs_relay_is_possible(daemon->relay);
}

/* For a client that relays, this is a change of quorum. */
static void
follow_relay(CfsDaemon *daemon)
{
    if (daemon->relay != NULL && daemon->relays != cfs_daemon_relays(daemon)) {
        daemon->relays = !daemon->relays;
        cfs_change_counter_state(daemon->counter);
        cfs_watches_quorum(daemon->watches, daemon->quorate);
    }
}

static void
on_status_message(const char *node, JsonObject *message, gpointer data)
{
    cfs_relay_message(((CfsDaemon *)data)->relay, node, message);
}

static void
on_visible(const ReplicaEffect *effect, gpointer data)
{
    CfsDaemon *daemon = data;

    cfs_change_counter_tree(daemon->counter);
    cfs_virtual_visible(daemon->virtual, effect);
    cfs_history_follow(daemon->history, effect);
    cfs_mount_visible(daemon->mount, effect);
    cfs_watches_visible(daemon->watches, effect);
    if (daemon->propagate != NULL) {
        cfs_propagate_visible(daemon->propagate, effect);
        cfs_key_keeper_check(daemon->key_keeper);
    }
    if (daemon->relay != NULL) {
        cfs_relay_visible(daemon->relay);
    }
    cfs_status_names_changed(daemon->status);
    cfs_presence_keeper_check(daemon->presence);
    cfs_version_keeper_check(daemon->version_keeper);
    follow_relay(daemon);
}

static void
on_quorum(gpointer data)
{
    CfsDaemon *daemon = data;
    bool quorate = replica_quorum(cfs_host_replica(daemon->host)).state == QUORUM_YES;

    cfs_change_counter_state(daemon->counter);
    if (daemon->clustered != !replica_alone(cfs_host_replica(daemon->host))) {
        daemon->clustered = !daemon->clustered;
        cfs_status_follow(daemon->status, daemon->clustered && daemon->corosync);
    }
    cfs_virtual_members(daemon->virtual);
    cfs_history_follow(daemon->history, NULL);
    cfs_mount_quorum(daemon->mount);
    cfs_version_keeper_check(daemon->version_keeper);
    if (daemon->propagate != NULL) {
        cfs_propagate_look(daemon->propagate);
    }
    if (quorate != daemon->quorate) {
        daemon->quorate = quorate;
        cfs_watches_quorum(daemon->watches, quorate);
    }
    follow_relay(daemon);
}

static void
on_link_conditions(const char *text, gpointer data)
{
    cfs_status_set_own(((CfsDaemon *)data)->status, NODE_CONDITIONS_SOURCE_PREFIX "links", text,
                       NULL); /* within the limits */
}

static void
on_status(const char *node, const char *key, const char *value, gpointer data)
{
    CfsDaemon *daemon = data;

    cfs_change_counter_status(daemon->counter, node, key, value);
    if (g_strcmp0(key, "nodeip") == 0) {
        cfs_virtual_members(daemon->virtual);
    }
    cfs_watches_status(daemon->watches, node, key);
    follow_relay(daemon);
}

static void
on_members(gpointer data)
{
    CfsDaemon *daemon = data;

    cfs_change_counter_state(daemon->counter);
    cfs_virtual_members(daemon->virtual);
    cfs_version_keeper_members(daemon->version_keeper);
}

static const char *
node_name(uint32_t id, gpointer data)
{
    CfsDaemon *daemon = data;

    return cfs_virtual_node_name(daemon->virtual, id);
}

static unsigned
count_nodes(gpointer data)
{
    const CfsDaemon *daemon = data;
    const CorosyncConf *conf = cfs_virtual_conf(daemon->virtual);

    if (conf == NULL || !daemon->clustered || !daemon->corosync) {
        return 1;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    return nodes->len;
}

/* ------------------------------------------------------------------ control socket */

static JsonObject *
hello(gpointer data)
{
    CfsDaemon *daemon = data;
    const CorosyncConf *conf = cfs_virtual_conf(daemon->virtual);
    JsonObject *ok = json_object_new();

    json_object_set_string_member(ok, "node", cfs_host_node(daemon->host));
    json_object_set_int_member(ok, "nodeid", cfs_host_node_id(daemon->host));
    json_object_set_string_member(ok, "boot", cfs_host_boot(daemon->host));
    json_object_set_string_member(ok, "cluster",
                                  conf != NULL ? corosync_conf_cluster_name(conf) : "");
    return ok;
}

static void
peer_gone(CfsPeer *peer, gpointer data)
{
    CfsDaemon *daemon = data;

    cfs_watches_peer_gone(daemon->watches, peer);
    cfs_status_owner_gone(daemon->status, peer);
}

/* The folder of all our sockets: group www-data may enter. */
static bool
make_run_folder(const char *socket_path, gid_t gid, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(socket_path);

    if (!q_file_make_dir(folder, 0750, error)) {
        return false;
    }
    if (chmod(folder, 0750) != 0 || chown(folder, 0, gid) != 0) {
        return q_set_error_errno(error, errno, "directory '%s'", folder);
    }
    return true;
}

static bool
open_socket(CfsDaemon *daemon, const char *path, GError **error)
{
    const struct group *group = getgrnam("www-data");
    gid_t gid = group != NULL ? group->gr_gid : (gid_t)-1;
    CfsServerSetup setup = {
        .ops = cfs_ops, .hello = hello, .peer_gone = peer_gone, .host = daemon
    };

    if (!make_run_folder(path, gid, error)) {
        return false;
    }
    daemon->server = cfs_server_new(path, gid, &setup, error);
    return daemon->server != NULL;
}

/* ------------------------------------------------------------------ life */

/* Delays a single node's readiness until it is writable and its version is raised. */
static void
wait_until_writable(CfsDaemon *daemon)
{
    int64_t end_ms = q_clock_mono_ms() + WRITABLE_MS;

    while ((replica_quorum(cfs_host_replica(daemon->host)).state != QUORUM_YES
            || cfs_version_keeper_can_raise(daemon->version_keeper))
           && replica_alone(cfs_host_replica(daemon->host)) && q_clock_mono_ms() < end_ms) {
        g_main_context_iteration(NULL, TRUE);
    }
}

static gboolean
on_started(gpointer data)
{
    CfsDaemon *daemon = data;

    daemon->starting_source = 0;
    cfs_status_set_own(daemon->status, PLANNED_START_KEY, "0", NULL);
    return G_SOURCE_REMOVE;
}

CfsDaemon *
cfs_daemon_new(const CfsDaemonSetup *setup, GError **error)
{
    g_autoptr(CfsDaemon) daemon = g_new0(CfsDaemon, 1);

    daemon->watches = cfs_watches_new();
    daemon->host = cfs_host_new(&setup->host, error);
    if (daemon->host == NULL) {
        return NULL;
    }
    daemon->corosync = setup->host.corosync && !setup->host.local;
    daemon->clustered = !replica_alone(cfs_host_replica(daemon->host));
    CfsStatusEvents status_events = { .changed = on_status,
                                      .members = on_members,
                                      .name = node_name,
                                      .count_nodes = count_nodes,
                                      .message = on_status_message,
                                      .data = daemon };
    daemon->status = cfs_status_new(cfs_host_node(daemon->host), &status_events);
    daemon->virtual = cfs_virtual_new(daemon->host, daemon->status);
    /* The other nodes still have the conditions from before a restart. */
    cfs_status_set_own(daemon->status, NODE_CONDITIONS_KEY, "[]", NULL);
    g_autofree char *version = g_strdup_printf("%s %s", q_version(), q_commit());
    cfs_status_set_own(daemon->status, Q_VERSION_STATUS_KEY, version, NULL); /* within the limits */
    cfs_status_set_own(daemon->status, PLANNED_START_KEY, "1", NULL);
    daemon->starting_source = g_timeout_add_seconds(PLANNED_START_S, on_started, daemon);
    daemon->relay = cfs_relay_new(daemon->host, daemon->status);
    daemon->history =
        cfs_history_new(daemon->host, daemon->virtual, daemon->corosync, setup->host.folder);
    daemon->version_keeper = cfs_version_keeper_new(daemon);
    CfsHostEvents events = { .visible = on_visible,
                             .quorum = on_quorum,
                             .link_conditions = on_link_conditions,
                             .data = daemon };
    cfs_host_listen(daemon->host, &events);
    cfs_status_follow(daemon->status, daemon->clustered && daemon->corosync);
    if (setup->conf_path != NULL && !setup->host.local) {
        daemon->key_keeper = cfs_key_keeper_new(daemon);
        daemon->propagate = cfs_propagate_new(daemon->host, setup->conf_path);
    }
    if (setup->watches_disk) {
        daemon->disk_watch = cfs_disk_watch_new(daemon->host, daemon->status);
        daemon->vitals = cfs_vitals_new(daemon->host, daemon->status, daemon->disk_watch);
        daemon->presence = cfs_presence_keeper_new(daemon);
    }
    wait_until_writable(daemon);
    cfs_history_follow(daemon->history, NULL);
    if (!open_socket(daemon, setup->socket, error)) {
        return NULL;
    }
    daemon->counter = cfs_change_counter_new(daemon, setup->socket);
    if (setup->host.corosync) { /* a unit test's daemon must not set the time of its machine */
        cfs_status_keep_time(daemon->status, cfs_host_boot(daemon->host));
    }
    if (setup->mountpoint != NULL) {
        CfsMountSetup mount = { .path = setup->mountpoint,
                                .host = daemon->host,
                                .virtual = daemon->virtual,
                                .history = daemon->history,
                                .corosync = daemon->corosync };

        daemon->mount = cfs_mount_new(&mount, error);
        if (daemon->mount == NULL) {
            return NULL;
        }
    }
    return g_steal_pointer(&daemon);
}

void
cfs_daemon_free(CfsDaemon *daemon)
{
    if (daemon == NULL) {
        return;
    }
    /* First: it runs the main loop while it waits, and callbacks use the other parts. */
    g_clear_pointer(&daemon->propagate, cfs_propagate_free);
    g_clear_handle_id(&daemon->starting_source, g_source_remove);
    g_clear_pointer(&daemon->key_keeper, cfs_key_keeper_free);
    g_clear_pointer(&daemon->counter, cfs_change_counter_free);
    g_clear_pointer(&daemon->presence, cfs_presence_keeper_free);
    g_clear_pointer(&daemon->vitals, cfs_vitals_free);
    g_clear_pointer(&daemon->disk_watch, cfs_disk_watch_free);
    g_clear_pointer(&daemon->relay, cfs_relay_free);
    cfs_status_forget_finals(daemon->status);
    cfs_version_keeper_stop(daemon->version_keeper);
    /* Whoever still waits is answered while there is somebody to carry the answer. */
    cfs_host_free(daemon->host);
    cfs_mount_free(daemon->mount);
    g_clear_pointer(&daemon->history, cfs_history_free);
    cfs_server_free(daemon->server);
    cfs_virtual_free(daemon->virtual);
    cfs_status_free(daemon->status);
    cfs_version_keeper_free(daemon->version_keeper);
    cfs_watches_free(daemon->watches);
    g_free(daemon);
}
