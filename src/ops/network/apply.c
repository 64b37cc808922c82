#include "ops/network/apply.h"
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "guest/device/reconnect.h"
#include "ops/network/isolation.h"
#include "ops/network/tools.h"
#include "sys/process.h"
#include "sys/service.h"
#include "sys/wait.h"

#define LOCK_FILE Q_RUN_DIR "/network.lock"
#define CONDONE "bridge-ports-condone-regex"
#define VM_PORTS "^(tap|fwpr?)[0-9]+[ip][0-9]+"
#define TAPS_ONLY                                                                                  \
    "^tap[0-9]+i[0-9]+" /* in existing files; it misses the ports of filtered NICs                 \
                         */

enum {
    NETWORK_LOCK_MS = 25000, /* a node that forwards the request waits 30 s for the response */
    LEASE_POLL_MS = 100,
    GUARD_LOCK_MS = 3600 * 1000,
    RECORD_MAX_BYTES = 64 * 1024 * 1024,
};

typedef struct {
    JsonObject *record; /* of INTERFACES_RECORD: the texts "old" and "new", and the old "state" */
    Interfaces *before, *after;
    NetworkChange *change;
    GuestLinks *links;     /* NULL: cfsd is unreachable */
    NetworkPeers *peers;   /* NULL: connections are not checked */
    PlannedOutage *outage; /* (nullable) */
} Apply;

static void
apply_clear(Apply *apply)
{
    planned_outage_free(apply->outage);
    network_peers_free(apply->peers);
    guest_links_free(apply->links);
    network_change_free(apply->change);
    interfaces_free(apply->before);
    interfaces_free(apply->after);
    g_clear_pointer(&apply->record, json_object_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Apply, apply_clear)

/* Fills in what follows from the record. */
static void
apply_load(Ops *ops, Apply *apply)
{
    g_autoptr(GError) no_cfs = NULL;
    CfsClient *cfs = ops_cfs(ops, &no_cfs);

    apply->before = interfaces_file_expand(q_json_string(apply->record, "old", ""));
    apply->after = interfaces_file_expand(q_json_string(apply->record, "new", ""));
    apply->change =
        network_change_new(apply->before, apply->after, q_json_object(apply->record, "state"));
    if (cfs != NULL) {
        apply->links = guest_links_read(cfs);
    } else {
        ops_warn(ops, "VMs will not be reconnected, and storages not checked: %s", no_cfs->message);
    }
}

static bool
reconnect_vms(Ops *ops, const Apply *apply, GError **error)
{
    return apply->links == NULL || guest_links_restore(apply->links, ops_say, ops, error);
}

/* ------------------------------------------------------------------ rolling back */

/* Can be repeated. After an error the record stays, so that quorate-netd retries. */
static bool
roll_back(Ops *ops, const Apply *apply, GError **error)
{
    g_autoptr(GError) disconnected = NULL;

    if (!interfaces_file_restore(error)) {
        return false;
    }
    network_tools_undo(ops, apply->change);
    if (!reconnect_vms(ops, apply, &disconnected)) {
        ops_warn(ops, "%s", disconnected->message);
    }
    unlink(INTERFACES_RECORD);
    ops_log(
        ops,
        "restored the previous configuration; the pending changes remain in " INTERFACES_PLANNED);
    return true;
}

/* Cleans up after a process that died during an apply. The caller holds the lock. */
static bool
recover(Ops *ops, GError **error)
{
    if (access(INTERFACES_RECORD, F_OK) != 0) {
        return true;
    }
    g_autofree char *text = q_file_read(INTERFACES_RECORD, RECORD_MAX_BYTES, NULL, error);
    g_auto(Apply) apply = { text != NULL ? q_json_parse_object(text, -1, error) : NULL };
    if (apply.record == NULL || !interfaces_file_restore(error)) {
        return false;
    }
    g_autofree char *current = interfaces_file_read(INTERFACES_FILE, error);
    if (current == NULL) {
        return false;
    }
    if (strcmp(current, q_json_string(apply.record, "old", "")) != 0) {
        unlink(INTERFACES_RECORD); /* it died after the commit */
        return true;
    }
    ops_log(ops, "rolling back an interrupted network change");
    apply_load(ops, &apply);
    apply.outage = network_announce_outage(ops, 0);
    return roll_back(ops, &apply, error);
}

int
network_guard_main(void)
{
    g_autofree char *node = q_node_name();
    g_auto(Ops) ops = { .node = node, .is_cli = true, .log = stderr, .warn = stderr };
    g_autoptr(GError) error = NULL;
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, GUARD_LOCK_MS, &error);

    if (lock == NULL || !recover(&ops, &error)) {
        ops_warn(&ops, "cannot roll back the network change: %s", error->message);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}

/* ------------------------------------------------------------------ preparing */

/* ifreload takes every port that the file does not list off its bridge, unless the bridge condones
 * it. The option stays in the file, so that `ifreload -a` by hand spares the VMs too. */
static char *
condone_vm_ports(Ops *ops, const char *text)
{
    g_autoptr(Interfaces) file = interfaces_parse(text);
    g_autoptr(GPtrArray) names = interfaces_names(file);
    bool changed = false;

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        for (InterfacesFamily family = INTERFACES_IPV4; family <= INTERFACES_IPV6; family++) {
            if (interfaces_method(file, name, family) != NULL
                && interfaces_get(file, name, family, "bridge-ports") != NULL
                && (interfaces_get(file, name, family, CONDONE) == NULL
                    || strcmp(interfaces_get(file, name, family, CONDONE), TAPS_ONLY) == 0)) {
                ops_log(ops, "%s: adding '" CONDONE " " VM_PORTS "' for the ports of VMs", name);
                interfaces_set(file, name, family, CONDONE, VM_PORTS);
                changed = true;
            }
        }
    }
    return changed ? interfaces_text(file) : g_strdup(text);
}

static bool
check_bridges_stay(const GuestLinks *links, const Interfaces *before, const Interfaces *after,
                   GError **error)
{
    g_autoptr(GPtrArray) names = interfaces_names(before);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        bool stays = interfaces_has(after, name)
                     && (interfaces_is_auto(after, name) || !interfaces_is_auto(before, name));
        g_autofree char *users = stays ? NULL : guest_links_users(links, name);

        if (users != NULL) {
            return q_set_error(
                error, Q_ERROR_BUSY,
                "cannot apply the network configuration: it takes down bridge '%s', "
                "which running VMs use (%s); move them to another bridge or stop them",
                name, users);
        }
    }
    return true;
}

static JsonObject *
make_record(Ops *ops, const char *path, GError **error)
{
    g_autofree char *old = interfaces_file_read(INTERFACES_FILE, error);
    g_autofree char *planned = old != NULL ? interfaces_file_read(path, error) : NULL;
    JsonObject *state = planned != NULL ? network_tools_state(error) : NULL;

    if (state == NULL) {
        return NULL;
    }
    g_autofree char *text =
        network_tools_can_reload() ? condone_vm_ports(ops, planned) : g_strdup(planned);
    JsonObject *record = q_json_with_string("old", old);
    json_object_set_string_member(record, "new", text);
    json_object_set_object_member(record, "state", state);
    return record;
}

static bool
find_peers(Ops *ops, Apply *apply, const NetworkApplyOptions *options, GError **error)
{
    apply->peers = network_peers_find(ops, apply->change, error);
    if (apply->peers == NULL) {
        return false;
    }
    int limit_ms = network_isolation_limit_ms(ops, options->timeout_s);
    if (limit_ms > 0) {
        ops_log(ops, "HA VMs run here: the node may be cut off from the cluster for %.1f s",
                limit_ms / 1000.0);
        network_peers_limit_isolation(apply->peers, limit_ms);
    }
    return true;
}

static bool
refuse(const GError *cause, GError **error)
{
    return q_wrap_error(error, cause, Q_ERROR_BUSY,
                        "cannot apply the network configuration: %s; try again, or use --force 1",
                        cause->message);
}

static bool
protect_ha_vms(Ops *ops, Apply *apply, const NetworkApplyOptions *options, GError **error)
{
    g_autoptr(GError) cause = NULL;

    apply->outage = network_announce_outage(ops, options->timeout_s);
    if (network_await_tolerance(ops, options->timeout_s, &cause)) {
        return true;
    }
    if (options->force) {
        ops_warn(ops, "%s", cause->message);
        return true;
    }
    return refuse(cause, error);
}

/* ------------------------------------------------------------------ applying */

/* With dhcpcd, ifup returns at the first address of any family, which may precede the lease. */
static bool
check_interfaces(const Apply *apply, int timeout_ms, GError **error)
{
    QWait wait = q_wait_begin(timeout_ms, LEASE_POLL_MS);

    for (;;) {
        g_autoptr(GError) cause = NULL;
        g_autoptr(JsonObject) state = network_tools_state(&cause);

        if (state != NULL && network_change_check(apply->change, state, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_UNREACHABLE || apply->peers == NULL || wait.expired) {
            return q_propagate_error(error, &cause);
        }
        if (!network_peers_check_isolation(apply->peers, error) || !q_wait_pause(&wait, error)) {
            return false;
        }
    }
}

static bool
apply_and_check(Ops *ops, const Apply *apply, int timeout_ms, GError **error)
{
    g_autoptr(GError) cause = NULL;

    if (!network_tools_apply(ops, apply->change, apply->peers, error)) {
        return false;
    }
    if (!reconnect_vms(ops, apply, &cause) || !check_interfaces(apply, timeout_ms, &cause)) {
        if (apply->peers != NULL) {
            return q_propagate_error(error, &cause);
        }
        ops_warn(ops, "%s", cause->message);
    }
    return apply->peers == NULL || network_peers_wait(apply->peers, ops, timeout_ms, error);
}

/* The administrator has edited the file itself, so there is no previous one to restore. */
static bool
reload(Ops *ops, const Apply *apply, int timeout_ms, GError **error)
{
    const char *text = q_json_string(apply->record, "new", "");

    if (strcmp(text, q_json_string(apply->record, "old", "")) != 0
        && !q_file_write_atomic(INTERFACES_FILE, text, strlen(text), 0644, error)) {
        return false;
    }
    if (apply->peers != NULL) {
        network_peers_limit_isolation(apply->peers, 0);
    }
    if (apply_and_check(ops, apply, timeout_ms, error)) {
        return true;
    }
    reconnect_vms(ops, apply, NULL);
    return q_prefix_error(error, "there is no previous configuration to restore: ");
}

static bool
apply_or_roll_back(Ops *ops, const Apply *apply, int timeout_ms, GError **error)
{
    g_autofree char *record = q_json_object_text(apply->record, Q_JSON_COMPACT);
    g_autoptr(GError) cause = NULL, undo = NULL;

    if (!q_service_running("quorate-netd")) {
        ops_warn(ops, "quorate-netd is not running: if this task dies, the rollback waits for it");
    }
    if (!interfaces_file_begin(q_json_string(apply->record, "new", ""), record, error)) {
        return false;
    }
    if (apply_and_check(ops, apply, timeout_ms, &cause) && interfaces_file_commit(&cause)) {
        ops_log(ops, "the new network configuration is in force");
        return true;
    }
    ops_log(ops, "rolling back: %s", cause->message);
    if (apply->peers != NULL) {
        network_peers_limit_isolation(apply->peers, 0);
    }
    if (!roll_back(ops, apply, &undo)
        || (apply->peers != NULL
            && !network_peers_wait(apply->peers, ops, MAX(timeout_ms, NETWORK_TIMEOUT_S * 1000),
                                   &undo))) {
        return q_wrap_error(error, cause, Q_ERROR_IO,
                            "the network change failed: %s; after the rollback: %s", cause->message,
                            undo->message);
    }
    return q_wrap_error(error, cause, Q_ERROR_IO, "the network change was rolled back: %s%s",
                        cause->message,
                        cause->code == Q_ERROR_UNREACHABLE
                            ? "; use --force 1 if that is intended, or --timeout to wait longer"
                            : "");
}

bool
network_apply(Ops *ops, const NetworkApplyOptions *options, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, NETWORK_LOCK_MS, error);

    if (lock == NULL) {
        return q_prefix_error(error, "another network change is in progress: ");
    }
    if (!network_can_apply(error) || (!options->dry_run && !recover(ops, error))) {
        return false;
    }
    g_autoptr(GError) cause = NULL;
    if (!options->force && !network_await_cfs(ops, &cause)) {
        return refuse(cause, error);
    }
    bool pending = access(INTERFACES_PLANNED, F_OK) == 0;
    g_auto(Apply)
        apply = { make_record(ops, pending ? INTERFACES_PLANNED : INTERFACES_FILE, error) };
    if (apply.record == NULL) {
        return false;
    }
    apply_load(ops, &apply);
    if (!pending && !network_tools_can_reload()) {
        ops_log(ops, "there are no pending changes");
        return options->dry_run || reconnect_vms(ops, &apply, error);
    }
    if ((apply.links != NULL && !check_bridges_stay(apply.links, apply.before, apply.after, error))
        || !network_tools_check(ops, error)
        || (!options->force && !find_peers(ops, &apply, options, error))) {
        return false;
    }
    if (options->dry_run) {
        network_tools_describe(ops, apply.change);
        ops_log(ops, "dry run: nothing was changed");
        return true;
    }
    if (!protect_ha_vms(ops, &apply, options, error)) {
        return false;
    }
    int timeout_ms = (options->timeout_s > 0 ? options->timeout_s : NETWORK_TIMEOUT_S) * 1000;
    return pending ? apply_or_roll_back(ops, &apply, timeout_ms, error)
                   : reload(ops, &apply, timeout_ms, error);
}

QFileLock *
network_lock_plan(GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(QFileLock) lock = q_file_lock(LOCK_FILE, NETWORK_LOCK_MS, &cause);

    if (access(INTERFACES_RECORD, F_OK) == 0) {
        q_set_error(error, Q_ERROR_BUSY, "a network change is being applied or rolled back");
        return NULL;
    }
    if (lock == NULL) {
        q_propagate_error(error, &cause);
    }
    return g_steal_pointer(&lock);
}

bool
network_can_apply(GError **error)
{
    static const char *const programs[] = { "ifreload", "ifup" };

    for (size_t i = 0; i < G_N_ELEMENTS(programs); i++) {
        g_autofree char *path = g_find_program_in_path(programs[i]);
        if (path != NULL) {
            return true;
        }
    }
    return q_set_error(
        error, Q_ERROR_UNSUPPORTED,
        "this node has neither ifupdown2 nor ifupdown: install one, or apply " INTERFACES_PLANNED
        " manually");
}

Interfaces *
nodes_network_plan(void)
{
    g_autofree char *text =
        q_file_read(access(INTERFACES_PLANNED, F_OK) == 0 ? INTERFACES_PLANNED : INTERFACES_FILE,
                    INTERFACES_MAX_BYTES, NULL, NULL);

    return interfaces_parse(text);
}

bool
nodes_network_is_up(const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", name, "flags", NULL);
    g_autofree char *text = q_file_read(path, 64, NULL, NULL);

    return text != NULL && (g_ascii_strtoll(text, NULL, 16) & 1) != 0;
}
