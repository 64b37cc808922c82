#include "ha/core/model/status.h"
#include "ha/core/model/ends.h"
#include "base/sorted.h"
#include "base/string_list.h"
#include "ha/core/model/json_out.h"
#include "ha/core/model/json_rows.h"
#include "ha/core/model/status_groups.h"
#include <string.h>

static const char *const state_names[HA_STATES] = {
    "none",         "stopped",  "request_start", "request_start_balance",
    "request_stop", "started",  "fence",         "recovery",
    "migrate",      "relocate", "freeze",        "error",
};
static const char *const node_state_names[] = { "unknown", "online", "maintenance", "fence",
                                                "gone" };
static const char *const reset_names[] = { "none", "evacuating", "ordered" };
static const char *const mode_names[] = { "active", "restart", "shutdown", "maintenance",
                                          "disarm" };

char *
ha_agent_lease(const char *node)
{
    return g_strconcat("ha_agent_", node, "_lock", NULL);
}

const char *
ha_state_name(HaState state)
{
    return state_names[state];
}

static int
find_name(const char *const *names, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (g_strcmp0(name, names[i]) == 0)
            return (int)i;
    }
    return -1;
}

bool
ha_state_parse(const char *name, HaState *state)
{
    int found = find_name(state_names, HA_STATES, name);

    if (found <= HA_STATE_NONE)
        return false;
    *state = found;
    return true;
}

const char *
ha_node_state_name(HaNodeState state)
{
    return node_state_names[state];
}

const char *
ha_mode_name(HaMode mode)
{
    return mode_names[mode];
}

HaMode
ha_mode_parse(const char *name)
{
    int found = find_name(mode_names, G_N_ELEMENTS(mode_names), name);
    return found < 0 ? HA_MODE_ACTIVE : (HaMode)found;
}

/* ------------------------------------------------------------------ services */

void
ha_own_move_free(HaOwnMove *move)
{
    if (move == NULL)
        return;
    g_free(move->to);
    g_free(move->why);
    g_free(move);
}

static HaOwnMove *
own_move_copy(const HaOwnMove *move)
{
    HaOwnMove *copy = g_memdup2(move, sizeof *move);

    copy->to = g_strdup(move->to);
    copy->why = g_strdup(move->why);
    return copy;
}

HaService *
ha_service_new(const char *sid, HaState state, const char *node)
{
    HaService *service = g_new0(HaService, 1);

    service->sid = g_strdup(sid);
    service->state = state;
    service->node = g_strdup(node);
    service->timeout_s = -1;
    service->command_timeout_s = -1;
    return service;
}

void
ha_service_free(HaService *service)
{
    if (service == NULL)
        return;
    g_free(service->sid);
    g_free(service->node);
    g_free(service->uid);
    g_free(service->target);
    g_free(service->command);
    g_free(service->command_node);
    g_free(service->command_options);
    g_free(service->options);
    g_free(service->maintenance_node);
    ha_own_move_free(service->own_move);
    g_clear_pointer(&service->failed_nodes, g_ptr_array_unref);
    g_free(service);
}

static HaService *
service_copy(const HaService *service)
{
    HaService *copy = g_memdup2(service, sizeof *service);

    copy->sid = g_strdup(service->sid);
    copy->node = g_strdup(service->node);
    copy->uid = g_strdup(service->uid);
    copy->target = g_strdup(service->target);
    copy->command = g_strdup(service->command);
    copy->command_node = g_strdup(service->command_node);
    copy->command_options = g_strdup(service->command_options);
    copy->options = g_strdup(service->options);
    copy->maintenance_node = g_strdup(service->maintenance_node);
    copy->own_move = service->own_move != NULL ? own_move_copy(service->own_move) : NULL;
    copy->failed_nodes = NULL;
    if (service->failed_nodes != NULL) {
        copy->failed_nodes = q_strings_copy(service->failed_nodes);
    }
    return copy;
}

/* ------------------------------------------------------------------ manager_status */

HaStatus *
ha_status_new(void)
{
    HaStatus *status = g_new0(HaStatus, 1);

    status->nodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    status->requests = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    status->resets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    status->flaps = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    status->services =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)ha_service_free);
    return status;
}

HaStatus *
ha_status_copy(const HaStatus *status)
{
    HaStatus *copy = ha_status_new();
    GHashTableIter iter;
    gpointer key, value;

    copy->master_node = g_strdup(status->master_node);
    copy->timestamp_s = status->timestamp_s;
    copy->disarm_mode = g_strdup(status->disarm_mode);
    copy->disarm_state = g_strdup(status->disarm_state);
    /* Copying does not depend on the order. */
    g_hash_table_iter_init(&iter, status->nodes);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->nodes, g_strdup(key), value);
    g_hash_table_iter_init(&iter, status->requests);
    while (g_hash_table_iter_next(&iter, &key, NULL))
        g_hash_table_add(copy->requests, g_strdup(key));
    g_hash_table_iter_init(&iter, status->resets);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->resets, g_strdup(key), value);
    g_hash_table_iter_init(&iter, status->flaps);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->flaps, g_strdup(key), g_memdup2(value, sizeof(HaFlaps)));
    g_hash_table_iter_init(&iter, status->services);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->services, g_strdup(key), service_copy(value));
    return copy;
}

void
ha_status_free(HaStatus *status)
{
    if (status == NULL)
        return;
    g_free(status->master_node);
    g_free(status->disarm_mode);
    g_free(status->disarm_state);
    g_hash_table_unref(status->nodes);
    g_hash_table_unref(status->requests);
    g_hash_table_unref(status->flaps);
    g_hash_table_unref(status->resets);
    g_hash_table_unref(status->services);
    g_free(status);
}

HaNodeState
ha_status_node(const HaStatus *status, const char *node)
{
    return GPOINTER_TO_INT(g_hash_table_lookup(status->nodes, node));
}

HaReset
ha_status_reset(const HaStatus *status, const char *node)
{
    return GPOINTER_TO_INT(g_hash_table_lookup(status->resets, node));
}

void
ha_status_set_reset(HaStatus *status, const char *node, HaReset reset)
{
    if (reset == HA_RESET_NONE)
        g_hash_table_remove(status->resets, node);
    else
        g_hash_table_insert(status->resets, g_strdup(node), GINT_TO_POINTER(reset));
}

bool
ha_status_awaits_fencing(const HaStatus *status, const char *node)
{
    GHashTableIter iter;
    gpointer value;

    g_hash_table_iter_init(&iter, status->services); /* any: the order does not matter */
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        const HaService *service = value;
        if (service->state == HA_STATE_FENCE && g_strcmp0(service->node, node) == 0)
            return true;
    }
    return ha_status_node(status, node) == HA_NODE_FENCE;
}

HaService *
ha_status_service(const HaStatus *status, const char *sid)
{
    return g_hash_table_lookup(status->services, sid);
}

/* Pending commands are kept as the existing system does: ["migrate", "node2"], ["stop", 60]. */
static void
parse_command(HaService *service, JsonArray *command)
{
    if (command == NULL || json_array_get_length(command) < 2)
        return;
    JsonNode *argument = json_array_get_element(command, 1);
    service->command = g_strdup(q_json_string_at(command, 0));
    if (g_strcmp0(service->command, "stop") == 0)
        service->command_timeout_s = (int)json_node_get_int(argument);
    else
        service->command_node = g_strdup(json_node_get_string(argument));
}

static HaOwnMove *
parse_own_move(JsonObject *object)
{
    if (object == NULL)
        return NULL;
    HaOwnMove *move = g_new0(HaOwnMove, 1);
    move->to = g_strdup(q_json_string(object, "to", ""));
    move->failed = (int)CLAMP(q_json_int(object, "failed", 0), 0, 1000);
    move->again_s = q_json_int(object, "again", 0);
    move->why = g_strdup(q_json_string(object, "why", NULL));
    return move;
}

HaService *
ha_service_from_json(const char *sid, JsonObject *object, GError **error)
{
    HaState state;

    if (!ha_state_parse(q_json_string(object, "state", NULL), &state)) {
        q_set_error(error, Q_ERROR_INVALID, "manager_status: service '%s': unknown state '%s'", sid,
                    q_json_string(object, "state", ""));
        return NULL;
    }
    const char *node = q_json_string(object, "node", NULL);
    if (node == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "manager_status: service '%s' has no node", sid);
        return NULL;
    }
    HaService *service = ha_service_new(sid, state, node);
    service->uid = g_strdup(q_json_string(object, "uid", NULL));
    service->target = g_strdup(q_json_string(object, "target", NULL));
    service->timeout_s = (int)q_json_int(object, "timeout", -1);
    service->running = q_json_bool(object, "running", false);
    service->was_running = q_json_bool(object, "was_running", false);
    service->awaited = q_json_bool(object, "awaited", false);
    service->unanswered = q_json_bool(object, "unanswered", false);
    service->stop_failed = q_json_bool(object, "stop_failed", false);
    service->guarded = q_json_bool(object, "guarded", false);
    service->loss = (HaLoss)CLAMP(q_json_int(object, "loss", 0), HA_LOSS_NONE, HA_LOSS_ACCEPTED);
    service->maintenance_node = g_strdup(q_json_string(object, "maintenance_node", NULL));
    service->own_move = parse_own_move(q_json_object(object, "own_move"));
    parse_command(service, q_json_array(object, "cmd"));
    service->command_options = g_strdup(q_json_string(object, "cmd_options", NULL));
    service->options = g_strdup(q_json_string(object, "options", NULL));

    JsonArray *failed = q_json_array(object, "failed_nodes");
    if (failed != NULL && json_array_get_length(failed) > 0) {
        service->failed_nodes = g_ptr_array_new_with_free_func(g_free);
        for (guint i = 0; i < json_array_get_length(failed); i++)
            g_ptr_array_add(service->failed_nodes, g_strdup(q_json_string_at(failed, i)));
    }
    return service;
}

static bool
parse_services(HaStatus *status, JsonObject *object, GError **error)
{
    g_autoptr(GList) members = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = members; item != NULL; item = item->next) {
        JsonNode *node = json_object_get_member(object, item->data);
        if (!JSON_NODE_HOLDS_OBJECT(node))
            return q_set_error(error, Q_ERROR_INVALID, "manager_status: service '%s': no object",
                               (char *)item->data);
        HaService *service = ha_service_from_json(item->data, json_node_get_object(node), error);
        if (service == NULL)
            return false;
        g_hash_table_insert(status->services, g_strdup(item->data), service);
    }
    return true;
}

typedef struct {
    GHashTable *services;
    GHashTable *patterns; /* JsonObject -> the first HaService that was made of it */
} ServiceRows;

static bool
take_service(const char *sid, JsonObject *common, const char *uid, gpointer data)
{
    ServiceRows *rows = data;
    const HaService *pattern = g_hash_table_lookup(rows->patterns, common);
    HaService *service =
        pattern != NULL ? service_copy(pattern) : ha_service_from_json(sid, common, NULL);

    if (service == NULL)
        return false;
    g_free(service->sid);
    g_free(service->uid);
    service->sid = g_strdup(sid);
    service->uid = g_strdup(uid);
    if (pattern == NULL)
        g_hash_table_insert(rows->patterns, common, service);
    return g_hash_table_insert(rows->services, g_strdup(sid), service);
}

/* Returns: (transfer full): @text without the services; NULL: none were read */
static char *
scan_services(HaStatus *status, const char *text)
{
    g_autoptr(GHashTable) patterns = g_hash_table_new(NULL, NULL);
    char *rest = ha_json_rows_scan(text, "service_status", "uid", take_service,
                                   &(ServiceRows){ status->services, patterns });

    if (rest == NULL)
        g_hash_table_remove_all(status->services);
    return rest;
}

static void
parse_nodes(HaStatus *status, JsonObject *states, JsonObject *requests)
{
    g_autoptr(GList) known = states != NULL ? json_object_get_members(states) : NULL;
    g_autoptr(GList) asked = requests != NULL ? json_object_get_members(requests) : NULL;

    for (GList *item = known; item != NULL; item = item->next) {
        int state = find_name(node_state_names, G_N_ELEMENTS(node_state_names),
                              q_json_string(states, item->data, ""));
        g_hash_table_insert(status->nodes, g_strdup(item->data), GINT_TO_POINTER(MAX(state, 0)));
    }
    for (GList *item = asked; item != NULL; item = item->next) {
        JsonObject *request = q_json_object(requests, item->data);
        if (request != NULL && q_json_bool(request, "maintenance", false))
            g_hash_table_add(status->requests, g_strdup(item->data));
    }
}

static void
parse_flaps(HaStatus *status, JsonObject *object)
{
    g_autoptr(GList) nodes = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = nodes; item != NULL; item = item->next) {
        JsonArray *times = q_json_array(object, item->data);
        if (times == NULL || json_array_get_length(times) != HA_FLAPS)
            continue;
        HaFlaps *flaps = g_new0(HaFlaps, 1);
        for (guint i = 0; i < HA_FLAPS; i++)
            flaps->back_s[i] = q_json_int_at(times, i);
        g_hash_table_insert(status->flaps, g_strdup(item->data), flaps);
    }
}

static void
parse_resets(HaStatus *status, JsonObject *object)
{
    g_autoptr(GList) nodes = object != NULL ? json_object_get_members(object) : NULL;

    for (GList *item = nodes; item != NULL; item = item->next) {
        int reset = find_name(reset_names, G_N_ELEMENTS(reset_names),
                              q_json_string(object, item->data, ""));
        ha_status_set_reset(status, item->data, MAX(reset, 0));
    }
}

HaStatus *
ha_status_parse(const char *text, GError **error)
{
    g_autoptr(HaStatus) status = ha_status_new();

    if (text == NULL || *text == '\0')
        return g_steal_pointer(&status);
    g_autofree char *rest = scan_services(status, text);
    g_autoptr(JsonObject) object = q_json_parse_object(rest != NULL ? rest : text, -1, error);
    if (object == NULL) {
        q_prefix_error(error, "manager_status: ");
        return NULL;
    }
    object = ha_status_expand_groups(object);
    status->master_node = g_strdup(q_json_string(object, "master_node", NULL));
    status->timestamp_s = q_json_int(object, "timestamp", 0);
    parse_nodes(status, q_json_object(object, "node_status"),
                q_json_object(object, "node_request"));
    parse_resets(status, q_json_object(object, "node_reset"));
    parse_flaps(status, q_json_object(object, "node_flaps"));
    JsonObject *disarm = q_json_object(object, "disarm");
    if (disarm != NULL) {
        status->disarm_mode = g_strdup(q_json_string(disarm, "mode", "freeze"));
        status->disarm_state = g_strdup(q_json_string(disarm, "state", "disarming"));
    }
    if (!parse_services(status, q_json_object(object, "service_status"), error))
        return NULL;
    return g_steal_pointer(&status);
}

static void
put_resets(GString *out, const HaStatus *status)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(status->resets);

    if (nodes->len == 0)
        return;
    ha_put_name(out, "node_reset");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++)
        ha_put_string(out, nodes->pdata[i], reset_names[ha_status_reset(status, nodes->pdata[i])]);
    g_string_append_c(out, '}');
}

static void
put_flaps(GString *out, GHashTable *flaps)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(flaps);

    if (nodes->len == 0)
        return;
    ha_put_name(out, "node_flaps");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++) {
        const HaFlaps *times = g_hash_table_lookup(flaps, nodes->pdata[i]);
        ha_put_name(out, nodes->pdata[i]);
        for (int n = 0; n < HA_FLAPS; n++)
            g_string_append_printf(out, "%c%" G_GINT64_FORMAT, n == 0 ? '[' : ',',
                                   times->back_s[n]);
        g_string_append_c(out, ']');
    }
    g_string_append_c(out, '}');
}

char *
ha_status_text(const HaStatus *status)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(status->nodes);
    g_autoptr(GPtrArray) requests = q_sorted_keys(status->requests);
    g_autoptr(GPtrArray) sids = q_sorted_keys(status->services);
    GString *out = g_string_sized_new(512 + 192 * (gsize)sids->len);

    g_string_append_c(out, '{');
    if (status->disarm_mode != NULL) {
        ha_put_name(out, "disarm");
        g_string_append_c(out, '{');
        ha_put_string(out, "mode", status->disarm_mode);
        ha_put_string(out, "state", status->disarm_state);
        g_string_append_c(out, '}');
    }
    ha_put_string(out, "master_node", status->master_node);
    put_flaps(out, status->flaps);
    if (requests->len > 0) {
        ha_put_name(out, "node_request");
        g_string_append_c(out, '{');
        for (guint i = 0; i < requests->len; i++) {
            ha_put_name(out, requests->pdata[i]);
            g_string_append(out, "{\"maintenance\":1}");
        }
        g_string_append_c(out, '}');
    }
    put_resets(out, status);
    ha_put_name(out, "node_status");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++)
        ha_put_string(out, nodes->pdata[i],
                      ha_node_state_name(ha_status_node(status, nodes->pdata[i])));
    g_string_append_c(out, '}');
    ha_put_name(out, "service_status");
    gsize services_at = g_string_append_c(out, '{')->len;
    size_t max_bytes = HA_STATUS_PLAIN_MAX_BYTES - sizeof "},\"timestamp\":-9223372036854775807}";
    for (guint i = 0; i < sids->len && out->len <= max_bytes; i++) {
        ha_put_name(out, sids->pdata[i]);
        ha_put_service(out, ha_status_service(status, sids->pdata[i]));
    }
    if (out->len > max_bytes)
        ha_status_put_compact(g_string_truncate(out, services_at), status, max_bytes);
    g_string_append_c(out, '}');
    ha_put_int(out, "timestamp", status->timestamp_s, G_MININT64);
    return g_string_free(g_string_append_c(out, '}'), FALSE);
}

/* ------------------------------------------------------------------ lrm_status */

static void
result_free(gpointer data)
{
    HaResult *result = data;

    g_free(result->sid);
    g_free(result->why);
    g_clear_pointer(&result->ends, g_array_unref);
    g_free(result);
}

HaLrmStatus *
ha_lrm_status_new(void)
{
    HaLrmStatus *status = g_new0(HaLrmStatus, 1);

    status->results = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, result_free);
    return status;
}

void
ha_lrm_status_free(HaLrmStatus *status)
{
    if (status == NULL)
        return;
    g_free(status->state);
    g_hash_table_unref(status->results);
    g_clear_pointer(&status->ready, g_hash_table_unref);
    g_clear_pointer(&status->waits, g_hash_table_unref);
    g_free(status);
}

void
ha_lrm_status_set(HaLrmStatus *status, const char *uid, const char *sid, HaState state, int rc,
                  const char *why)
{
    HaResult *result = g_new0(HaResult, 1), *before = g_hash_table_lookup(status->results, uid);

    result->sid = g_strdup(sid);
    result->state = state;
    result->rc = rc;
    result->why = g_strdup(why);
    if (before != NULL) /* started anew, for the same reason as ever */
        result->ends = g_steal_pointer(&before->ends);
    g_hash_table_replace(status->results, g_strdup(uid), result);
}

void
ha_lrm_status_set_ready(HaLrmStatus *status, const char *sid)
{
    if (status->ready == NULL)
        status->ready = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    if (sid != NULL)
        g_hash_table_add(status->ready, g_strdup(sid));
}

static void
read_ends(HaLrmStatus *status, const char *uid, JsonArray *ends)
{
    HaResult *result = g_hash_table_lookup(status->results, uid);

    for (guint i = 0; ends != NULL && i < json_array_get_length(ends); i++)
        ha_ends_note(result, q_json_int_at(ends, i));
}

void
ha_lrm_status_read_result(HaLrmStatus *status, const char *uid, JsonObject *result, const char *sid)
{
    HaState state = HA_STATE_NONE;

    ha_state_parse(q_json_string(result, "state", NULL), &state);
    ha_lrm_status_set(status, uid, sid != NULL ? sid : q_json_string(result, "sid", ""), state,
                      (int)q_json_int(result, "exit_code", HA_RC_CRASHED),
                      q_json_string(result, "why", NULL));
    read_ends(status, uid, q_json_array(result, "ends"));
}

static bool
take_result(const char *uid, JsonObject *common, const char *sid, gpointer status)
{
    ha_lrm_status_read_result(status, uid, common, sid);
    return true;
}

HaLrmStatus *
ha_lrm_status_parse(const char *text, GError **error)
{
    HaLrmStatus *status = ha_lrm_status_new();
    g_autofree char *rest = ha_json_rows_scan(text, "results", "sid", take_result, status);
    g_autoptr(JsonObject) object = q_json_parse_object(rest != NULL ? rest : text, -1, error);

    if (object == NULL) {
        q_prefix_error(error, "lrm_status: ");
        ha_lrm_status_free(status);
        return NULL;
    }
    if (rest == NULL)
        g_hash_table_remove_all(status->results);
    status->state = g_strdup(q_json_string(object, "state", NULL));
    status->mode = ha_mode_parse(q_json_string(object, "mode", NULL));
    status->timestamp_s = q_json_int(object, "timestamp", 0);
    status->host_goes_down = q_json_bool(object, "host_goes_down", false);
    status->reports_shutdown = json_object_has_member(object, "host_goes_down");

    JsonObject *results = q_json_object(object, "results");
    g_autoptr(GList) uids = results != NULL ? json_object_get_members(results) : NULL;
    for (GList *item = uids; item != NULL; item = item->next) {
        JsonObject *result = q_json_object(results, item->data);
        if (result != NULL)
            ha_lrm_status_read_result(status, item->data, result, NULL);
    }
    status->waits = ha_lrm_waits_parse(q_json_object(object, "waits"));
    JsonArray *ready = q_json_array(object, "ready");
    for (guint i = 0; ready != NULL && i < json_array_get_length(ready); i++)
        ha_lrm_status_set_ready(status, q_json_string_at(ready, i));
    return status;
}

/* How much of each result is written. The CRM needs only its uid and code. */
typedef enum { RESULT_WHOLE, RESULT_WITHOUT_WHY, RESULT_BARE } ResultDetail;

static void
put_results(GString *out, GHashTable *results, ResultDetail detail)
{
    g_autoptr(GPtrArray) uids = q_sorted_keys(results);

    ha_put_name(out, "results");
    g_string_append_c(out, '{');
    for (guint i = 0; i < uids->len; i++) {
        HaResult result = *(const HaResult *)g_hash_table_lookup(results, uids->pdata[i]);
        if (detail >= RESULT_WITHOUT_WHY)
            result.why = NULL;
        if (detail >= RESULT_BARE) {
            result.sid = NULL;
            result.ends = NULL;
        }
        ha_put_name(out, uids->pdata[i]);
        ha_put_result(out, &result);
    }
    g_string_append_c(out, '}');
}

static GString *
lrm_text(const HaLrmStatus *status, ResultDetail detail)
{
    GString *out = g_string_new("{");

    if (status->reports_shutdown)
        ha_put_int(out, "host_goes_down", status->host_goes_down, -1);
    ha_put_string(out, "mode", ha_mode_name(status->mode));
    ha_put_set(out, "ready", status->ready);
    put_results(out, status->results, detail);
    ha_put_string(out, "state", status->state);
    ha_put_int(out, "timestamp", status->timestamp_s, G_MININT64);
    ha_lrm_waits_put(out, status->waits);
    return g_string_append_c(out, '}');
}

char *
ha_lrm_status_text(const HaLrmStatus *status)
{
    for (ResultDetail detail = RESULT_WHOLE;; detail++) {
        GString *out = lrm_text(status, detail);
        if (out->len <= HA_STATUS_PLAIN_MAX_BYTES || detail == RESULT_BARE)
            return g_string_free(out, FALSE);
        g_string_free(out, TRUE);
    }
}
