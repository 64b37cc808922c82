#include "import/apply.h"
#include <string.h>
#include <syslog.h>
#include "base/conversion_record.h"
#include "base/format_version.h"
#include "base/sorted.h"
#include "cluster/cluster_paths.h"
#include "firewall/core/inputs.h"
#include "guest/config/file.h"
#include "guest/config/import_hold.h"
#include "guest/fault/disk_list.h"
#include "import/moved.h"
#include "import/placement.h"
#include "import/unreferenced.h"
#include "ops/cluster/tree.h"
#include "ops/conversion/table.h"
#include "ops/ha/files.h"
#include "storage/core/claim_file.h"
#include "storage/core/media.h"
#include "storage/files/approvals.h"
#include "sys/clock.h"
#include "sys/file.h"

/*
 * A large import does not fit into one update. The first one therefore writes the hold and a
 * journal, with a line for each path that may change: its kind, a space, and the path. The files
 * that exist are saved next, and only then is anything replaced. A line of the kind WAS_DISARMED
 * says that undoing the import must not arm HA.
 */
#define STATUS_FILE "ha/manager_status"
#define FROM_ARCHIVE "a manifest.json\n" /* the first line, for an archive of `pvecm backup` */

enum { NEW_DIRECTORY = 'd', NEW_FILE = 'n', OLD_FILE = 'o', WAS_DISARMED = 'h' };
enum { BATCH_PARTS = 256, BATCH_BYTES = 256 * 1024, DISARM_WAIT_MS = 60000, POLL_US = 200000 };

/* ------------------------------------------------------------------ many changes, few updates */

typedef struct {
    CfsClient *cfs;
    CfsTxn *txn;
    size_t parts, bytes;
} Batch;

static void
batch_clear(Batch *batch)
{
    g_clear_pointer(&batch->txn, cfs_txn_free);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Batch, batch_clear)

static bool
batch_flush(Batch *batch, GError **error)
{
    batch->parts = batch->bytes = 0;
    return batch->txn == NULL
           || cfs_txn_commit(batch->cfs, g_steal_pointer(&batch->txn), NULL, error);
}

/* Afterwards batch->txn has room for one change of @bytes. */
static bool
batch_reserve(Batch *batch, size_t bytes, GError **error)
{
    if ((batch->parts == BATCH_PARTS || batch->bytes + bytes > BATCH_BYTES)
        && !batch_flush(batch, error)) {
        return false;
    }
    if (batch->txn == NULL) {
        batch->txn = cfs_txn_new();
    }
    batch->parts++;
    batch->bytes += bytes;
    return true;
}

static bool
batch_write(Batch *batch, const char *path, const void *data, size_t size, GError **error)
{
    if (!batch_reserve(batch, size, error)) {
        return false;
    }
    cfs_txn_write_bytes(batch->txn, path, size > 0 ? data : "", size);
    return true;
}

static bool
batch_remove(Batch *batch, const char *path, GError **error)
{
    if (!batch_reserve(batch, 0, error)) {
        return false;
    }
    cfs_txn_remove(batch->txn, path);
    return true;
}

/* ------------------------------------------------------------------ this cluster */

static bool
list_below(CfsClient *cfs, const char *directory, GHashTable *paths, GError **error)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, directory, error);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        char *path = g_build_filename(directory, entry->name, NULL);

        g_hash_table_insert(paths, path, GINT_TO_POINTER(entry->is_dir));
        if (entry->is_dir && strcmp(path, "priv/lock") != 0
            && !list_below(cfs, path, paths, error)) {
            return false;
        }
    }
    return entries != NULL;
}

/* Returns: (transfer full): path -> whether it is a directory */
static GHashTable *
list_tree(CfsClient *cfs, GError **error)
{
    g_autoptr(GHashTable) paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    return list_below(cfs, "", paths, error) ? g_steal_pointer(&paths) : NULL;
}

static bool
is_file(GHashTable *tree, const char *path)
{
    return g_hash_table_contains(tree, path) && g_hash_table_lookup(tree, path) == NULL;
}

bool
import_check_target(CfsClient *cfs, GError **error)
{
    g_autofree char *state = guest_import_state(cfs, error);
    g_autoptr(GHashTable) tree = state != NULL ? list_tree(cfs, error) : NULL;

    if (tree == NULL) {
        return false;
    }
    if (guest_import_state_holds(state) && strcmp(state, IMPORT_ADOPTED) != 0) {
        return q_set_error(error, Q_ERROR_EXISTS,
                           "an earlier import %s; undo it first with 'pvecm import --abort'",
                           strcmp(state, IMPORT_HELD) == 0 ? "is not confirmed"
                                                           : "was interrupted");
    }
    g_autoptr(GPtrArray) paths = q_sorted_keys(tree);
    for (guint i = 0; i < paths->len; i++) {
        ImportGuest guest;

        if (import_guest_path(paths->pdata[i], &guest)) {
            return q_set_error(error, Q_ERROR_EXISTS,
                               "an import needs a cluster without VMs, but node '%s' has VM %u",
                               guest.node, guest.vmid);
        }
    }
    return true;
}

bool
import_report_replaced(CfsClient *cfs, const ImportSource *source, ImportReport *report,
                       GError **error)
{
    g_autoptr(GHashTable) tree = list_tree(cfs, error);
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);

    for (guint i = 0; tree != NULL && i < paths->len; i++) {
        const char *path = paths->pdata[i];
        g_autofree char *ours = is_file(tree, path) ? cfs_read(cfs, path, NULL, NULL, NULL) : NULL;
        g_autofree char *theirs = ours != NULL ? import_source_text(source, path) : NULL;

        if (ours != NULL && ours[0] != '\0' && strcmp(ours, theirs) != 0) {
            import_report_add(report, IMPORT_CHANGES, path, "replaces the file of this node");
        }
    }
    return tree != NULL;
}

/* ------------------------------------------------------------------ the journal */

static char *
saved_path(guint line)
{
    return g_strdup_printf(IMPORT_DIR "/saved-%u", line);
}

static void
journal_add(GString *journal, GHashTable *tree, const char *path)
{
    g_string_append_printf(journal, "%c %s\n", is_file(tree, path) ? OLD_FILE : NEW_FILE, path);
}

/* Adds the directories that are missing for @path to @journal and @tree, from the top. */
static void
journal_add_parents(GString *journal, GHashTable *tree, const char *path)
{
    for (const char *end = strchr(path, '/'); end != NULL; end = strchr(end + 1, '/')) {
        g_autofree char *parent = g_strndup(path, (gsize)(end - path));

        if (!g_hash_table_contains(tree, parent)) {
            g_string_append_printf(journal, "%c %s\n", NEW_DIRECTORY, parent);
            g_hash_table_insert(tree, g_steal_pointer(&parent), GINT_TO_POINTER(true));
        }
    }
}

/* The conversion and a start by hand write them. They must not outlive an abort. */
static void
journal_add_vm_records(GString *journal, GHashTable *tree, const char *path)
{
    static const char *const directories[] = { CLAIM_DIR, DISK_LIST_DIR };
    ImportGuest guest;

    for (size_t i = 0; i < G_N_ELEMENTS(directories) && import_guest_path(path, &guest); i++) {
        g_autofree char *record = g_strdup_printf("%s/%u", directories[i], guest.vmid);

        journal_add_parents(journal, tree, record);
        journal_add(journal, tree, record);
    }
}

/* It also lists what daemons derive from the imported files: good versions of firewall files,
 * which would otherwise stay in force, and the rules that HA groups become. */
static char *
journal_new(const ImportSource *source, GHashTable *tree, bool disarmed)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);
    GString *journal = g_string_new(source->manifest != NULL ? FROM_ARCHIVE : NULL);

    if (source->manifest != NULL) {
        g_string_append_printf(journal, "%s%" G_GINT64_FORMAT "\n", &IMPORT_ARCHIVE_TIME[1],
                               q_json_int(source->manifest, "time", 0));
    }
    journal_add_parents(journal, tree, STATUS_FILE);
    for (guint i = 0; i < paths->len; i++) {
        journal_add_parents(journal, tree, paths->pdata[i]);
        if (fw_path_parse(paths->pdata[i], NULL, NULL)) {
            g_autofree char *good = fw_good_path(paths->pdata[i]);
            journal_add_parents(journal, tree, good);
            journal_add(journal, tree, good);
        }
        journal_add(journal, tree, paths->pdata[i]);
        journal_add_vm_records(journal, tree, paths->pdata[i]);
    }
    static const char *const derived[] = { HA_RULES_FILE, CONVERSION_FILE, APPROVALS_FILE,
                                           SCRIPT_APPROVALS_FILE, STORAGE_MEDIA_FILE };
    for (size_t i = 0; i < G_N_ELEMENTS(derived); i++) {
        if (!g_hash_table_contains(source->files, derived[i])) {
            journal_add(journal, tree, derived[i]);
        }
    }
    if (disarmed) {
        g_string_append_printf(journal, "%c %s\n", WAS_DISARMED, STATUS_FILE);
    }
    return g_string_free(journal, FALSE);
}

static char **
journal_lines(const char *journal)
{
    /* Only the last newline goes: a file name may end in a space. */
    g_autofree char *text =
        g_strndup(journal, strlen(journal) - (g_str_has_suffix(journal, "\n") ? 1 : 0));

    return g_strsplit(text, "\n", -1);
}

/* Removes the saved files and the journal. @state: (nullable): NULL removes the state too */
static bool
journal_end(CfsClient *cfs, const char *state, GError **error)
{
    g_auto(Batch) batch = { cfs };
    g_autoptr(GPtrArray) entries = cfs_list(cfs, IMPORT_DIR, error);

    if (entries == NULL
        || (state != NULL
            && !batch_write(&batch, IMPORT_STATE_FILE, state, strlen(state), error))) {
        return false;
    }
    for (guint i = 0; i < entries->len; i++) {
        g_autofree char *path =
            g_build_filename(IMPORT_DIR, ((CfsEntry *)entries->pdata[i])->name, NULL);

        if (strcmp(path, IMPORT_STATE_FILE) != 0 && !batch_remove(&batch, path, error)) {
            return false;
        }
    }
    return (state != NULL
            || (batch_remove(&batch, IMPORT_STATE_FILE, error)
                && batch_remove(&batch, IMPORT_DIR, error)))
           && batch_flush(&batch, error);
}

/* ------------------------------------------------------------------ HA */

static bool
is_disarmed(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, STATUS_FILE, NULL, NULL, NULL);
    g_autoptr(HaStatus) status = ha_status_parse(text, NULL);

    return status != NULL && status->disarm_mode != NULL;
}

static bool
ask_master_to_disarm(CfsClient *cfs, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + DISARM_WAIT_MS;
    uint64_t version;

    if (!ha_queue_command(cfs, "disarm-ha ignore", error)) {
        return false;
    }
    /* An "arm-ha" of an import that was just aborted may be ahead in the queue. */
    while (q_clock_mono_ms() < deadline_ms) {
        g_autofree char *queue = cfs_read_or_empty(cfs, HA_COMMANDS_FILE, &version, NULL);

        if (g_strcmp0(queue, "") == 0 && is_disarmed(cfs)) {
            return true;
        }
        g_usleep(POLL_US);
    }
    return q_set_error(error, Q_ERROR_TIMEOUT,
                       "HA was not disarmed within %d s; see 'ha-manager "
                       "status'",
                       DISARM_WAIT_MS / 1000);
}

/* In the mode "ignore", so that the administrator can start VMs by hand. While no CRM is master,
 * nobody else writes the status, and this also works on a node that has no watchdog yet. */
static bool
disarm_ha(CfsClient *cfs, GError **error)
{
    g_autoptr(CfsLease) master = cfs_lease_get(cfs, HA_MANAGER_LEASE, error);
    g_autoptr(HaStatus) status = ha_status_new();

    if (master == NULL) {
        return false;
    }
    if (strcmp(master->state, "held") == 0) {
        return ask_master_to_disarm(cfs, error);
    }
    status->disarm_mode = g_strdup("ignore");
    status->disarm_state = g_strdup("disarmed");
    g_autofree char *text = ha_status_text(status);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_write(txn, STATUS_FILE, text);
    cfs_txn_write(txn, HA_COMMANDS_FILE, "");
    return cfs_txn_commit(cfs, txn, NULL, error);
}

static bool
arm_ha(CfsClient *cfs, GError **error)
{
    return !is_disarmed(cfs) || ha_queue_command(cfs, "arm-ha", error);
}

/* ------------------------------------------------------------------ undoing */

/* A VM may have been migrated since. Returns: (transfer full) */
static char *
present_path(CfsClient *cfs, GHashTable *tree, const char *path)
{
    ImportGuest guest;
    g_autoptr(GuestFile) file =
        !is_file(tree, path) && import_guest_path(path, &guest) && guest.is_vm
            ? guest_file_read(cfs, NULL, guest.vmid, NULL)
            : NULL;

    return g_strdup(file != NULL ? file->path : path);
}

static bool
undo_files(CfsClient *cfs, char **lines, GError **error)
{
    g_autoptr(GHashTable) tree = list_tree(cfs, error);
    g_auto(Batch) batch = { cfs };
    bool ok = tree != NULL;

    for (guint i = g_strv_length(lines); ok && i-- > 0;) {
        g_autofree char *saved = saved_path(i);
        g_autofree char *path = strlen(lines[i]) > 2 ? present_path(cfs, tree, lines[i] + 2) : NULL;

        if (path != NULL && lines[i][0] == NEW_FILE && is_file(tree, path)) {
            ok = batch_remove(&batch, path, error);
        } else if (path != NULL && is_file(tree, saved) && (ok = batch_reserve(&batch, 0, error))) {
            cfs_txn_rename(batch.txn, saved, path);
        }
    }
    return ok && batch_flush(&batch, error);
}

/* One that is not empty stays: a node has joined, or a user has put a file there. */
static void
undo_directories(CfsClient *cfs, char **lines)
{
    for (guint i = g_strv_length(lines); i-- > 0;) {
        if (lines[i][0] == NEW_DIRECTORY && lines[i][1] == ' ') {
            CfsTxn *txn = cfs_txn_new();

            cfs_txn_remove(txn, lines[i] + 2);
            Q_BEST_EFFORT(cfs_txn_commit(cfs, txn, NULL, NULL));
        }
    }
}

/* Can be repeated after an interruption. A half-undone import must not be confirmed. */
static bool
undo(CfsClient *cfs, GError **error)
{
    uint64_t version;
    g_autofree char *journal = cfs_read_or_empty(cfs, IMPORT_JOURNAL_FILE, &version, error);
    g_auto(GStrv) lines = journal != NULL ? journal_lines(journal) : NULL;

    /* The second pass finds what a daemon has derived during the first. */
    if (lines == NULL || !cfs_write(cfs, IMPORT_STATE_FILE, IMPORT_COPYING "\n", CFS_ANY, error)
        || !undo_files(cfs, lines, error) || !undo_files(cfs, lines, error)) {
        return false;
    }
    undo_directories(cfs, lines);
    guint count = g_strv_length(lines);
    bool was_disarmed = count > 0 && lines[count - 1][0] == WAS_DISARMED;
    return (was_disarmed || arm_ha(cfs, error)) && journal_end(cfs, NULL, error);
}

/* ------------------------------------------------------------------ writing */

static bool
begin(CfsClient *cfs, const char *journal, GError **error)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();

    if (!cluster_tree_make_dirs(cfs, txn, IMPORT_DIR, error)) {
        return false;
    }
    cfs_txn_create(txn, IMPORT_JOURNAL_FILE, journal); /* fails if another node imports right now */
    cfs_txn_write(txn, IMPORT_STATE_FILE, IMPORT_COPYING "\n");
    return cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

static bool
prepare(CfsClient *cfs, char **lines, GError **error)
{
    g_auto(Batch) batch = { cfs };
    bool ok = true;

    for (guint i = 0; ok && lines[i] != NULL; i++) {
        const char *path = lines[i] + 2;

        if (lines[i][0] == NEW_DIRECTORY && (ok = batch_reserve(&batch, 0, error))) {
            cfs_txn_mkdir(batch.txn, path);
        } else if (lines[i][0] == OLD_FILE) {
            size_t size;
            g_autofree char *data = cfs_read(cfs, path, NULL, &size, error);
            g_autofree char *saved = saved_path(i);

            ok = data != NULL && batch_write(&batch, saved, data, size, error);
        }
    }
    return ok && batch_flush(&batch, error);
}

/* In this order, so that a failure is unlikely to come after the network or HA has changed. */
typedef enum { STAGE_PLAIN, STAGE_NETWORK, STAGE_HA } Stage;

static Stage
stage_of(const char *path)
{
    if (g_str_has_prefix(path, "ha/")) {
        return STAGE_HA;
    }
    return g_str_has_prefix(path, "sdn/") || g_str_has_suffix(path, ".fw") ? STAGE_NETWORK
                                                                           : STAGE_PLAIN;
}

static bool
write_files(CfsClient *cfs, const ImportSource *source, Stage stage, GError **error)
{
    g_autoptr(GPtrArray) paths = q_sorted_keys(source->files);
    g_auto(Batch) batch = { cfs };

    for (guint i = 0; i < paths->len; i++) {
        gsize size;
        const void *data =
            g_bytes_get_data(g_hash_table_lookup(source->files, paths->pdata[i]), &size);

        if (stage_of(paths->pdata[i]) == stage
            && !batch_write(&batch, paths->pdata[i], data, size, error)) {
            return false;
        }
    }
    return batch_flush(&batch, error);
}

/* Returns: (transfer full): pvecm's lock, on a node with quorum */
static QFileLock *
enter(Ops *ops, GError **error)
{
    return ops_check_quorum(ops, error) && ops_cfs(ops, error) != NULL
               ? q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error)
               : NULL;
}

/* quorate-schedd goes on with what fails here, such as a storage that does not answer yet. */
static bool
convert_and_hold(Ops *ops, const ImportSource *source, GError **error)
{
    g_autoptr(GError) delay = nullptr;
    bool is_current = source->manifest != nullptr
                      && q_json_int(source->manifest, "cluster-version", 0) >= FORMAT_VERSION;

    /* This node's own file may record an earlier conversion, of other storages. */
    if (!is_current && !g_hash_table_contains(source->files, APPROVALS_FILE)
        && !cfs_write(ops->cfs, APPROVALS_FILE, "{}", CFS_ANY, error)) {
        return false;
    }
    if (!is_current && !cfs_write(ops->cfs, CONVERSION_FILE, "", CFS_ANY, error)) {
        return false;
    }
    if (!conversion_run(&(Conversion){ ops->cfs, ops->node, ops_say, ops }, &delay)) {
        ops_warn(ops, "%s; the nodes keep trying", delay->message);
    }
    return cfs_write(ops->cfs, IMPORT_STATE_FILE, IMPORT_HELD "\n", CFS_ANY, error);
}

bool
import_apply(Ops *ops, const ImportSource *source, GError **error)
{
    g_autoptr(QFileLock) lock = enter(ops, error);
    CfsClient *cfs = ops->cfs;
    g_autoptr(GHashTable) tree =
        lock != NULL && import_check_target(cfs, error) ? list_tree(cfs, error) : NULL;
    g_autofree char *journal = tree != NULL ? journal_new(source, tree, is_disarmed(cfs)) : NULL;

    if (journal == NULL || !begin(cfs, journal, error)) {
        return q_prefix_error(error, "nothing was imported: ");
    }
    g_auto(GStrv) lines = journal_lines(journal);
    if (prepare(cfs, lines, error) && write_files(cfs, source, STAGE_PLAIN, error)
        && write_files(cfs, source, STAGE_NETWORK, error) && disarm_ha(cfs, error)
        && write_files(cfs, source, STAGE_HA, error) && convert_and_hold(ops, source, error)) {
        cfs_log(cfs, LOG_WARNING, "pvecm", "root@pam",
                "imported a cluster. HA, onboot and jobs wait: " IMPORT_HOLD_TEXT);
        return true;
    }
    return undo(cfs, NULL)
               ? q_prefix_error(error, "the import failed and was undone: ")
               : q_prefix_error(error, "the import failed; undo it with 'pvecm import --abort': ");
}

/* ------------------------------------------------------------------ the two ends */

/* Returns: (transfer full): the state of an import that is not confirmed */
static char *
open_state(CfsClient *cfs, GError **error)
{
    g_autofree char *state = guest_import_state(cfs, error);

    if (state != NULL && !guest_import_state_holds(state)) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "%s",
                    state[0] == '\0' ? "nothing was imported" : "the import is already confirmed");
        return NULL;
    }
    return g_steal_pointer(&state);
}

static void
warn_of_absent_nodes(Ops *ops)
{
    g_autoptr(GPtrArray) members = ha_cluster_nodes(ops->cfs, NULL, NULL);
    g_autoptr(GPtrArray) entries = cfs_list(ops->cfs, "nodes", NULL);

    for (guint i = 0; members != NULL && entries != NULL && i < entries->len; i++) {
        const char *node = ((CfsEntry *)entries->pdata[i])->name;
        g_autoptr(GArray) vmids = guest_list(ops->cfs, node, NULL);

        if (vmids != NULL && vmids->len > 0
            && !g_ptr_array_find_with_equal_func(members, node, g_str_equal, NULL)) {
            ops_warn(ops, "node '%s' has VMs, but has not joined the cluster", node);
        }
    }
}

bool
import_confirm(Ops *ops, bool force, GError **error)
{
    g_autoptr(QFileLock) lock = enter(ops, error);
    g_autofree char *state = lock != NULL ? open_state(ops->cfs, error) : NULL;
    g_autofree char *id = g_uuid_string_random();
    g_autofree char *confirmed = g_strdup_printf(IMPORT_CONFIRMED " %s\n", id);

    if (state == NULL) {
        return false;
    }
    if (strcmp(state, IMPORT_HELD) != 0 && strcmp(state, IMPORT_ADOPTED) != 0) {
        return q_set_error(
            error, Q_ERROR_INVALID,
            "the import is incomplete; run 'pvecm import --abort', and import again");
    }
    warn_of_absent_nodes(ops);
    g_autofree char *journal = cfs_read_or_empty(ops->cfs, IMPORT_JOURNAL_FILE, NULL, error);
    bool is_archive = journal != NULL && g_str_has_prefix(journal, FROM_ARCHIVE);
    if (journal == NULL || !import_place_vms(ops, force, error)
        || (is_archive
            && (!import_check_unreferenced(ops, force, error)
                || !import_check_moved(ops, force, error)))
        || !journal_end(ops->cfs, confirmed, error)) {
        return false;
    }
    cfs_log(ops->cfs, LOG_INFO, "pvecm", "root@pam", "the import was confirmed");
    return arm_ha(ops->cfs, error)
           || q_prefix_error(error, "the import is confirmed, but HA is still disarmed; run "
                                    "'ha-manager crm-command arm-ha': ");
}

bool
import_abort(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = enter(ops, error);
    g_autofree char *state = lock != NULL ? open_state(ops->cfs, error) : NULL;
    g_autoptr(GPtrArray) runs = state != NULL ? cfs_runs(ops->cfs, 0, error) : NULL;

    if (runs == NULL) {
        return false;
    }
    if (strcmp(state, IMPORT_ADOPTED) == 0) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "cannot undo the adoption of a database: nothing was here before it");
    }
    if (runs->len > 0) {
        const CfsRun *run = runs->pdata[0];
        return q_set_error(error, Q_ERROR_BUSY,
                           "cannot undo the import: VM %u is running on node '%s'; stop it first",
                           run->vmid, run->node);
    }
    if (!undo(ops->cfs, error)) {
        return q_prefix_error(error, "the import is only partly undone; run this command again: ");
    }
    cfs_log(ops->cfs, LOG_INFO, "pvecm", "root@pam", "the import was undone");
    return true;
}
