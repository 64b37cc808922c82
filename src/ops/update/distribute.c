#include "ops/update/distribute.h"
#include <string.h>
#include "ops/ha/files.h"
#include "ops/update/control.h"
#include "ops/update/package.h"
#include "ops/update/package_store.h"
#include "ops/update/request.h"
#include "ops/update/state.h"
#include "sys/file.h"

#define ROUTE "/nodes/%s/update-package"

enum { RESULT_MAX_BYTES = 1024 * 1024 };

/* ------------------------------------------------------------------ on each node */

bool
update_package_receive(Ops *ops, const UpdatePackage *package, const char *source, GError **error)
{
    package_store_prune(ops);
    g_autoptr(JsonObject) result = package_store_fetch(ops, package->id, source, error)
                                       ? update_package_check(package, error)
                                       : NULL;

    if (result == NULL) {
        return false;
    }
    g_autofree char *path = package_store_path(package->id, PACKAGE_STORE_RESULT);
    g_autofree char *text = q_json_object_text(result, Q_JSON_COMPACT);
    JsonArray *notes = q_json_array(result, "notes");

    ops_log(ops, "installed: %s, package: %s", q_json_string(result, "installed", ""),
            package->version);
    for (guint i = 0; i < json_array_get_length(notes); i++) {
        ops_log(ops, "%s", q_json_string_at(notes, i));
    }
    return q_file_write_atomic(path, text, strlen(text), 0600, error);
}

JsonObject *
update_package_result(const char *id, GError **error)
{
    g_autofree char *path = package_store_path(id, PACKAGE_STORE_RESULT);
    g_autofree char *text = q_file_read(path, RESULT_MAX_BYTES, NULL, error);

    return text != NULL ? q_json_parse_object(text, -1, error) : NULL;
}

bool
update_package_discard(Ops *ops, const char *id, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, error) : NULL;

    if (state == NULL) {
        return false;
    }
    for (guint i = 0; update_state_needs_package(state, id) && i < state->nodes->len; i++) {
        const UpdateNode *node = state->nodes->pdata[i];

        if (strcmp(node->name, ops->node) == 0 && !node->is_updated) {
            return q_set_error(error, Q_ERROR_BUSY, "the rolling update needs this package");
        }
    }
    package_store_remove(id, NULL);
    return true;
}

/* ------------------------------------------------------------------ on the node with the file */

/* The first problem of a node stays. */
static void
add_problem(JsonObject *row, const GError *cause)
{
    g_autofree char *text =
        g_strdup_printf("%s: %s", q_json_string(row, "node", ""), cause->message);

    if (!json_object_has_member(row, "problem")) {
        json_object_set_string_member(row, "problem", text);
    }
}

/* Returns: (transfer full): the UPID; NULL if @row has got a problem */
static char *
start_check(Ops *ops, const UpdatePackage *package, JsonObject *row)
{
    const char *node = q_json_string(row, "node", "");
    g_autofree char *path = g_strdup_printf(ROUTE, node);
    g_autoptr(JsonObject) parameters = q_json_with_string("id", package->id);
    g_autoptr(GError) error = NULL;

    json_object_set_string_member(row, "version", package->version);
    json_object_set_string_member(parameters, "version", package->version);
    json_object_set_string_member(parameters, "sha256", package->sha256);
    json_object_set_string_member(parameters, "source", ops->node);
    g_autoptr(JsonNode) upid =
        ops->host->call_node(ops->data, node, "POST", path, parameters, &error);
    if (upid == NULL) {
        add_problem(row, error);
        return NULL;
    }
    return json_node_dup_string(upid);
}

/* Returns: whether the node has the package's version */
static bool
finish_check(Ops *ops, const UpdatePackage *package, JsonObject *row, const char *upid)
{
    const char *node = q_json_string(row, "node", "");
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonNode) response =
        ops_await_task(ops, node, upid, &update_task_wait, &error)
            ? update_get(ops, node, q_json_with_string("id", package->id), &error, ROUTE, node)
            : NULL;

    if (response == NULL) {
        add_problem(row, error);
        return false;
    }
    JsonObject *result = json_node_get_object(response);
    json_object_set_string_member(row, "installed", q_json_string(result, "installed", ""));
    json_object_set_array_member(row, "notes", json_array_ref(q_json_array(result, "notes")));
    return q_json_bool(result, "current", false);
}

/* Returns: the number of nodes that are not skipped */
static guint
check_nodes(Ops *ops, const UpdateOptions *options, JsonArray *plan)
{
    g_autoptr(GPtrArray) upids = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(HaStatus) ha = ha_status_read(ops->cfs);
    guint count = json_array_get_length(plan);

    for (guint i = 0; i < count; i++) {
        g_ptr_array_add(
            upids, start_check(ops, &options->package, json_array_get_object_element(plan, i)));
    }
    for (guint i = 0; i < upids->len; i++) {
        JsonObject *row = json_array_get_object_element(plan, i);

        /* A failed update may have left the node in maintenance; its turn brings its VMs back. */
        if (upids->pdata[i] != NULL && finish_check(ops, &options->package, row, upids->pdata[i])
            && options->reboot != Q_YES
            && !g_hash_table_contains(ha->requests, q_json_string(row, "node", ""))) {
            json_object_set_int_member(row, "skipped", 1);
            json_object_set_array_member(row, "vms", json_array_new());
            json_object_remove_member(row, "problem");
            count--;
        }
    }
    return count;
}

/* A copy that cannot be removed is pruned later. */
static void
discard_copies(Ops *ops, const char *id, JsonArray *plan, bool keeps_planned)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("id", id);

    for (guint i = 0; i < json_array_get_length(plan); i++) {
        JsonObject *row = json_array_get_object_element(plan, i);
        const char *node = q_json_string(row, "node", "");
        g_autofree char *path = g_strdup_printf(ROUTE, node);

        if (!keeps_planned || json_object_has_member(row, "skipped")) {
            G_GNUC_UNUSED g_autoptr(JsonNode) response =
                ops->host->call_node(ops->data, node, "DELETE", path, parameters, NULL);
        }
    }
    if (update_find_row(plan, "node", ops->node) == NULL) {
        package_store_remove(id, NULL);
    }
}

static bool
check_not_running(Ops *ops, GError **error)
{
    CfsClient *cfs = ops_cfs(ops, error);
    g_autoptr(UpdateState) state = cfs != NULL ? update_state_read(cfs, error) : NULL;

    return state != NULL && update_check_not_running(state, error);
}

JsonArray *
update_with_package(Ops *ops, const UpdateOptions *options, const char *file, bool dry_run,
                    GError **error)
{
    g_auto(UpdatePackage) package = { 0 };
    g_autoptr(GError) cause = NULL;
    UpdateOptions all = *options;

    if (!dry_run && !check_not_running(ops, error)) {
        return NULL;
    }
    package_store_prune(ops);
    g_autoptr(JsonArray) plan =
        update_package_open(file, &package, error) ? update_plan(ops, options, error) : NULL;
    if (plan == NULL) {
        package_store_remove(package.id, NULL);
        return NULL;
    }
    all.package = package;
    guint count = check_nodes(ops, &all, plan);
    bool has_started = false;

    if (!dry_run && count == 0) {
        q_set_error(&cause, Q_ERROR_CONFLICT,
                    "nothing was changed: version %s is already installed on these nodes",
                    package.version);
    } else if (!dry_run) {
        has_started = update_start(ops, &all, plan, &cause);
    }
    /* A commit whose outcome is unknown may still start the update. */
    discard_copies(ops, package.id, plan,
                   has_started || g_error_matches(cause, Q_ERROR, Q_ERROR_UNKNOWN));
    if (cause != NULL) {
        q_propagate_error(error, &cause);
        return NULL;
    }
    return g_steal_pointer(&plan);
}
