#include "firewall/daemon/status.h"
#include <string.h>
#include <syslog.h>
#include "base/json_write.h"
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "firewall/core/inputs.h"
#include "needs/node.h"
#include "netd/firewall_client.h"
#include "sys/log.h"

#define USES_SAVED_FILES                                                                           \
    "/etc/pve lacks its last changes until this node has quorum, so the firewall uses the files "  \
    "that it has saved"

enum {
    ROW_BYTES_MAX = 28 * 1024, /* a status key holds 32 KiB */
    LOGGED_MAX = 10,           /* of the new errors of one change */
    WARNINGS_MAX = 10,
    RETRY_MS = 1000,
};

typedef struct {
    const char *name;
    char *text;  /* (nullable) */
    char *final; /* (nullable): what quorate-cfsd publishes when this daemon exits or crashes */
    FwStatus *status;
} Key;

struct FwStatus {
    CfsClient *cfs;
    GArray *errors;        /* FwProblem */
    GStringChunk *strings; /* of `errors` */
    GHashTable *logged;    /* the present errors and warnings, as text */
    Key row, ability;
    guint retry_source;
};

static void
on_logged(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    /* The journal has the message in any case. */
}

static void
log_to_cluster(CfsClient *cfs, int priority, const char *message)
{
    JsonObject *arguments = json_object_new();

    json_object_set_int_member(arguments, "priority", priority);
    json_object_set_string_member(arguments, "tag", "pve-firewall");
    json_object_set_string_member(arguments, "user", "root@pam");
    json_object_set_string_member(arguments, "message", message);
    cfs_client_send(cfs, "log", arguments, on_logged, NULL);
}

void
fw_status_announce(CfsClient *cfs, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *message = g_strdup_vprintf(format, args);
    va_end(args);
    q_warn("%s", message);
    log_to_cluster(cfs, LOG_WARNING, message);
}

/* ------------------------------------------------------------------ errors */

static char *
problem_text(const FwProblem *problem)
{
    return problem->path[0] != '\0'
               ? g_strdup_printf("%s:%d: %s", problem->path, problem->line, problem->reason)
               : g_strdup(problem->reason);
}

/* All nodes see an error in a file, and the first that runs the firewall logs it for the cluster.
 */
static bool
is_first_node(CfsClient *cfs)
{
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    g_autoptr(GPtrArray) nodes = q_sorted_keys(online);

    for (guint i = 0; i < nodes->len && strcmp(nodes->pdata[i], cfs_client_node(cfs)) != 0; i++) {
        g_autoptr(JsonObject) row = netd_firewall_row(cfs, nodes->pdata[i]);
        if (row != NULL) {
            return false;
        }
    }
    return true;
}

static void
log_new(FwStatus *status, const GArray *problems, int priority, GHashTable *present)
{
    int count = 0;

    for (guint i = 0; i < problems->len; i++) {
        const FwProblem *problem = &g_array_index(problems, FwProblem, i);
        char *text = problem_text(problem);

        if (!g_hash_table_contains(status->logged, text) && count++ < LOGGED_MAX) {
            q_warn("%s", text);
            if (problem->path[0] == '\0' || is_first_node(status->cfs)) {
                log_to_cluster(status->cfs, priority, text);
            }
        }
        g_hash_table_add(present, text);
    }
    if (count > LOGGED_MAX) {
        q_warn("%d more new firewall errors: run 'pve-firewall compile'", count - LOGGED_MAX);
    }
}

static void
add_error(FwStatus *status, const char *path, int line, const char *reason)
{
    g_autofree char *valid = g_utf8_make_valid(reason, -1);
    FwProblem problem = { g_string_chunk_insert(status->strings, path), line,
                          g_string_chunk_insert(status->strings, valid) };

    g_array_append_val(status->errors, problem);
}

void
fw_status_note(FwStatus *status, const FwRuleset *ruleset, const char *const *missing_helpers)
{
    GHashTable *present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    g_array_set_size(status->errors, 0);
    g_string_chunk_clear(status->strings);
    for (guint i = 0; i < ruleset->errors->len; i++) {
        const FwProblem *problem = &g_array_index(ruleset->errors, FwProblem, i);
        add_error(status, problem->path, problem->line, problem->reason);
    }
    for (int i = 0; missing_helpers != NULL && missing_helpers[i] != NULL; i++) {
        g_autofree char *reason = g_strdup_printf(
            "nf_conntrack_helpers: the kernel has no helper '%s'; all other rules are in force",
            missing_helpers[i]);
        add_error(status, "", 0, reason);
    }
    log_new(status, status->errors, LOG_ERR, present);
    log_new(status, ruleset->warnings, LOG_WARNING, present);
    g_hash_table_unref(status->logged);
    status->logged = present;
}

bool
fw_status_has_errors(const FwStatus *status)
{
    return status->errors->len > 0;
}

JsonArray *
fw_status_warnings(const FwStatus *status, uint32_t vmid)
{
    JsonArray *warnings = json_array_new();
    g_autofree char *own = fw_guest_path(vmid);

    for (guint i = 0; i < status->errors->len; i++) {
        const FwProblem *problem = &g_array_index(status->errors, FwProblem, i);

        if ((strcmp(problem->path, own) == 0 || strcmp(problem->path, FW_CLUSTER_PATH) == 0)
            && json_array_get_length(warnings) < WARNINGS_MAX) {
            g_autofree char *text = problem_text(problem);
            json_array_add_string_element(warnings, text);
        }
    }
    return warnings;
}

/* ------------------------------------------------------------------ the row */

/* Returns: the length of its JSON text */
static size_t
add_to_row(JsonArray *errors, const char *path, int line, const char *reason)
{
    JsonObject *error = json_object_new();

    json_object_set_string_member(error, "file", path);
    json_object_set_int_member(error, "line", line);
    json_object_set_string_member(error, "reason", reason);
    json_array_add_object_element(errors, error);
    g_autofree char *text = q_json_object_text(error, Q_JSON_COMPACT);
    return strlen(text) + 1;
}

static JsonArray *
errors_json(const FwStatus *status, const FwNodeState *state)
{
    JsonArray *errors = json_array_new();
    const char *own[] = { state->failure, state->unfiltered,
                          state->uses_saved_files ? USES_SAVED_FILES : NULL };
    size_t bytes = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(own); i++) {
        bytes += own[i] != NULL ? add_to_row(errors, "", 0, own[i]) : 0;
    }
    for (guint i = 0; i < status->errors->len; i++) {
        const FwProblem *problem = &g_array_index(status->errors, FwProblem, i);

        bytes += add_to_row(errors, problem->path, problem->line, problem->reason);
        if (bytes > ROW_BYTES_MAX) {
            g_autofree char *rest = g_strdup_printf("%u more errors: run 'pve-firewall compile'",
                                                    status->errors->len - i);
            json_array_remove_element(errors, json_array_get_length(errors) - 1);
            add_to_row(errors, "", 0, rest);
            break;
        }
    }
    return errors;
}

JsonObject *
fw_status_row(const FwStatus *status, const FwNodeState *state)
{
    JsonObject *row = json_object_new();
    bool behind = state->behind || state->uses_saved_files || state->unfiltered != NULL;

    json_object_set_string_member(row, "status",
                                  state->stopped                                      ? "stopped"
                                  : state->failure != NULL || status->errors->len > 0 ? "error"
                                  : behind                                            ? "behind"
                                                                                      : "current");
    json_object_set_int_member(row, "enabled", state->enabled);
    json_object_set_int_member(row, "applied", (int64_t)state->applied);
    json_object_set_int_member(row, "files", (int64_t)state->files);
    json_object_set_int_member(row, "applied_at", state->applied_at_s);
    json_object_set_array_member(row, "errors", errors_json(status, state));
    q_json_set_nonzero(row, "revert_at", state->revert_at_s);
    return row;
}

/* ------------------------------------------------------------------ status keys */

static void send_key(Key *key);

static gboolean
on_retry(gpointer data)
{
    FwStatus *status = data;

    status->retry_source = 0;
    send_key(&status->ability);
    send_key(&status->row);
    return G_SOURCE_REMOVE;
}

static void
on_published(CfsClient *client, JsonObject *ok, const GError *error, gpointer data)
{
    FwStatus *status = data;

    /* After a lost connection everything is published in any case. */
    if (ok == NULL && error->code != Q_ERROR_UNREACHABLE && status->retry_source == 0) {
        status->retry_source = g_timeout_add(RETRY_MS, on_retry, status);
    }
}

static void
send_key(Key *key)
{
    JsonObject *arguments = json_object_new();

    json_object_set_string_member(arguments, "key", key->name);
    json_object_set_string_member(arguments, "text", key->text);
    json_object_set_string_member(arguments, "final", key->final);
    cfs_client_send(key->status->cfs, "status.set", arguments, on_published, key->status);
}

/* @text, @final: (transfer full) */
static void
update_key(Key *key, char *text, char *final, bool always)
{
    bool changed = g_strcmp0(key->text, text) != 0;

    g_free(key->text);
    g_free(key->final);
    key->text = text;
    key->final = final;
    if (changed || always) {
        send_key(key);
    }
}

/* @obstacle: (nullable) */
static char *
ability_text(bool enabled, const char *obstacle)
{
    return g_strjoin(" ", enabled ? "on" : "off", obstacle, NULL);
}

static char *
exited_row_text(const FwStatus *status, FwNodeState state)
{
    state.stopped = true;
    state.failure = "quorate-netd is not running, so changes are not applied";

    g_autoptr(JsonObject) row = fw_status_row(status, &state);
    json_object_set_int_member(row, "exited", 1);
    return q_json_object_text(row, Q_JSON_COMPACT);
}

void
fw_status_publish(FwStatus *status, const FwNodeState *state, bool all)
{
    g_autoptr(JsonObject) row = fw_status_row(status, state);
    const char *obstacle = state->stopped ? "it is stopped there: run 'pve-firewall start'"
                           : state->failure != NULL ? state->failure
                                                    : state->off_by_error;
    bool is_wanted = state->enabled || state->off_by_error != NULL;

    update_key(&status->ability, ability_text(is_wanted, obstacle),
               ability_text(is_wanted, "quorate-netd is not running there"), all);
    update_key(&status->row, q_json_object_text(row, Q_JSON_COMPACT),
               exited_row_text(status, *state), all);
}

FwStatus *
fw_status_new(CfsClient *cfs)
{
    FwStatus *status = g_new0(FwStatus, 1);

    status->cfs = cfs;
    status->errors = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    status->strings = g_string_chunk_new(1024);
    status->logged = g_hash_table_new(g_str_hash, g_str_equal);
    status->row = (Key){ .name = NETD_FIREWALL_KEY, .status = status };
    status->ability = (Key){ .name = GUEST_FIREWALL_KEY, .status = status };
    return status;
}

void
fw_status_free(FwStatus *status)
{
    g_clear_handle_id(&status->retry_source, g_source_remove);
    g_array_unref(status->errors);
    g_string_chunk_free(status->strings);
    g_hash_table_unref(status->logged);
    g_free(status->row.text);
    g_free(status->row.final);
    g_free(status->ability.text);
    g_free(status->ability.final);
    g_free(status);
}
