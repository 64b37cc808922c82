#include "firewall/daemon/module.h"
#include <errno.h>
#include <malloc.h>
#include <string.h>
#include <unistd.h>
#include "cluster/cluster_paths.h"
#include "firewall/core/devices.h"
#include "firewall/daemon/adopt.h"
#include "firewall/daemon/enforcer.h"
#include "firewall/daemon/file_watch.h"
#include "firewall/daemon/good.h"
#include "firewall/daemon/host.h"
#include "firewall/daemon/lockout.h"
#include "firewall/daemon/saved_files.h"
#include "firewall/daemon/status.h"
#include "firewall/load.h"
#include "firewall/load_sdn.h"
#include "firewall/nodes.h"
#include "firewall/reach.h"
#include "netd/firewall_client.h"
#include "netd/firewall_revert.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define STOPPED_FILE Q_RUN_DIR "/firewall-stopped" /* until `start` or a reboot */

enum {
    RETRY_FIRST_MS = 200,
    RETRY_MAX_MS = 30000,
    REPAIR_GAP_MS = 200, /* at least between two repairs, in case another program fights back */
    ADOPT_DELAY_MS = 50, /* a starting VM's tap is outside its firewall bridge for a moment */
    ADOPT_RETRY_MS = 1000,
    TRIM_DELAY_MS = 500,
    EXPIRY_MAX_S = 3600,
    RESOLVER_POLL_S = 10,
    COROSYNC_POLL_S = 1,
};

typedef struct {
    CfsClient *cfs;
    FwEnforcer *enforcer;
    FwGood *good;
    FwLockout *lockout;
    FwFileWatch *resolver, *corosync;
    FwSavedFiles *saved;
    FwStatus *status;

    FwInputs *inputs;      /* NULL until the files have been read */
    FwRuleset *for_probes; /* (nullable): the rules in force, once a probe has failed */
    bool stale;            /* a read has failed, so everything must be read again */
    bool dirty;            /* the inputs have changed since the kernel got its rules */
    bool old_facts;        /* addresses have changed */
    bool replace;
    bool quorate, enabled, stopped, watches_status;
    uint64_t sequence, applied, applied_files;
    int64_t applied_at_s, repaired_ms;
    GHashTable *left_out;       /* VMID -> reason (nullable), as FwLeftOut of the kernel's rules */
    char *off_by_error;         /* (nullable): as in FwNodeState */
    char *failure, *unfiltered; /* (nullable): as in FwNodeState */

    guint refresh_source, expiry_source, adopt_source, trim_source;
    int64_t refresh_at_ms;
    int retry_ms;
    guint adoptions; /* attempts since the last success */
} Firewall;

static void refresh(Firewall *firewall);

/* ------------------------------------------------------------------ status */

static FwNodeState
state_of(const Firewall *firewall)
{
    return (FwNodeState){
        .enabled = firewall->enabled,
        .stopped = firewall->stopped,
        .behind = firewall->stale || firewall->inputs == NULL
                  || fw_enforcer_is_loading(firewall->enforcer, 0),
        .uses_saved_files = fw_saved_files_in_use(firewall->saved),
        .failure = firewall->failure,
        .unfiltered = firewall->unfiltered,
        .off_by_error = firewall->off_by_error,
        .applied = firewall->applied,
        .files = firewall->applied_files,
        .applied_at_s = firewall->applied_at_s,
        .revert_at_s = fw_lockout_revert_at_s(firewall->lockout),
    };
}

static void
publish(Firewall *firewall, bool all)
{
    FwNodeState state = state_of(firewall);

    if (firewall->inputs != NULL) {
        fw_status_publish(firewall->status, &state, all);
    }
}

/* @message: (nullable). It is logged if it is new. */
static void
set_problem(Firewall *firewall, char **problem, const char *message)
{
    if (message != NULL && g_strcmp0(*problem, message) != 0) {
        fw_status_announce(firewall->cfs, "firewall: %s", message);
    }
    g_free(*problem);
    *problem = g_strdup(message);
}

/* ------------------------------------------------------------------ timers */

static gboolean
on_refresh(gpointer data)
{
    Firewall *firewall = data;

    firewall->refresh_source = 0;
    refresh(firewall);
    return G_SOURCE_REMOVE;
}

static void
refresh_in(Firewall *firewall, int64_t delay_ms)
{
    int64_t at_ms = q_clock_mono_ms() + MAX(delay_ms, 0);

    if (firewall->refresh_source == 0 || at_ms < firewall->refresh_at_ms) {
        g_clear_handle_id(&firewall->refresh_source, g_source_remove);
        firewall->refresh_source = g_timeout_add((guint)MAX(delay_ms, 0), on_refresh, firewall);
        firewall->refresh_at_ms = at_ms;
    }
}

static gboolean
on_expiry(gpointer data)
{
    Firewall *firewall = data;

    firewall->expiry_source = 0;
    firewall->dirty = true;
    refresh(firewall);
    return G_SOURCE_REMOVE;
}

static void
schedule_expiry(Firewall *firewall, int64_t at_s)
{
    g_clear_handle_id(&firewall->expiry_source, g_source_remove);
    if (at_s != 0) {
        int64_t left_s = CLAMP(at_s - q_clock_wall_s(), 1, EXPIRY_MAX_S);
        firewall->expiry_source = g_timeout_add((guint)left_s * 1000, on_expiry, firewall);
    }
}

/* A compilation needs several times the memory that stays in use. */
static gboolean
on_trim(gpointer data)
{
    ((Firewall *)data)->trim_source = 0;
    malloc_trim(0);
    return G_SOURCE_REMOVE;
}

static void
on_event(FwEvent event, gpointer data)
{
    Firewall *firewall = data;
    int64_t delay_ms = 0;

    if (event == FW_EVENT_TAMPERED) {
        delay_ms = MAX(firewall->repaired_ms + REPAIR_GAP_MS - q_clock_mono_ms(), 0);
        firewall->repaired_ms = q_clock_mono_ms() + MIN(delay_ms, REPAIR_GAP_MS);
    }
    firewall->dirty |= event == FW_EVENT_LOADED;
    firewall->old_facts |= event == FW_EVENT_ADDRESSES
                           || (firewall->inputs != NULL && firewall->inputs->has_name_conflict);
    refresh_in(firewall, MIN(delay_ms, REPAIR_GAP_MS));
}

static void
on_host_file_changed(gpointer firewall)
{
    on_event(FW_EVENT_ADDRESSES, firewall);
}

static void
on_status_keys(CfsClient *client, JsonObject *message, gpointer data)
{
    JsonArray *keys = message != NULL ? q_json_array(message, "status") : NULL;

    for (guint i = 0; keys != NULL && i < json_array_get_length(keys); i++) {
        JsonArray *node_and_key = json_array_get_array_element(keys, i);
        const char *key = json_array_get_string_element(node_and_key, 1);

        if (strcmp(key, "nodeip") == 0 || strcmp(key, FW_INVENTORY_KEY) == 0) {
            on_event(FW_EVENT_ADDRESSES, data);
        }
    }
}

/* ------------------------------------------------------------------ VMs that already run */

/* Returns: whether the kernel has the rules for all devices that exist now */
static bool
catch_up(gpointer data, GError **error)
{
    Firewall *firewall = data;

    refresh(firewall);
    if (firewall->stale || firewall->inputs == NULL) {
        return q_set_error(error, Q_ERROR_UNREACHABLE, "cannot read the firewall's files");
    }
    return !firewall->enabled || firewall->failure == NULL
           || q_set_error(error, Q_ERROR_IO, "%s", firewall->failure);
}

static GArray *
unfiltered_nics(const Firewall *firewall)
{
    FwLinks *links = fw_enforcer_links(firewall->enforcer);

    return links != NULL ? fw_links_unfiltered(links, firewall->inputs)
                         : g_array_new(FALSE, FALSE, sizeof(FwNicConfig));
}

/* One NIC for each turn of the main loop, so that requests are served in between. */
static gboolean
on_adopt(gpointer data)
{
    Firewall *firewall = data;
    g_autoptr(GError) error = NULL;

    refresh(firewall);
    g_autoptr(GArray) nics = unfiltered_nics(firewall);
    if (nics->len == 0) {
        firewall->adopt_source = 0;
        return G_SOURCE_REMOVE;
    }
    const FwNicConfig *nic = &g_array_index(nics, FwNicConfig, firewall->adoptions++ % nics->len);
    if (!fw_adopt(firewall->cfs, nic, catch_up, firewall, &error)
        && (error->code != Q_ERROR_BUSY || firewall->adoptions > nics->len)
        && firewall->unfiltered == NULL) {
        q_prefix_error(&error, "VM %u: net%d is not filtered yet: ", nic->vmid, nic->index);
        set_problem(firewall, &firewall->unfiltered, error->message);
    }
    refresh(firewall);

    g_autoptr(GArray) left = unfiltered_nics(firewall);
    if (left->len < nics->len) {
        firewall->adoptions = 0;
    }
    bool tried_all = firewall->adoptions > 0 && firewall->adoptions % nics->len == 0;
    firewall->adopt_source = g_timeout_add(tried_all ? ADOPT_RETRY_MS : 0, on_adopt, firewall);
    return G_SOURCE_REMOVE;
}

static void
schedule_adoption(Firewall *firewall)
{
    g_autoptr(GArray) nics = unfiltered_nics(firewall);

    if (nics->len == 0) {
        firewall->adoptions = 0;
        set_problem(firewall, &firewall->unfiltered, NULL);
    } else if (firewall->adopt_source == 0) {
        firewall->adopt_source = g_timeout_add(ADOPT_DELAY_MS, on_adopt, firewall);
    }
}

/* ------------------------------------------------------------------ reading */

static bool
load_all(Firewall *firewall, GError **error)
{
    FwInputs *inputs = fw_saved_files_load(firewall->saved, error);

    if (inputs == NULL) {
        return false;
    }
    fw_good_update(firewall->good, NULL);
    fw_inputs_free(firewall->inputs);
    firewall->inputs = inputs;
    firewall->dirty = true;
    return fw_lockout_read_timers(firewall->lockout, false, error);
}

/* A valid file that gets its good version leaves the rules as they are. */
static bool
load_path(Firewall *firewall, const char *path, GError **error)
{
    g_autofree char *copied = fw_good_path_source(path);
    const FwSource *source = copied != NULL ? fw_inputs_source(firewall->inputs, copied) : NULL;
    uint64_t text_version = source != NULL ? source->text_version : CFS_ABSENT;
    bool changed = false;

    if (!fw_load_path(firewall->inputs, firewall->cfs, path, &changed, error)) {
        return false;
    }
    source = copied != NULL ? fw_inputs_source(firewall->inputs, copied) : NULL;
    firewall->dirty |= changed
                       && (source == NULL || source->text_version != text_version
                           || source->held != NULL || g_strcmp0(source->text, source->good) != 0
                           || fw_status_has_errors(firewall->status));
    return true;
}

static bool
load_paths(Firewall *firewall, GHashTable *paths, GError **error)
{
    GHashTableIter iter;
    gpointer path;
    bool timers = false;

    g_hash_table_iter_init(&iter, paths);
    while (g_hash_table_iter_next(&iter, &path, NULL)) {
        if (!load_path(firewall, path, error)) {
            return false;
        }
        timers = timers || g_str_has_suffix(path, NETD_FIREWALL_TIMER);
    }
    return !timers || fw_lockout_read_timers(firewall->lockout, true, error);
}

/* Whether the rules of a VM that was left out may be loaded now. */
static bool
may_admit(const Firewall *firewall, bool any_stopped)
{
    GHashTableIter iter;
    gpointer vmid, reason;

    g_hash_table_iter_init(&iter, firewall->left_out);
    while (g_hash_table_iter_next(&iter, &vmid, &reason)) {
        if (reason != NULL ? any_stopped : g_hash_table_contains(firewall->inputs->running, vmid)) {
            return true;
        }
    }
    return false;
}

/* A NIC is in the inputs because of its configuration, or because of its firewall bridge. */
static bool
load_devices(Firewall *firewall, FwLinks *links, GError **error)
{
    g_autoptr(GArray) departed = fw_links_take_departed(links);

    for (guint i = 0; i < departed->len; i++) {
        g_autofree char *path =
            g_strdup_printf("nodes/%s/qemu-server/%u.conf", firewall->inputs->node,
                            g_array_index(departed, uint32_t, i));
        if (!load_path(firewall, path, error)) {
            return false;
        }
    }
    firewall->dirty |= fw_links_add_nics(links, firewall->inputs);
    firewall->dirty |= may_admit(firewall, departed->len > 0);
    return true;
}

/* If cfsd cannot be reached, the rules stay as they are, and tables that are lost are restored. */
static void
update_inputs(Firewall *firewall)
{
    FwLinks *links = fw_enforcer_links(firewall->enforcer);
    g_autoptr(GError) error = NULL;

    if (links != NULL) {
        fw_links_catch_up(links);
    }
    if (firewall->stale) {
        load_all(firewall, &error);
    } else if (links != NULL && firewall->old_facts) {
        firewall->dirty |= fw_load_facts(firewall->inputs, firewall->cfs, &error)
                           && fw_load_sdn(firewall->inputs, firewall->cfs, &error);
    }
    if (links != NULL && error == NULL) {
        load_devices(firewall, links, &error);
    }
    if (error != NULL && firewall->retry_ms == 0) {
        q_warn("cannot read the firewall's files, retrying: %s", error->message);
    }
    firewall->old_facts = false;
    firewall->stale = error != NULL;
}

/* ------------------------------------------------------------------ applying */

/* Addresses and devices are followed only while the firewall is on. */
static bool
switch_on(Firewall *firewall, GError **error)
{
    static const char *const what[] = { "status", NULL };

    if (!firewall->watches_status) {
        cfs_client_watch(firewall->cfs, NULL, what, on_status_keys, firewall);
        firewall->watches_status = true;
    }
    if (fw_enforcer_open_links(firewall->enforcer, error) == NULL) {
        return false;
    }
    firewall->old_facts = true;
    update_inputs(firewall);
    return true;
}

static FwRuleset *
compile(Firewall *firewall)
{
    firewall->inputs->now_s = q_clock_wall_s();
    return fw_compile(firewall->inputs);
}

static void
note_left_out(Firewall *firewall, const FwRuleset *ruleset)
{
    g_hash_table_remove_all(firewall->left_out);
    for (guint i = 0; i < ruleset->left_out->len; i++) {
        const FwLeftOut *vm = &g_array_index(ruleset->left_out, FwLeftOut, i);

        g_hash_table_insert(firewall->left_out, GUINT_TO_POINTER(vm->vmid), g_strdup(vm->reason));
    }
}

/* Returns: (transfer full) (nullable): FwNodeState.off_by_error */
static char *
find_off_by_error(const FwInputs *inputs, const FwRuleset *ruleset)
{
    const FwSource *source = fw_inputs_source(inputs, FW_CLUSTER_PATH);

    if (ruleset->enabled || source == NULL || source->text == NULL || source->held != NULL
        || !netd_firewall_text_may_enable(source->text)) {
        return NULL;
    }
    for (guint i = 0; i < ruleset->errors->len; i++) {
        const FwProblem *problem = &g_array_index(ruleset->errors, FwProblem, i);

        if (strcmp(problem->path, FW_CLUSTER_PATH) == 0) {
            return g_strdup_printf("the firewall is off because of an error: %s:%d: %s",
                                   problem->path, problem->line, problem->reason);
        }
    }
    return NULL;
}

static void
watch_host_files(Firewall *firewall, bool filtering)
{
    const GPtrArray *flows = firewall->inputs->flows;
    bool has_dnsmasq = false;

    for (guint i = 0; i < flows->len; i++) {
        const Flow *flow = flows->pdata[i];

        has_dnsmasq = has_dnsmasq || (flow->kind == FLOW_SDN && flow->device != NULL);
    }
    fw_file_watch_enable(firewall->resolver, filtering && has_dnsmasq);
    /* With quorum, a new corosync.conf arrives through /etc/pve. */
    fw_file_watch_enable(firewall->corosync, filtering && !firewall->quorate);
}

static bool
may_write_good(const Firewall *firewall)
{
    return firewall->quorate && !fw_saved_files_in_use(firewall->saved);
}

static bool
apply(Firewall *firewall, GError **error)
{
    g_autoptr(FwRuleset) ruleset = compile(firewall);
    bool wanted = ruleset->enabled && !firewall->stopped, done = true;

    g_clear_pointer(&firewall->for_probes, fw_ruleset_free);
    if (wanted && fw_enforcer_links(firewall->enforcer) == NULL) {
        done = switch_on(firewall, error);
        fw_ruleset_free(ruleset);
        ruleset = compile(firewall);
        wanted = ruleset->enabled;
    }
    /* First, so that whatever has been in force is kept when the file breaks. */
    fw_good_note(firewall->good, ruleset);
    fw_good_update(firewall->good, may_write_good(firewall) ? firewall->inputs : NULL);
    fw_saved_files_update(firewall->saved, firewall->inputs);

    done = done
           && (wanted ? fw_enforcer_apply(firewall->enforcer, ruleset, firewall->replace, error)
                      : fw_enforcer_clear(firewall->enforcer, error));
    if (done && firewall->enabled != ruleset->enabled) {
        q_info("the firewall is %s", ruleset->enabled ? "on" : "off");
    }
    firewall->enabled = ruleset->enabled;
    note_left_out(firewall, ruleset);
    g_free(firewall->off_by_error);
    firewall->off_by_error = find_off_by_error(firewall->inputs, ruleset);
    if (done) {
        fw_enforcer_save(firewall->enforcer, ruleset);
    }
    fw_status_note(firewall->status, ruleset, fw_enforcer_missing_helpers(firewall->enforcer));
    if (!fw_saved_files_in_use(firewall->saved)) {
        fw_lockout_check(firewall->lockout, firewall->inputs, ruleset);
    }
    watch_host_files(firewall, wanted);
    schedule_expiry(firewall, ruleset->expires_at_s);
    if (firewall->trim_source == 0) {
        firewall->trim_source = g_timeout_add(TRIM_DELAY_MS, on_trim, firewall);
    }
    return done;
}

static void
bring_kernel_up_to_date(Firewall *firewall)
{
    g_autoptr(GError) error = NULL;

    if (firewall->inputs == NULL) {
        if (firewall->stopped) {
            fw_enforcer_clear(firewall->enforcer, &error);
        } else {
            fw_enforcer_restore(firewall->enforcer, &error);
        }
    } else if (firewall->dirty
               || (fw_enforcer_links(firewall->enforcer) != NULL
                   && !fw_enforcer_follow_links(firewall->enforcer))) {
        firewall->dirty = !apply(firewall, &error);
        firewall->replace = false;
    }
    set_problem(firewall, &firewall->failure, error != NULL ? error->message : NULL);
}

static uint64_t
sum_of_versions(const FwInputs *inputs)
{
    GHashTableIter iter;
    gpointer source;
    uint64_t sum = 0;

    g_hash_table_iter_init(&iter, inputs->sources);
    while (g_hash_table_iter_next(&iter, NULL, &source)) {
        sum += ((const FwSource *)source)->text_version;
    }
    return sum;
}

static void
refresh(Firewall *firewall)
{
    if (firewall->inputs != NULL || firewall->stale) {
        update_inputs(firewall);
    }
    g_clear_handle_id(&firewall->refresh_source, g_source_remove);
    bring_kernel_up_to_date(firewall);

    if (firewall->stale || firewall->failure != NULL) {
        firewall->retry_ms = CLAMP(firewall->retry_ms * 2, RETRY_FIRST_MS, RETRY_MAX_MS);
        refresh_in(firewall, firewall->retry_ms);
    } else {
        firewall->retry_ms = 0;
        if (firewall->applied != firewall->sequence && !firewall->stopped
            && !fw_enforcer_is_loading(firewall->enforcer, 0)) {
            firewall->applied = firewall->sequence;
            firewall->applied_at_s = q_clock_wall_s();
        }
        firewall->applied_files = firewall->inputs != NULL ? sum_of_versions(firewall->inputs) : 0;
        schedule_adoption(firewall);
    }
    publish(firewall, false);
}

static gboolean
is_firewall_file(gpointer path, gpointer value, gpointer data)
{
    return fw_path_parse(path, NULL, NULL) || g_str_has_suffix(path, NETD_FIREWALL_TIMER);
}

static void
on_changed(gpointer data, const NetdChange *change)
{
    Firewall *firewall = data;
    bool all = change->paths == NULL, quorum_changed = firewall->quorate != change->quorate;

    firewall->quorate = change->quorate;
    firewall->stale = firewall->stale || all || firewall->inputs == NULL
                      || fw_saved_files_in_use(firewall->saved)
                      || !load_paths(firewall, change->paths, NULL);
    firewall->old_facts |= quorum_changed;
    if (firewall->stale || firewall->dirty
        || g_hash_table_find(change->paths, is_firewall_file, NULL) != NULL) {
        firewall->sequence = change->sequence;
        refresh(firewall);
    } else if (quorum_changed) {
        refresh(firewall);
    }
    /* The inputs must be those that the last ruleset was compiled from. */
    fw_good_update(firewall->good,
                   may_write_good(firewall) && !firewall->stale ? firewall->inputs : NULL);
    if (all) {
        publish(firewall, true);
    }
}

/* ------------------------------------------------------------------ requests */

static FwDevices
devices_of(CfsRequest *request)
{
    JsonObject *arguments = cfs_request_arguments(request);

    return fw_devices((uint32_t)q_json_int(arguments, "vmid", 0),
                      (int)q_json_int(arguments, "index", 0));
}

static uint16_t
zone_of(const Firewall *firewall, CfsRequest *request)
{
    FwLinks *links = fw_enforcer_links(firewall->enforcer);
    FwDevices devices = devices_of(request);
    const char *bridge = q_json_string(cfs_request_arguments(request), "vnet", devices.bridge);

    return links != NULL ? fw_links_zone(links, bridge) : 0;
}

static bool
attach(Firewall *firewall, CfsRequest *request, GError **error)
{
    FwDevices devices = devices_of(request);

    if (!catch_up(firewall, error)) {
        return false;
    }
    if (firewall->off_by_error != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "%s", firewall->off_by_error);
    }
    if (!firewall->enabled) {
        fw_host_isolate_bridges(NULL); /* only NAT would suffer */
        return true;
    }
    if (firewall->stopped) {
        return q_set_error(error, Q_ERROR_CONFLICT,
                           "the firewall is stopped on this node: run 'pve-firewall start'");
    }
    uint32_t vmid = (uint32_t)q_json_int(cfs_request_arguments(request), "vmid", 0);
    const char *excess = g_hash_table_lookup(firewall->left_out, GUINT_TO_POINTER(vmid));
    if (excess != NULL) {
        return q_set_error(error, Q_ERROR_FULL, "%s", excess);
    }
    if (fw_enforcer_is_loading(firewall->enforcer, vmid)) {
        return q_set_error(error, Q_ERROR_BUSY, "they are still being loaded");
    }
    return zone_of(firewall, request) != 0
           || q_set_error(error, Q_ERROR_NOT_FOUND, "there is no firewall bridge '%s'",
                          devices.bridge);
}

static void
op_attach(gpointer data, CfsRequest *request)
{
    Firewall *firewall = data;
    uint32_t vmid = (uint32_t)q_json_int(cfs_request_arguments(request), "vmid", 0);
    GError *error = NULL;

    if (!attach(firewall, request, &error)) {
        cfs_request_refuse(request, error);
        return;
    }
    JsonObject *response = json_object_new();
    if (firewall->enabled) {
        json_object_set_array_member(response, "warnings",
                                     fw_status_warnings(firewall->status, vmid));
    }
    cfs_request_ok(request, response);
}

static void
op_zone(gpointer firewall, CfsRequest *request)
{
    JsonObject *response = json_object_new();

    json_object_set_int_member(response, "zone", zone_of(firewall, request));
    cfs_request_ok(request, response);
}

/* Returns: (transfer full) (nullable) */
static char *
probe_obstacle(Firewall *firewall, uint32_t vmid, const QIp *address, uint16_t port)
{
    if (firewall->stopped) {
        return NULL;
    }
    if (firewall->stale || firewall->inputs == NULL || firewall->failure != NULL
        || fw_enforcer_is_loading(firewall->enforcer, vmid)) {
        return g_strdup("judged by rules that are not up to date");
    }
    if (firewall->for_probes == NULL) {
        firewall->for_probes = compile(firewall);
    }
    return fw_reach_probe_obstacle(firewall->inputs, firewall->for_probes, vmid, address, port);
}

static void
op_probe(gpointer firewall, CfsRequest *request)
{
    JsonObject *arguments = cfs_request_arguments(request), *response = json_object_new();
    QIp address;

    if (q_ip_parse(q_json_string(arguments, "address", ""), &address)) {
        g_autofree char *obstacle =
            probe_obstacle(firewall, (uint32_t)q_json_int(arguments, "vmid", 0), &address,
                           (uint16_t)q_json_int(arguments, "port", 0));

        q_json_set_optional(response, "obstacle", obstacle);
    }
    cfs_request_ok(request, response);
}

static void
op_status(gpointer data, CfsRequest *request)
{
    Firewall *firewall = data;
    FwNodeState state = state_of(firewall);

    cfs_request_ok(request, fw_status_row(firewall->status, &state));
}

static void
op_counters(gpointer data, CfsRequest *request)
{
    const char *prefix = q_json_string(cfs_request_arguments(request), "prefix", "");
    GError *error = NULL;
    g_autoptr(GHashTable) sums = fw_enforcer_counters(((Firewall *)data)->enforcer, prefix, &error);
    GHashTableIter iter;
    gpointer origin, value;

    if (sums == NULL) {
        cfs_request_refuse(request, error);
        return;
    }
    JsonObject *response = json_object_new(), *counters = json_object_new();
    g_hash_table_iter_init(&iter, sums);
    while (g_hash_table_iter_next(&iter, &origin, &value)) {
        const FwCount *count = value;

        if (count->packets > 0 && g_str_has_prefix(origin, prefix)) {
            JsonArray *pair = json_array_new();

            json_array_add_int_element(pair, (int64_t)count->packets);
            json_array_add_int_element(pair, (int64_t)count->bytes);
            json_object_set_array_member(counters, origin, pair);
        }
    }
    json_object_set_object_member(response, "counters", counters);
    cfs_request_ok(request, response);
}

static void
set_stopped(Firewall *firewall, CfsRequest *request, bool stopped)
{
    GError *error = NULL;

    if (stopped) {
        Q_BEST_EFFORT(q_file_write_atomic(STOPPED_FILE, "", 0, 0600, &error));
    } else if (unlink(STOPPED_FILE) != 0 && errno != ENOENT) {
        q_set_error_errno(&error, errno, "cannot remove " STOPPED_FILE);
    }
    if (error == NULL) {
        if (stopped != firewall->stopped) {
            fw_status_announce(firewall->cfs,
                               stopped ? "firewall stopped: this node and its VMs are not filtered"
                                       : "firewall started");
        }
        firewall->stopped = stopped;
        firewall->dirty = true;
        refresh(firewall);
    }
    if (error == NULL && firewall->failure != NULL) {
        q_set_error(&error, Q_ERROR_IO, "%s", firewall->failure);
    }
    if (error != NULL) {
        cfs_request_refuse(request, error);
    } else {
        op_status(firewall, request);
    }
}

static void
op_stop(gpointer firewall, CfsRequest *request)
{
    set_stopped(firewall, request, true);
}

static void
op_start(gpointer firewall, CfsRequest *request)
{
    set_stopped(firewall, request, false);
}

static void
op_restart(gpointer data, CfsRequest *request)
{
    Firewall *firewall = data;

    firewall->stale = firewall->inputs != NULL;
    firewall->replace = true;
    set_stopped(firewall, request, false);
}

/* ------------------------------------------------------------------ start and stop */

static gpointer
on_start(CfsClient *cfs)
{
    Firewall *firewall = g_new0(Firewall, 1);

    firewall->cfs = cfs;
    firewall->enforcer = fw_enforcer_new(on_event, firewall);
    firewall->left_out = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    firewall->good = fw_good_new(cfs);
    firewall->lockout = fw_lockout_new(cfs);
    firewall->resolver =
        fw_file_watch_new("/etc/resolv.conf", RESOLVER_POLL_S, on_host_file_changed, firewall);
    firewall->corosync =
        fw_file_watch_new(COROSYNC_CONF_FILE, COROSYNC_POLL_S, on_host_file_changed, firewall);
    firewall->saved = fw_saved_files_new(cfs);
    firewall->status = fw_status_new(cfs);
    firewall->stopped = access(STOPPED_FILE, F_OK) == 0;
    bring_kernel_up_to_date(firewall);
    return firewall;
}

static void
on_stop(gpointer data)
{
    Firewall *firewall = data;

    g_clear_handle_id(&firewall->refresh_source, g_source_remove);
    g_clear_handle_id(&firewall->expiry_source, g_source_remove);
    g_clear_handle_id(&firewall->adopt_source, g_source_remove);
    g_clear_handle_id(&firewall->trim_source, g_source_remove);
    fw_enforcer_free(firewall->enforcer);
    fw_good_free(firewall->good);
    fw_lockout_free(firewall->lockout);
    fw_file_watch_free(firewall->resolver);
    fw_file_watch_free(firewall->corosync);
    fw_saved_files_free(firewall->saved);
    fw_status_free(firewall->status);
    fw_inputs_free(firewall->inputs);
    fw_ruleset_free(firewall->for_probes);
    g_hash_table_unref(firewall->left_out);
    g_free(firewall->off_by_error);
    g_free(firewall->failure);
    g_free(firewall->unfiltered);
    g_free(firewall);
}

static const NetdOp ops[] = {
    { "firewall.attach", op_attach },
    { "firewall.zone", op_zone },
    { "firewall.probe", op_probe },
    { "firewall.status", op_status },
    { "firewall.counters", op_counters },
    { "firewall.stop", op_stop, .immediate = true },
    { "firewall.start", op_start, .immediate = true },
    { "firewall.restart", op_restart, .immediate = true },
    { 0 },
};

const NetdModule fw_netd_module = { fw_load_prefixes, on_start, on_changed, ops, on_stop };
