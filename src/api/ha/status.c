#include <string.h>
#include <time.h>
#include "api/ha/methods.h"
#include "api/ha/insight.h"
#include "api/ha/faults.h"
#include "api/ha/ha_priv.h"
#include "base/hold_id.h"
#include "base/sorted.h"
#include "cfs/client/datacenter.h"
#include "cfs/client/generation_json.h"
#include "guest/config/file.h"
#include "guest/node/paused.h"
#include "ha/core/model/ends.h"
#include "ha/core/model/env.h"
#include "ha/core/model/status_groups.h"
#include "ha/world/mirror.h"
#include "monitor/core/finding.h"
#include "sys/clock.h"

/* What is on record of a guest. One that no lease guards is not recovered when its node is lost. */
typedef enum { START_NONE, START_HELD, START_UNGUARDED, START_GUARDED } Start;

/* Everything that the status rows are made of, read once. */
typedef struct {
    ApiCall *call;
    CfsClient *cfs;
    bool quorate;
    bool needs_power_off; /* a lost node may then wait for its fence for any time */
    HaStatus *status;
    HaSections *resources;
    GPtrArray *nodes;   /* char * */
    GHashTable *online; /* a set of them */
    GHashTable *alive;  /* vmid -> Start; NULL: not to be had */
    JsonObject *places; /* vmid -> { node }, as in .vmlist; NULL: there is no guest */
    GHashTable *ended;  /* sid -> char *: how often it ended lately; NULL: not for this reader */
    GHashTable *pauses; /* online node -> its GuestPause list */
} View;

static void
view_clear(View *view)
{
    ha_status_free(view->status);
    ha_sections_free(view->resources);
    g_clear_pointer(&view->nodes, g_ptr_array_unref);
    g_clear_pointer(&view->online, g_hash_table_unref);
    g_clear_pointer(&view->alive, g_hash_table_unref);
    g_clear_pointer(&view->places, json_object_unref);
    g_clear_pointer(&view->ended, g_hash_table_unref);
    g_clear_pointer(&view->pauses, g_hash_table_unref);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(View, view_clear)

/* After a loss of power everywhere the managers' status still says that all run; who waits for its
 * turn has no start on record that may live. */
static GHashTable *
read_alive(CfsClient *cfs)
{
    g_autoptr(JsonObject) answer = cfs_client_call(cfs, "records", NULL, CFS_TIMEOUT_MS, NULL);
    JsonArray *rows = answer != NULL ? q_json_array(answer, "records") : NULL;
    GHashTable *alive = rows != NULL ? g_hash_table_new(NULL, NULL) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        if (!q_json_bool(row, "dead", false)) {
            bool guarded = !ha_generation_none(cfs_generation_from_json(row, "guard"));
            Start start = q_is_hold_id(q_json_string(row, "start", NULL)) ? START_HELD
                          : guarded                                       ? START_GUARDED
                                                                          : START_UNGUARDED;
            g_hash_table_insert(alive, GUINT_TO_POINTER((guint)q_json_int(row, "vmid", 0)),
                                GINT_TO_POINTER(start));
        }
    }
    return alive;
}

static JsonObject *
read_places(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, ".vmlist", NULL, NULL, NULL);
    g_autoptr(JsonObject) list = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    JsonObject *ids = list != NULL ? q_json_object(list, "ids") : NULL;

    return ids != NULL ? json_object_ref(ids) : NULL;
}

static HaStatus *
read_status(CfsClient *cfs, GError **error)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    HaStatus *status = ha_status_parse(text, error);

    if (status == NULL) {
        q_prefix_error(error, "HA decides nothing until '/etc/pve/ha/manager_status' is removed "
                              "(it is then recreated): ");
    }
    return status;
}

static bool
view_read(View *view, ApiCall *call, GError **error)
{
    view->call = call;
    view->cfs = api_cfs(call, error);
    if (view->cfs == NULL) {
        return false;
    }
    view->quorate = cfs_quorate(view->cfs, NULL);
    g_autofree char *fencing = datacenter_get(view->cfs, "fencing");
    view->needs_power_off = g_strcmp0(fencing, "hardware") == 0;
    view->status = read_status(view->cfs, error);
    if (view->status == NULL) {
        return false;
    }
    view->resources = ha_sections_read(view->cfs, HA_RESOURCES_FILE, error);
    view->nodes = ha_cluster_nodes(view->cfs, &view->online, error);
    view->alive = read_alive(view->cfs);
    view->places = read_places(view->cfs);
    view->pauses =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);
    if (view->resources != NULL) {
        ha_resources_warn(call, view->resources->config);
    }
    return view->resources != NULL && view->nodes != NULL;
}

static JsonObject *
new_row(JsonArray *rows, const char *id, const char *type, const char *node)
{
    JsonObject *row = json_object_new();

    json_object_set_string_member(row, "id", id);
    json_object_set_string_member(row, "type", type);
    json_object_set_string_member(row, "node", node);
    json_array_add_object_element(rows, row);
    return row;
}

/* "Tue Nov 24 10:22:01 2026" */
static char *
time_text(int64_t seconds)
{
    time_t when = seconds;
    struct tm parts;
    char text[64];

    localtime_r(&when, &parts);
    strftime(text, sizeof text, "%a %b %e %H:%M:%S %Y", &parts);
    return g_strdup(text);
}

/* The last heard renewal, in wall time; 0: unknown. Nothing is written for it, so it comes from the
 * lease. */
static int64_t
renewed_at_s(const CfsLease *lease)
{
    return lease != NULL && lease->heard_ms > 0
               ? q_clock_wall_s() - (q_clock_boot_ms() - lease->heard_ms) / 1000
               : 0;
}

static bool
is_held_by(const CfsLease *lease, const char *node)
{
    return lease != NULL && strcmp(lease->state, "held") == 0 && g_strcmp0(lease->node, node) == 0;
}

/* ------------------------------------------------------------------ rows */

static void
add_quorum(View *view, JsonArray *rows)
{
    JsonObject *row = new_row(rows, "quorum", "quorum", view->call->node);
    g_autofree char *text = view->quorate
                                ? g_strdup("OK")
                                : g_strdup_printf("No quorum on node '%s'!", view->call->node);

    json_object_set_int_member(row, "quorate", view->quorate);
    json_object_set_string_member(row, "status", text);
}

/* "active, disarmed: freeze, static load": what its round is about; usually the first word. */
static char *
master_text(View *view, bool held)
{
    const HaStatus *status = view->status;
    HaDatacenter *datacenter = datacenter_read_ha(view->cfs);
    GString *text = g_string_new("old timestamp - dead?");

    if (held) {
        g_string_assign(text, g_hash_table_size(status->services) == 0 ? "idle" : "active");
    }
    if (status->disarm_mode != NULL) {
        g_string_append_printf(text, ", %s: %s", status->disarm_state, status->disarm_mode);
    }
    if (strcmp(datacenter->mode, "basic") != 0) {
        g_string_append_printf(text, ", %s load", datacenter->mode);
    }
    ha_datacenter_free(datacenter);
    return g_string_free(text, FALSE);
}

static void
add_master(View *view, JsonArray *rows, const CfsLease *lease)
{
    const char *master = view->status->master_node;

    if (master == NULL) {
        return;
    }
    int64_t at_s = renewed_at_s(lease);
    g_autofree char *when = time_text(at_s > 0 ? at_s : view->status->timestamp_s);
    g_autofree char *what = master_text(view, is_held_by(lease, master));
    g_autofree char *text = g_strdup_printf("%s (%s, %s)", master, what, when);
    JsonObject *row = new_row(rows, "master", "master", master);

    json_object_set_string_member(row, "status", text);
    json_object_set_int_member(row, "timestamp", at_s > 0 ? at_s : view->status->timestamp_s);
}

static void
add_fencing(View *view, JsonArray *rows, const CfsLease *lease)
{
    const HaStatus *status = view->status;
    bool active = status->master_node != NULL && is_held_by(lease, status->master_node);
    g_autofree char *text = NULL;
    const char *state;

    if (status->disarm_mode != NULL) {
        state = g_strcmp0(status->disarm_state, "disarmed") == 0 ? "disarmed" : "disarming";
        text =
            g_strdup_printf("%s, resource mode: %s (CRM watchdog %s)", state, status->disarm_mode,
                            strcmp(state, "disarmed") == 0 ? "released" : "active");
    } else {
        state = active ? "armed" : "standby";
        text = g_strdup(active ? "armed (CRM watchdog active)" : "standby (CRM watchdog standby)");
    }
    JsonObject *row = new_row(rows, "fencing", "fencing",
                              status->master_node != NULL ? status->master_node : view->call->node);
    json_object_set_string_member(row, "status", text);
    json_object_set_string_member(row, "armed-state", state);
    q_json_set_optional(row, "resource_mode", status->disarm_mode);
}

static char *
lrm_text(View *view, const char *node, const HaLrmStatus *lrm, const CfsLease *lease, int64_t at_s)
{
    g_autofree char *refusal = cfs_status_get(view->cfs, node, "ha-refusal", NULL);
    g_autofree char *when = time_text(at_s);
    /* One in maintenance whose services have all moved away has given its lease back. */
    bool evacuated = strcmp(lrm->state, "maintenance") == 0 && lease != NULL
                     && strcmp(lease->state, "free") == 0;
    bool active =
        strcmp(lrm->state, "active") == 0 || (strcmp(lrm->state, "maintenance") == 0 && !evacuated);

    if (refusal != NULL && refusal[0] != '\0') {
        return g_strdup_printf("%s (out of HA: %s)", node, refusal);
    }
    /* Who is idle holds no lease, and its file stays as it is when it goes. */
    if (!g_hash_table_contains(view->online, node) || (active && !is_held_by(lease, node))) {
        return g_strdup_printf(
            "%s (old timestamp - dead?, %s)%s", node, when,
            g_hash_table_contains(view->status->requests, node) ? ", in maintenance" : "");
    }
    if (lrm->mode == HA_MODE_MAINTENANCE) {
        return g_strdup_printf("%s (maintenance mode, watchdog %s, %s)", node,
                               active ? "active" : "standby", when);
    }
    if (active) {
        return g_strdup_printf("%s (active, watchdog active, %s)", node, when);
    }
    return g_strdup_printf("%s (%s, watchdog standby, %s)", node,
                           strcmp(lrm->state, "lost_agent_lock") == 0 ? "lost agent lock" : "idle",
                           when);
}

/* Who looks while it happens to run would else think that all is well. */
static void
note_ended(View *view, const char *node, const HaLrmStatus *lrm)
{
    g_autofree const HaService **services = q_sorted_values(view->status->services);

    for (guint i = 0; view->ended != NULL && services[i] != NULL; i++) {
        const HaService *service = services[i];
        const HaResult *result = service->uid != NULL && g_strcmp0(service->node, node) == 0
                                     ? g_hash_table_lookup(lrm->results, service->uid)
                                     : NULL;
        char *text = ha_ends_text(result, q_clock_wall_s());
        if (text != NULL) {
            g_hash_table_insert(view->ended, g_strdup(service->sid), text);
        }
    }
}

static void
add_lrm(View *view, JsonArray *rows, const char *node)
{
    g_autofree char *id = g_strdup_printf("lrm:%s", node);
    g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", node);
    g_autofree char *name = ha_agent_lease(node);
    g_autofree char *text = cfs_read(view->cfs, path, NULL, NULL, NULL);
    g_autoptr(HaLrmStatus) lrm = text != NULL ? ha_lrm_status_parse(text, NULL) : NULL;
    g_autoptr(CfsLease) lease = cfs_lease_get(view->cfs, name, NULL);
    JsonObject *row = new_row(rows, id, "lrm", node);

    if (g_hash_table_contains(view->online, node)) {
        ha_add_conditions(view->cfs, node, row, view->ended != NULL ? rows : NULL);
        g_hash_table_insert(view->pauses, (gpointer)node, guest_pauses_read(view->cfs, node));
    }
    if (lease != NULL) {
        json_object_set_string_member(row, "lease", lease->state);
        json_object_set_int_member(row, "lease_left", MAX(lease->left_ms, 0) / 1000);
    }
    if (lrm == NULL || lrm->state == NULL) {
        g_autofree char *unread = g_strdup_printf("%s (unable to read lrm status)", node);
        json_object_set_string_member(row, "status", unread);
        return;
    }
    note_ended(view, node, lrm);
    int64_t at_s = is_held_by(lease, node) ? renewed_at_s(lease) : lrm->timestamp_s;
    at_s = at_s > 0 ? at_s : lrm->timestamp_s;
    g_autofree char *shown = lrm_text(view, node, lrm, lease, at_s);
    json_object_set_string_member(row, "status", shown);
    json_object_set_int_member(row, "timestamp", at_s);
}

static Start
start_of(const View *view, const char *sid)
{
    gpointer vmid = GUINT_TO_POINTER(ha_sid_vmid(sid));

    return view->alive != NULL ? GPOINTER_TO_INT(g_hash_table_lookup(view->alive, vmid))
                               : START_GUARDED;
}

/* Who reads "started" may pull the plug: a guest that ran before HA was armed, or before it was
 * added, is so only when its local manager has taken it over. */
static bool
is_running(const View *view, const HaService *service)
{
    return service->running && start_of(view, service->sid) == START_GUARDED;
}

/* Whose folder holds the guest's configuration; NULL: nobody's, whatever the manager's status says.
 */
static const char *
place_of(const View *view, const char *sid)
{
    JsonObject *place =
        view->places != NULL ? q_json_object(view->places, strchr(sid, ':') + 1) : NULL;

    return place != NULL ? q_json_string(place, "node", NULL) : NULL;
}

/* What is shown says more than the state: what it is on its way to. */
static const char *
shown_state(const View *view, const HaService *service, const char *place, bool configured,
            HaRequest request)
{
    if (!configured) {
        return "deleting";
    }
    if (request == HA_REQUEST_IGNORED || guest_ha_status_ignores_all(view->status)) {
        return "ignored";
    }
    if (place == NULL) {
        return "not found";
    }
    if (service == NULL) {
        return "queued";
    }
    if (service->state == HA_STATE_STOPPED) {
        return request == HA_REQUEST_STARTED    ? "starting"
               : request == HA_REQUEST_DISABLED ? "disabled"
                                                : "stopped";
    }
    if (service->state == HA_STATE_STARTED && view->needs_power_off
        && ha_status_node(view->status, service->node) == HA_NODE_UNKNOWN) {
        return ha_state_name(HA_STATE_FENCE);
    }
    if (service->state == HA_STATE_STARTED) {
        return request != HA_REQUEST_STARTED ? "stopping"
               : is_running(view, service)   ? "started"
                                             : "starting";
    }
    if (service->state == HA_STATE_ERROR && request == HA_REQUEST_DISABLED) {
        return "clearing error flag";
    }
    if (service->state == HA_STATE_RECOVERY && service->loss == HA_LOSS_HELD) {
        return "recovery-held";
    }
    return ha_state_name(service->state);
}

static void
add_held(JsonArray *rows, const char *sid)
{
    g_autofree char *id = g_strdup_printf("held:%s", sid);
    g_autofree char *text =
        g_strdup_printf("The start of VM %u waits for a task on its disks", ha_sid_vmid(sid));

    json_object_set_string_member(new_row(rows, id, "note", ""), "status", text);
}

static void
add_unguarded(JsonArray *rows, const char *sid)
{
    g_autofree char *id = g_strdup_printf("unguarded:%s", sid);
    g_autofree char *text = g_strdup_printf(
        "VM %u runs, but is not protected until the LRM of its node has taken it over",
        ha_sid_vmid(sid));

    json_object_set_string_member(new_row(rows, id, "note", ""), "status", text);
}

static void
add_service(View *view, JsonArray *rows, const char *sid)
{
    const HaService *service = ha_status_service(view->status, sid);
    const QSection *section = q_section_config_find(view->resources->config, strchr(sid, ':') + 1);
    g_autofree char *id = g_strdup_printf("service:%s", sid);
    const char *place = place_of(view, sid);
    const char *node = service != NULL && service->node != NULL ? service->node : place;
    HaRequest request = HA_REQUEST_STARTED;

    if (section != NULL
        && !ha_request_parse(q_section_get(section, "state", "started"), &request)) {
        request = HA_REQUEST_IGNORED; /* as the managers take a word that they do not know */
    }
    const char *shown = shown_state(view, service, place, section != NULL, request);
    g_autofree char *text =
        g_strdup_printf("%s (%s, %s)", sid, node != NULL ? node : "no node", shown);
    JsonObject *row = new_row(rows, id, "service", node != NULL ? node : "");
    json_object_set_string_member(row, "sid", sid);
    json_object_set_string_member(row, "state", shown);
    json_object_set_string_member(row, "status", text);
    json_object_set_string_member(row, "crm_state",
                                  service != NULL ? ha_state_name(service->state) : "queued");
    if (section != NULL) {
        json_object_set_string_member(row, "request_state", ha_request_name(request));
        json_object_set_int_member(row, "max_restart",
                                   MAX(q_section_get_int(section, "max_restart", 1), 0));
        json_object_set_int_member(row, "max_relocate",
                                   MAX(q_section_get_int(section, "max_relocate", 1), 0));
        json_object_set_int_member(row, "failback", q_section_get_bool(section, "failback", true));
        if (q_section_get(section, "comment", NULL) != NULL) {
            json_object_set_string_member(row, "comment", q_section_get(section, "comment", ""));
        }
        if (q_section_get(section, "group", NULL) != NULL) {
            json_object_set_string_member(row, "group", q_section_get(section, "group", ""));
        }
    }
    g_autofree char *paused = ha_add_pause(
        place != NULL ? g_hash_table_lookup(view->pauses, place) : NULL, ha_sid_vmid(sid), row);
    if (view->ended != NULL && paused != NULL) {
        g_autofree char *note_id = g_strdup_printf("paused:%s", sid);
        json_object_set_string_member(new_row(rows, note_id, "note", ""), "status", paused);
    }
    if (view->ended == NULL || strcmp(shown, "starting") != 0) {
        return;
    }
    if (start_of(view, sid) == START_HELD) {
        add_held(rows, sid);
    } else if (start_of(view, sid) == START_UNGUARDED && service != NULL
               && g_hash_table_contains(view->online, service->node)) {
        add_unguarded(rows, sid);
    }
}

/* A line of its own: scripts read the one of the service. */
static void
add_ends(View *view, JsonArray *rows, const char *sid)
{
    const char *ended = view->ended != NULL ? g_hash_table_lookup(view->ended, sid) : NULL;

    if (ended != NULL) {
        g_autofree char *id = g_strdup_printf("note:%s", sid);
        g_autofree char *text = g_strdup_printf("guest %u %s", ha_sid_vmid(sid), ended);
        json_object_set_string_member(new_row(rows, id, "note", ""), "status", text);
    }
}

static GPtrArray *
all_sids(View *view, GHashTable *set)
{
    GPtrArray *sections = q_section_config_sections(view->resources->config);
    g_autoptr(GPtrArray) known = q_sorted_keys(view->status->services);

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];

        g_hash_table_add(set,
                         g_strdup_printf("%s:%s", q_section_type(section), q_section_id(section)));
    }
    for (guint i = 0; i < known->len; i++) {
        g_hash_table_add(set, g_strdup(known->pdata[i]));
    }
    return q_sorted_keys(set);
}

static void
add_admission(View *view, JsonArray *rows)
{
    g_autoptr(GError) error = NULL;

    if (!view->quorate) {
        return;
    }
    g_autoptr(JsonObject) answer = ha_admission_now(&error);
    g_autoptr(JsonObject) unknown =
        answer == NULL ? FINDING_NEW(FINDING_FAILOVER_UNKNOWN, .reason = error->message) : NULL;
    const char *text = q_json_string(answer ?: unknown, answer != NULL ? "summary" : "text", "");
    json_object_set_string_member(new_row(rows, "admission", "admission", view->call->node),
                                  "status", text);
}

/* @for_people: rows too that clients of the published method do not know; they have
 * /cluster/safety.
 */
static JsonNode *
all_rows(ApiCall *call, bool for_people, GError **error)
{
    g_auto(View) view = { 0 };
    g_autoptr(GHashTable) set = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    if (!view_read(&view, call, error)) {
        return NULL;
    }
    g_autoptr(CfsLease) lease = cfs_lease_get(view.cfs, HA_MANAGER_LEASE, NULL);
    g_autoptr(GPtrArray) sids = all_sids(&view, set);
    JsonArray *rows = json_array_new();
    add_quorum(&view, rows);
    add_master(&view, rows, lease);
    add_fencing(&view, rows, lease);
    if (for_people) {
        view.ended = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        ha_grace_row(view.cfs, rows);
        add_admission(&view, rows);
        ha_fence_rows(view.cfs, view.nodes, rows);
    }
    for (guint i = 0; i < view.nodes->len; i++) {
        add_lrm(&view, rows, view.nodes->pdata[i]);
    }
    if (for_people) {
        ha_times_rows(view.cfs, rows);
        ha_suspension_rows(cfs_client_node(view.cfs), rows);
        for (guint i = 0; i < view.nodes->len; i++) {
            if (g_hash_table_contains(view.online, view.nodes->pdata[i])) {
                ha_outage_rows(view.cfs, view.nodes->pdata[i], rows);
            }
        }
    }
    for (guint i = 0; i < sids->len; i++) {
        add_service(&view, rows, sids->pdata[i]);
        add_ends(&view, rows, sids->pdata[i]);
    }
    return q_json_node_array(rows);
}

static JsonNode *
current_run(ApiCall *call, const void *data, GError **error)
{
    return all_rows(call, false, error);
}

static const ApiColumn current_columns[] = {
    { "type", API_STRING, .doc = "quorum, master, fencing, lrm, service." },
    { "status", API_STRING, .doc = "Free-form description." },
    { "id", API_STRING, .doc = "ID of the row." },
    { "node", API_STRING, .doc = "Node name." },
    { "sid", API_STRING, .optional = true, .doc = "HA resource ID." },
    { "state", API_STRING, .optional = true, .doc = "Displayed state." },
    { "crm_state", API_STRING, .optional = true, .doc = "State in the CRM." },
    { "request_state", API_STRING, .optional = true, .doc = "Requested state." },
    { "qmpstatus", API_STRING, .optional = true,
      .doc = "QEMU's state while the VM is paused; absent while it executes or is stopped." },
    { "pause-cause", API_STRING, .optional = true, .doc = "Why the VM is paused." },
    { "conditions", API_ANY, .optional = true,
      .doc = "The node's conditions: kind, severity, subject and text." },
    { "timestamp", API_INTEGER, .optional = true, .doc = "Time of the last lease renewal." },
    { "lease", API_STRING, .optional = true,
      .doc = "Lease state of a node: held, lapsed, fenced, free." },
    { "lease_left", API_INTEGER, .optional = true,
      .doc = "Seconds until the lease expires, unless it is renewed." },
    { "quorate", API_BOOLEAN, .optional = true, .doc = "The cluster has quorum." },
    { "armed-state", API_STRING, .optional = true, .doc = "armed, standby, disarming, disarmed." },
    { "resource_mode", API_STRING, .optional = true,
      .doc = "While disarmed: freeze, ignore, shutdown." },
    { 0 },
};

const ApiMethod api_ha_status_current = {
    .verb = API_GET,
    .path = "/cluster/ha/status/current",
    .name = "ha_status_current",
    .doc = "State of quorum, master, fencing, LRMs and resources.",
    .returns = API_ROWS,
    .columns = current_columns,
    .access = MAY_LOOK,
    .run = current_run,
};

/* ------------------------------------------------------------------ the files as they are */

static JsonObject *
file_object(CfsClient *cfs, const char *path)
{
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);
    JsonObject *object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    return object != NULL ? object : json_object_new();
}

static JsonNode *
manager_status_run(ApiCall *call, const void *data, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(GPtrArray) nodes = cfs != NULL ? ha_cluster_nodes(cfs, NULL, error) : NULL;

    if (nodes == NULL) {
        return NULL;
    }
    JsonObject *answer = json_object_new(), *lrm = json_object_new(), *quorum = json_object_new();
    json_object_set_object_member(answer, "manager_status",
                                  ha_status_expand_groups(file_object(cfs, "ha/manager_status")));
    for (guint i = 0; i < nodes->len; i++) {
        g_autofree char *path = g_strdup_printf("nodes/%s/lrm_status", (char *)nodes->pdata[i]);
        json_object_set_object_member(lrm, nodes->pdata[i], file_object(cfs, path));
    }
    json_object_set_object_member(answer, "lrm_status", lrm);
    json_object_set_string_member(quorum, "node", call->node);
    json_object_set_int_member(quorum, "quorate", cfs_quorate(cfs, NULL));
    json_object_set_object_member(answer, "quorum", quorum);
    return q_json_node_object(answer);
}

const ApiMethod api_ha_manager_status = {
    .verb = API_GET,
    .path = "/cluster/ha/status/manager_status",
    .name = "ha_manager_status",
    .doc = "The raw status files of the CRM and the LRMs.",
    .returns = API_OBJECT,
    .access = MAY_LOOK,
    .run = manager_status_run,
};

/* ------------------------------------------------------------------ for the command */

typedef struct {
    bool verbose;
} StatusArgs;

static const ApiParam text_params[] = {
    API_PARAM(StatusArgs, verbose, API_BOOLEAN, .optional = true, .def = "0",
              .doc = "Also show the raw status files."),
    { 0 },
};

static JsonNode *
text_run(ApiCall *call, const void *data, GError **error)
{
    const StatusArgs *args = data;
    JsonNode *rows = all_rows(call, true, error);

    if (rows == NULL || !args->verbose) {
        return rows;
    }
    JsonNode *files = manager_status_run(call, NULL, error);
    if (files == NULL) {
        json_node_unref(rows);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_member(answer, "rows", rows);
    json_object_set_member(answer, "files", files);
    return q_json_node_object(answer);
}

const ApiMethod api_ha_status_text = {
    .name = "ha_status_text",
    .doc = "State of quorum, master, fencing, LRMs and resources.",
    .params = text_params,
    .returns = API_ANY,
    .access = MAY_LOOK,
    .run = text_run,
};

/* ------------------------------------------------------------------ folders */

static JsonNode *
names(const char *key, const char *const *values)
{
    JsonArray *rows = json_array_new();

    for (int i = 0; values[i] != NULL; i++) {
        json_array_add_object_element(rows, q_json_with_string(key, values[i]));
    }
    return q_json_node_array(rows);
}

static JsonNode *
index_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const below[] = { "groups", "resources", "rules", "status", NULL };

    return names("id", below);
}

const ApiMethod api_ha_index = {
    .verb = API_GET,
    .path = "/cluster/ha",
    .name = "ha_index",
    .doc = "Directory index.",
    .returns = API_ROWS,
    .columns = (const ApiColumn[]){ { "id", API_STRING, .doc = "Name." }, { 0 } },
    .access = MAY_LOOK,
    .run = index_run,
};

static JsonNode *
status_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const below[] = { "arm-ha", "current", "disarm-ha", "manager_status", NULL };

    return names("name", below);
}

const ApiMethod api_ha_status = {
    .verb = API_GET,
    .path = "/cluster/ha/status",
    .name = "ha_status",
    .doc = "Directory index.",
    .returns = API_ROWS,
    .columns = (const ApiColumn[]){ { "name", API_STRING, .doc = "Name." }, { 0 } },
    .access = "all",
    .run = status_run,
};
