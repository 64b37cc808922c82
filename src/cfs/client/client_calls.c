#include "cfs/client/client.h"
#include "base/json_write.h"
#include "cfs/client/client_priv.h"
#include "cfs/client/generation_json.h"
#include <string.h>
#include "cfs/client/text.h"

/* The waiting calls that are more than one request, or give more than JSON. */

enum { MODIFY_TRIES = 20, LOG_WAIT_MS = 1000 };

/* ------------------------------------------------------------------ files */

char *
cfs_read(CfsClient *client, const char *path, uint64_t *version, size_t *length, GError **error)
{
    /* A caller that wants the version may write the file back. */
    JsonObject *arguments = version == NULL && length == NULL ? cfs_last_good_arguments(path)
                                                              : q_json_with_string("path", path);
    g_autoptr(JsonObject) ok = cfs_client_call(client, "get", arguments, CFS_TIMEOUT_MS, error);
    g_autoptr(GBytes) bytes = ok != NULL ? cfs_json_bytes(ok, error) : NULL;

    if (bytes == NULL) {
        return NULL;
    }
    gsize size;
    const char *data = g_bytes_get_data(bytes, &size);
    if (version != NULL) {
        *version = q_json_int(ok, "version", 0);
    }
    if (length == NULL) {
        cfs_response_has_fault(ok);
        return cfs_text_decode(path, data, size, error);
    }
    char *content = g_malloc(size + 1);
    memcpy(content, size > 0 ? data : "", size);
    content[size] = '\0';
    *length = size;
    return content;
}

static void
entry_free(gpointer data)
{
    CfsEntry *entry = data;

    g_free(entry->name);
    g_free(entry);
}

GPtrArray *
cfs_list(CfsClient *client, const char *path, GError **error)
{
    g_autoptr(JsonObject) ok =
        cfs_client_call(client, "list", q_json_with_string("path", path), CFS_TIMEOUT_MS, error);
    JsonArray *rows = ok != NULL ? q_json_array(ok, "entries") : NULL;

    if (ok == NULL) {
        return NULL;
    }
    GPtrArray *entries = g_ptr_array_new_with_free_func(entry_free);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        CfsEntry *entry = g_new0(CfsEntry, 1);
        entry->name = g_strdup(q_json_string(row, "name", ""));
        entry->is_dir = strcmp(q_json_string(row, "kind", ""), "dir") == 0;
        entry->version = q_json_int(row, "version", 0);
        entry->size_bytes = q_json_int(row, "size", 0);
        entry->mtime_s = q_json_int(row, "mtime", 0);
        g_ptr_array_add(entries, entry);
    }
    return entries;
}

bool
cfs_write(CfsClient *client, const char *path, const char *text, uint64_t expected, GError **error)
{
    CfsTxn *txn = cfs_txn_new();

    if (expected != CFS_ANY) {
        cfs_txn_if_version(txn, path, expected);
    }
    cfs_txn_write(txn, path, text);
    return cfs_txn_commit(client, txn, NULL, error);
}

bool
cfs_modify(CfsClient *client, const char *path, CfsChangeFunc change, gpointer data, GError **error)
{
    for (int i = 0; i < MODIFY_TRIES; i++) {
        uint64_t version = CFS_ABSENT;
        g_autoptr(GError) why = NULL;
        g_autofree char *old = cfs_read(client, path, &version, NULL, &why);
        if (old == NULL && !g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND)) {
            return q_propagate_error(error, &why);
        }
        g_clear_error(&why);

        g_autofree char *text = change(old != NULL ? old : "", data, error);
        if (text == NULL) {
            return false;
        }
        if (old != NULL && strcmp(old, text) == 0) {
            return true;
        }
        if (cfs_write(client, path, text, version, &why)) {
            return true;
        }
        if (!g_error_matches(why, Q_ERROR, Q_ERROR_CONFLICT)) {
            return q_propagate_error(error, &why);
        }
    }
    return q_set_error(error, Q_ERROR_BUSY,
                       "'%s' was changed concurrently %d times in a row; try again", path,
                       MODIFY_TRIES);
}

/* ------------------------------------------------------------------ cluster */

bool
cfs_quorate(CfsClient *client, char **why)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(JsonObject) ok = cfs_client_call(client, "quorum", NULL, CFS_TIMEOUT_MS, &error);

    if (why != NULL) {
        *why = g_strdup(ok != NULL ? q_json_string(ok, "why", "") : error->message);
    }
    return ok != NULL && q_json_bool(ok, "quorate", false);
}

bool
cfs_node_is_away(CfsClient *client, const char *node, int timeout_ms)
{
    g_autoptr(JsonObject) members = cfs_client_call(client, "members", NULL, timeout_ms, NULL);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    JsonObject *member = list != NULL ? q_json_object(list, node) : NULL;

    return list != NULL && (member == NULL || !q_json_bool(member, "online", false));
}

static void
run_free(gpointer data)
{
    CfsRun *run = data;

    g_free(run->node);
    g_free(run->boot);
    g_free(run->start_id);
    g_free(run->mig_id);
    g_free(run);
}

static JsonObject *
read_records(CfsClient *client, uint32_t vmid, GError **error)
{
    JsonObject *arguments = json_object_new();

    q_json_set_nonzero(arguments, "vmid", vmid);
    return cfs_client_call(client, "records", arguments, CFS_TIMEOUT_MS, error);
}

static GPtrArray *
runs_of(JsonObject *ok)
{
    JsonArray *rows = q_json_array(ok, "records");
    GPtrArray *runs = g_ptr_array_new_with_free_func(run_free);

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        CfsRun *run = g_new0(CfsRun, 1);
        run->vmid = q_json_int(row, "vmid", 0);
        run->node = g_strdup(q_json_string(row, "node", ""));
        run->boot = g_strdup(q_json_string(row, "boot", ""));
        run->start_id = g_strdup(q_json_string(row, "start", ""));
        run->guard = cfs_generation_from_json(row, "guard");
        run->dead = q_json_bool(row, "dead", false);
        run->is_void = q_json_bool(row, "void", false);
        run->mig_id = g_strdup(q_json_string(row, "mig", NULL));
        g_ptr_array_add(runs, run);
    }
    return runs;
}

GPtrArray *
cfs_runs(CfsClient *client, uint32_t vmid, GError **error)
{
    g_autoptr(JsonObject) ok = read_records(client, vmid, error);

    return ok != NULL ? runs_of(ok) : NULL;
}

static void
mig_free(gpointer data)
{
    CfsMig *mig = data;

    g_free(mig->id);
    g_free(mig->start_id);
    g_free(mig->target);
    g_free(mig->target_boot);
    g_free(mig);
}

GPtrArray *
cfs_migs(CfsClient *client, uint32_t vmid, GPtrArray **runs, GError **error)
{
    g_autoptr(JsonObject) ok = read_records(client, vmid, error);
    JsonArray *rows = ok != NULL ? q_json_array(ok, "migrations") : NULL;

    if (ok == NULL) {
        return NULL;
    }
    GPtrArray *migs = g_ptr_array_new_with_free_func(mig_free);
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        CfsMig *mig = g_new0(CfsMig, 1);
        mig->vmid = q_json_int(row, "vmid", 0);
        mig->id = g_strdup(q_json_string(row, "id", ""));
        mig->start_id = g_strdup(q_json_string(row, "start", ""));
        mig->target = g_strdup(q_json_string(row, "target", ""));
        mig->target_boot = g_strdup(q_json_string(row, "target_boot", ""));
        g_ptr_array_add(migs, mig);
    }
    if (runs != NULL) {
        *runs = runs_of(ok);
    }
    return migs;
}

/* ------------------------------------------------------------------ leases */

void
cfs_lease_free(CfsLease *lease)
{
    if (lease != NULL) {
        g_free(lease->node);
        g_free(lease->boot);
        g_free(lease->state);
        g_free(lease);
    }
}

CfsLease *
cfs_lease_get(CfsClient *client, const char *name, GError **error)
{
    g_autoptr(JsonObject) ok = cfs_client_call(
        client, "lease.get", q_json_with_string("name", name), CFS_TIMEOUT_MS, error);

    if (ok == NULL) {
        return NULL;
    }
    CfsLease *lease = g_new0(CfsLease, 1);
    lease->node = g_strdup(q_json_string(ok, "node", ""));
    lease->boot = g_strdup(q_json_string(ok, "boot", ""));
    lease->generation = cfs_generation_from_json(ok, "generation");
    lease->state = g_strdup(q_json_string(ok, "state", ""));
    lease->left_ms = q_json_int(ok, "left_ms", 0);
    lease->heard_ms = q_json_int(ok, "heard_ms", 0);
    return lease;
}

bool
cfs_lease_take(CfsClient *client, const char *name, CfsGeneration *generation, int64_t *left_ms,
               GError **error)
{
    g_autoptr(JsonObject) ok = cfs_client_call(
        client, "lease.take", q_json_with_string("name", name), CFS_TIMEOUT_MS, error);

    if (ok == NULL) {
        if (left_ms != NULL) {
            *left_ms = cfs_client_left_ms(client);
        }
        return false;
    }
    *generation = cfs_generation_from_json(ok, "generation");
    return true;
}

bool
cfs_lease_release(CfsClient *client, const char *name, CfsGeneration generation, GError **error)
{
    JsonObject *arguments = q_json_with_string("name", name);

    cfs_generation_to_json(arguments, "generation", generation);
    g_autoptr(JsonObject) ok =
        cfs_client_call(client, "lease.release", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

/* ------------------------------------------------------------------ status keys */

bool
cfs_status_set(CfsClient *client, const char *key, const char *value, GError **error)
{
    JsonObject *arguments = q_json_with_string("key", key);

    json_object_set_string_member(arguments, "text", value);
    g_autoptr(JsonObject) ok =
        cfs_client_call(client, "status.set", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL;
}

char *
cfs_status_get(CfsClient *client, const char *node, const char *key, GError **error)
{
    JsonObject *arguments = q_json_with_string("key", key);

    q_json_set_optional(arguments, "node", node);
    g_autoptr(JsonObject) ok =
        cfs_client_call(client, "status.get", arguments, CFS_TIMEOUT_MS, error);
    return ok != NULL ? g_strdup(q_json_string(ok, "text", "")) : NULL;
}

void
cfs_log(CfsClient *client, int priority, const char *tag, const char *user, const char *message)
{
    JsonObject *arguments = q_json_with_string("tag", tag);

    json_object_set_int_member(arguments, "priority", priority);
    json_object_set_string_member(arguments, "user", user);
    json_object_set_string_member(arguments, "message", message);
    g_autoptr(JsonObject) ok = cfs_client_call(client, "log", arguments, LOG_WAIT_MS, NULL);
}
