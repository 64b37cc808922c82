/* Writes a changed firewall file: never with a new error, and never with an accidental lock-out. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "cfs/client/constants.h"
#include "firewall/budget.h"
#include "firewall/store.h"
#include "netd/firewall_client.h"
#include "netd/firewall_revert.h"

enum { APPLY_WAIT_MS = 2000 };

/* Lines are compared by their text, because an edit moves them. */
static char *
error_key(const FwSelected *selected, const FwLineError *error)
{
    const char *line = error->whole_file
                           ? error->reason
                           : fw_file_line(fw_source_text(selected->source), error->line);

    return g_strchomp(g_strconcat(selected->source->path, ":", line, NULL));
}

/* Returns: (transfer full): the error_key() of every error in @inputs */
static GHashTable *
known_errors(FwInputs *inputs)
{
    g_autoptr(FwSelection) selection = fw_select(inputs);
    g_autofree const FwSelected **files = q_sorted_values(selection->files);
    GHashTable *keys = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (const FwSelected **each = files; *each != NULL; each++) {
        for (guint i = 0; i < (*each)->errors->len; i++) {
            g_hash_table_add(keys,
                             error_key(*each, &g_array_index((*each)->errors, FwLineError, i)));
        }
    }
    return keys;
}

static bool
check_no_new_error(const FirewallFile *file, const FwSelection *selection, GHashTable *known,
                   GError **error)
{
    g_autofree const FwSelected **files = q_sorted_values(selection->files);
    /* A repair can uncover what the broken file's errors have hidden. */
    bool is_repair = file->errors->len > 0 && g_hash_table_size(file->other_texts) == 0;

    for (const FwSelected **each = files; *each != NULL; each++) {
        const char *path = (*each)->source->path;

        for (guint i = 0; i < (*each)->errors->len; i++) {
            const FwLineError *found = &g_array_index((*each)->errors, FwLineError, i);
            g_autofree char *key = error_key(*each, found);
            bool uncovered = is_repair && (found->whole_file || strcmp(path, file->path) != 0);

            if (uncovered || g_hash_table_contains(known, key)) {
                continue;
            }
            return found->whole_file && strcmp(path, file->path) == 0
                       ? q_set_error(error, Q_ERROR_INVALID, "%s", found->reason)
                       : q_set_error(error, Q_ERROR_INVALID, "this change would break %s:%d: %s",
                                     path, found->line, found->reason);
        }
    }
    return true;
}

/* It may load other files, after which the selection of the inputs is no longer valid. */
static bool
check_budgets(FirewallFile *file, const FwSelection *selection, GError **error)
{
    FwSource *source = fw_inputs_source(file->inputs, file->path);
    FwScope after =
        fw_scope(file->inputs, source != NULL ? fw_source_text(source) : NULL, selection->cluster);

    return fw_budget_check_file(file->inputs, file->cfs, file->path, &file->scope, &after, error);
}

/* Adds the change of one file to @txn, and makes it in the inputs. @text NULL removes the file. */
static bool
change_file(FirewallFile *file, CfsTxn *txn, const char *path, const char *text, GError **error)
{
    const FwSource *source = fw_inputs_source(file->inputs, path);
    const FwSource old = source != NULL ? *source : (FwSource){ 0 };
    g_autofree char *good = fw_good_path(path), *held = fw_held_path(path);
    bool reverts = file->args->revert_after > 0;

    if (text != NULL && strlen(text) > TREE_FILE_MAX) {
        return q_set_error(error, Q_ERROR_FULL,
                           "cannot write %s: a file in /etc/pve holds at most 1 MiB, which is "
                           "about 70,000 addresses",
                           path);
    }
    cfs_txn_if_version(txn, path, strcmp(path, file->path) == 0 ? file->version : old.text_version);
    if (reverts
        && !netd_firewall_revert_add(file->cfs, txn, path, old.text, (int)file->args->revert_after,
                                     error)) {
        return false;
    }
    if (text != NULL) {
        cfs_txn_write(txn, path, text);
    } else if (old.text != NULL) {
        cfs_txn_remove(txn, path);
    }
    if (text == NULL && !reverts) {
        fw_store_remove(txn, good, old.good_version);
    }
    if (old.held_version != CFS_ABSENT) {
        fw_store_remove(txn, held, old.held_version);
    }
    netd_firewall_approve(txn, path, text);

    fw_inputs_set_text(file->inputs, path, text);
    fw_inputs_set_held(file->inputs, path, NULL);
    if (text == NULL) {
        fw_inputs_set_good(file->inputs, path, NULL);
    }
    return true;
}

static bool
change_files(FirewallFile *file, CfsTxn *txn, const char *text, GError **error)
{
    g_autoptr(GPtrArray) others = q_sorted_keys(file->other_texts);
    const FwSource *cluster = fw_inputs_source(file->inputs, FW_CLUSTER_PATH);

    if (file->file->kind != FW_FILE_CLUSTER) { /* it defines the names that were checked */
        cfs_txn_if_version(txn, FW_CLUSTER_PATH, cluster != NULL ? cluster->text_version : 0);
    }
    if (!fw_store_make_directories(file->cfs, txn, file->path, error)
        || !change_file(file, txn, file->path, text, error)) {
        return false;
    }
    for (guint i = 0; i < others->len; i++) {
        const char *path = others->pdata[i];
        if (!change_file(file, txn, path, g_hash_table_lookup(file->other_texts, path), error)) {
            return false;
        }
    }
    return true;
}

/* quorate-netd copies the good version a moment later in any case. It is left to do so if both
 * copies do not fit into one update, or if another file may have begun to use a removed name. */
static void
write_good_version(const FirewallFile *file, CfsTxn *txn, const FwSelected *selected)
{
    if (selected != NULL && selected->used == FW_USED_TEXT && !file->has_all_files
        && file->args->revert_after == 0 && strlen(selected->source->text) <= TREE_FILE_MAX / 2) {
        g_autofree char *good = fw_good_path(file->path);
        cfs_txn_write(txn, good, selected->source->text);
    }
}

/* Returns: (nullable): @text, unless nothing is left in it */
static const char *
text_to_store(FirewallFile *file, const char *text)
{
    enum { SURELY_CONTENT_BYTES = 64 * 1024 }; /* spares a large file a second parse */

    if (strlen(text) > SURELY_CONTENT_BYTES) {
        return text;
    }
    g_autoptr(FwFile) parsed = fw_file_parse(file->file->kind, text);
    return fw_file_has_content(parsed) ? text : NULL;
}

JsonNode *
firewall_commit_text(FirewallFile *file, const char *text, GError **error)
{
    const FirewallArgs *args = file->args;
    bool guarded = file->file->kind != FW_FILE_GUEST && !args->confirm && args->revert_after == 0;
    g_autoptr(FirewallLockout) lockout = guarded ? firewall_lockout_new(file, error) : NULL;

    if (guarded && lockout == NULL) {
        return NULL;
    }
    g_autoptr(GHashTable) known = known_errors(file->inputs);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    if (!change_files(file, txn, text_to_store(file, text), error)) {
        return NULL;
    }
    g_autoptr(FwSelection) selection = fw_select(file->inputs);
    const FwSelected *selected = fw_selection_get(selection, file->path);
    uint64_t sequence = 0;

    write_good_version(file, txn, selected);
    if (!check_no_new_error(file, selection, known, error)
        || (guarded && !firewall_lockout_check(lockout, error))
        || !check_budgets(file, selection, error)
        || !cfs_txn_commit(file->cfs, g_steal_pointer(&txn), &sequence, error)) {
        return NULL;
    }
    if (!netd_firewall_wait(file->cfs, sequence, APPLY_WAIT_MS)) {
        api_caution(file->call, "the change is saved, but not every node has applied it yet: see "
                                "'pve-firewall status'");
    }
    if (selected != NULL && selected->errors->len > 0) {
        const FwLineError *first = &g_array_index(selected->errors, FwLineError, 0);
        g_autofree char *caution =
            g_strdup_printf("the change is saved, but the file is still broken: %s:%d: %s",
                            file->path, first->line, first->reason);
        api_caution(file->call, caution);
    }
    return q_json_node_null();
}

JsonNode *
firewall_commit(FirewallFile *file, GError **error)
{
    const FwSource *source = fw_inputs_source(file->inputs, file->path);
    g_autofree char *text = fw_edit_text(file->edit);
    /* Writing the same text again releases a file that is held back. */
    bool same = source != NULL && source->held == NULL && g_strcmp0(source->text, text) == 0;

    return same || fw_edit_is_empty(file->edit) ? q_json_node_null()
                                                : firewall_commit_text(file, text, error);
}
