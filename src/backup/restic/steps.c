#include "backup/restic/steps.h"
#include <inttypes.h>
#include <string.h>
#include "backup/restic/site.h"
#include "backup/retention.h"
#include "backup/vm_config.h"
#include "storage/restic/backups.h"
#include "storage/restic/command.h"
#include "storage/restic/completeness.h"
#include "storage/restic/damage.h"
#include "storage/restic/kept.h"
#include "sys/clock.h"
#include "sys/wait.h"

enum { LOCK_POLL_MS = 1000, NAME_WAIT_MS = 5000, NAME_POLL_MS = 100 };

typedef struct {
    Helper *helper;
    pid_t worker;
    ResticStore *store;
    ResticRepository *repository;
    ResticLock *lock;
    ResticInventory *inventory; /* (nullable): only if files have changed since the parent */
} Step;

static void
step_clear(Step *step)
{
    restic_inventory_free(step->inventory);
    restic_lock_release(step->lock);
    restic_repository_free(step->repository);
    restic_store_free(step->store);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Step, step_clear)

bool
restic_steps_apply(const Helper *helper)
{
    return json_object_has_member(helper->request, "series");
}

static const char *
text_of(const Step *step, const char *name)
{
    return q_json_string(step->helper->request, name, "");
}

static void
set_id(const Step *step, const char *name, const ResticId *id)
{
    json_object_set_string_member(step->helper->result, name, restic_id_text(id).text);
}

static bool
blame_storage(const Step *step, GError **error)
{
    return q_prefix_error(error, "storage '%s': ", text_of(step, "storage"));
}

/* Also opens the repository, once the first step has chosen it. */
static bool
step_begin(Step *step, Helper *helper, GError **error)
{
    *step = (Step){ .helper = helper, .worker = (pid_t)q_json_int(helper->request, "worker", 0) };
    g_autoptr(StorageConfig) config = storage_config_parse(text_of(step, "storage-cfg"));
    const QSection *section = storage_config_find(config, text_of(step, "storage"), error);

    if (section == NULL || (step->store = restic_store_open(section, NULL, error)) == NULL) {
        return false;
    }
    step->store->backend->ticks = &helper->ticks;
    if (*text_of(step, "repository") == '\0') {
        return true;
    }
    step->repository = restic_repository_open(step->store, text_of(step, "repository"), error);
    return step->repository != NULL;
}

static void
sweep(const Step *step)
{
    ResticBackend *backend = step->store->backend;

    if (backend->sweep != NULL) {
        backend->sweep(backend, step->repository->name);
    }
}

/* Returns: (transfer full) (element-type StorageVolume). @own: only those of this VM's series, not
 * those of other VMs with its ID */
static GPtrArray *
list_backups(const Step *step, bool own, GError **error)
{
    g_autoptr(ResticCatalog) catalog = restic_catalog_open(step->store, error);
    g_autoptr(GPtrArray) volumes =
        g_ptr_array_new_with_free_func((GDestroyNotify)storage_volume_free);

    if (catalog == NULL || !restic_backups_list(catalog, step->helper->vmid, volumes, error)) {
        return NULL;
    }
    for (guint i = volumes->len; own && i > 0; i--) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i - 1]);

        if (strcmp(backup->name.series, text_of(step, "series")) != 0) {
            g_ptr_array_remove_index(volumes, i - 1);
        }
    }
    return g_steal_pointer(&volumes);
}

/* ------------------------------------------------------------------ prepare */

static bool
open_target(Step *step, GError **error)
{
    g_autoptr(ResticCatalog) catalog = restic_catalog_check_present(step->store, error)
                                           ? restic_catalog_open(step->store, error)
                                           : NULL;
    ResticName first;

    if (catalog == NULL) {
        return false;
    }
    if (!restic_name_parse(text_of(step, "series"), &first)) {
        return q_set_error(error, Q_ERROR_INTERNAL, "'%s' cannot name a repository",
                           text_of(step, "series"));
    }
    const ResticEntry *last = restic_catalog_newest(catalog, first.series);
    step->repository = restic_catalog_target(catalog, &first, error);
    if (step->repository != NULL && last != NULL
        && strcmp(last->text, step->repository->name) != 0) {
        helper_log(last->verification.failed ? "info" : "warn",
                   "repository '%s' %s: beginning '%s' with a full backup", last->text,
                   last->verification.failed ? "has failed verification" : "is missing or damaged",
                   step->repository->name);
    }
    return step->repository != NULL;
}

static bool
wait_for_lock(Step *step, GError **error)
{
    int64_t wait_min = q_json_int(step->helper->request, "lockwait", 0);
    QWait wait = q_wait_begin(MIN(wait_min, INT32_MAX) * 60 * 1000, LOCK_POLL_MS);

    for (bool is_first = true;; is_first = false) {
        g_autoptr(GError) cause = NULL;

        step->lock = restic_lock_take(step->repository, step->worker, &cause);
        if (step->lock != NULL) {
            return true;
        }
        if (cause->code != Q_ERROR_BUSY || wait_min == 0 || !q_wait_pause(&wait, NULL)) {
            return q_propagate_error(error, &cause);
        }
        if (is_first) {
            helper_log("info", "%s; waiting up to %" PRId64 " minutes (option lockwait)",
                       cause->message, wait_min);
        }
    }
}

static bool
check_counts(const Step *step, const GPtrArray *volumes, GError **error)
{
    int64_t plain = 0, protected = 0;

    for (guint i = 0; i < volumes->len; i++) {
        const ResticBackup *backup = restic_backup_of(volumes->pdata[i]);

        if (strcmp(backup->name.series, text_of(step, "series")) == 0) {
            protected += backup->volume.is_protected;
            plain += !backup->volume.is_protected
                     && restic_retention_owns(step->helper->request, backup);
        }
    }
    int64_t count_max = q_json_int(step->helper->request, "count-max", -1);
    int64_t protected_max = q_json_int(step->helper->request, "protected-max", -1);
    if (count_max >= 0 && plain >= count_max && !step->store->append_only) {
        return q_set_error(error, Q_ERROR_FULL,
                           "There is a max backup limit of %" PRId64 " enforced by the target "
                           "storage or the vzdump parameters: delete a backup, or use remove=1",
                           count_max);
    }
    return protected_max < 0 || protected < protected_max
           || q_set_error(error, Q_ERROR_FULL,
                          "The number of protected backups per guest is limited to %" PRId64,
                          protected_max);
}

static bool
has_time(const GPtrArray *volumes, int64_t time_s)
{
    for (guint i = 0; i < volumes->len; i++) {
        if (((const StorageVolume *)volumes->pdata[i])->ctime_s == time_s) {
            return true;
        }
    }
    return false;
}

/* A name has one second's resolution, and the previous backup may have been faster than that. */
static bool
choose_name(const Step *step, const GPtrArray *volumes, GError **error)
{
    QWait wait = q_wait_begin(NAME_WAIT_MS, NAME_POLL_MS);
    int64_t time_s;

    while (has_time(volumes, time_s = q_clock_wall_s())) {
        if (!q_wait_pause(&wait, NULL)) {
            return q_set_error(error, Q_ERROR_EXISTS, "the VM has backups with the current time");
        }
    }
    g_autofree char *name = restic_volume_name(step->helper->vmid, time_s);
    g_autofree char *volid = g_strconcat(step->store->id, ":", name, NULL);
    json_object_set_string_member(step->helper->result, "path", volid);
    json_object_set_int_member(step->helper->result, "time", time_s);
    json_object_set_string_member(step->helper->result, "repository", step->repository->name);
    return true;
}

/* B2: any doubt about the parent means more work, never a failure. */
static ResticParent *
load_parent(const Step *step, const ResticId *tree, int64_t time_s)
{
    g_autoptr(GError) error = NULL;
    ResticParent *parent =
        restic_parent_load(step->repository, step->inventory, RESTIC_TREE_CACHE, tree, &error);

    if (parent == NULL) {
        helper_log("warn", "cannot read the previous backup, so all data is read: %s",
                   error->message);
    }
    if (parent == NULL && error->code == Q_ERROR_INVALID) {
        restic_damage_record(step->store, step->repository->name, time_s);
    }
    return parent;
}

static JsonObject *
disk_sizes(const ResticParent *parent)
{
    JsonObject *sizes = json_object_new();

    for (guint i = 0; i < parent->root->len; i++) {
        const char *key = ((const ResticNode *)parent->root->pdata[i])->name;
        const ResticNode *image = restic_parent_disk(parent, key);

        if (image != NULL) {
            json_object_set_int_member(sizes, key, (int64_t)image->size_bytes);
        }
    }
    return sizes;
}

/* A backup that is dated in the future would otherwise stay the parent until that date. The dirty
 * bitmaps name no backup of another cluster, which shares the repository if it has the same name.
 * Returns: (nullable) */
static const ResticSnapshot *
find_last(const Step *step, const GPtrArray *snapshots)
{
    guint count = snapshots != NULL ? snapshots->len : 0;

    for (guint i = count; i > 0; i--) {
        const ResticSnapshot *snapshot = snapshots->pdata[i - 1];
        g_autofree char *cluster = restic_snapshot_tag(snapshot, RESTIC_TAG_CLUSTER);

        if (snapshot->time_s <= q_clock_wall_s()
            && (cluster == nullptr || strcmp(cluster, text_of(step, "cluster")) == 0)) {
            return snapshot;
        }
    }
    return count > 0 ? snapshots->pdata[count - 1] : NULL;
}

static void
log_inventory(const Step *step, ResticPeriod incomplete)
{
    const ResticInventory *inventory = step->inventory;

    if (inventory->loss != nullptr) {
        helper_log("warn", "repository '%s' had %s: check the storage", step->repository->name,
                   inventory->loss);
    }
    if (inventory->adopted_packs > 0) {
        helper_log("info", "reusing %u stored pack(s) that the index lacked",
                   inventory->adopted_packs);
    }
    if (incomplete.last_s != 0) {
        helper_log("warn", "earlier backups lack data; this one uploads what it needs again");
    }
}

/* Finds out what the repository holds. Result: "files" if that is all of @parent, which is nullable
 * @error: Q_ERROR_INVALID if the repository has damage that cannot be repaired */
static bool
survey(Step *step, const GPtrArray *snapshots, const ResticSnapshot *parent, GError **error)
{
    ResticId digest;
    ResticPeriod incomplete =
        restic_damage_recorded(step->store, step->repository->name).incomplete;
    bool are_unchanged = false;

    if (!restic_files_are_unchanged(step->repository, parent, &digest, &are_unchanged, error)) {
        return false;
    }
    if (are_unchanged && parent->time_s > incomplete.last_s) {
        set_id(step, "files", &digest);
        return true;
    }
    step->inventory = restic_inventory_take(step->repository, step->lock, error);
    if (step->inventory == nullptr || !restic_inventory_check_sound(step->inventory, error)
        || !restic_examine_backups(step->inventory, snapshots, RESTIC_EXAMINE_NEWEST, &incomplete,
                                   error)) {
        return false;
    }
    log_inventory(step, incomplete);
    json_object_set_boolean_member(step->helper->result, "heals", incomplete.last_s != 0);
    return true;
}

static bool
choose_parent(Step *step, GError **error)
{
    g_autoptr(GPtrArray) snapshots = restic_backups_snapshots(step->repository, error);
    const ResticSnapshot *last = find_last(step, snapshots);

    if (snapshots == NULL || !survey(step, snapshots, last, error)) {
        return false;
    }
    g_autoptr(ResticParent) parent =
        last != NULL ? load_parent(step, &last->tree, last->time_s) : NULL;
    if (parent != NULL) {
        JsonObject *result = step->helper->result;

        json_object_set_int_member(result, "parent-time", last->time_s);
        json_object_set_int_member(result, "compared", restic_compared_s(last));
        json_object_set_object_member(result, "parent-sizes", disk_sizes(parent));
        set_id(step, "parent", &last->tree);
    }
    return true;
}

static bool
enter_repository(Step *step, GError **error)
{
    if (!open_target(step, error)) {
        return false;
    }
    sweep(step);
    return wait_for_lock(step, error) && choose_parent(step, error);
}

/* With that damage recorded, the catalog names a new repository (B7). */
static bool
enter_sound_repository(Step *step, GError **error)
{
    g_autoptr(GError) cause = nullptr;

    if (enter_repository(step, &cause)) {
        return true;
    }
    if (step->inventory == nullptr || cause->code != Q_ERROR_INVALID) {
        return q_propagate_error(error, &cause);
    }
    helper_log("warn", "cannot repair the damage: %s", cause->message);
    restic_damage_record(step->store, step->repository->name, 0);
    g_clear_pointer(&step->inventory, restic_inventory_free);
    g_clear_pointer(&step->lock, restic_lock_release);
    g_clear_pointer(&step->repository, restic_repository_free);
    return enter_repository(step, error);
}

static bool
prepare(Step *step, GError **error)
{
    ResticId lock;

    if (!restic_command_check_installed(error) || !enter_sound_repository(step, error)) {
        return false;
    }
    g_autoptr(GPtrArray) volumes = list_backups(step, false, error);
    return volumes != NULL && check_counts(step, volumes, error)
           && choose_name(step, volumes, error)
           && restic_lock_hand_over(g_steal_pointer(&step->lock), &lock, error);
}

bool
restic_step_prepare(Helper *helper, GError **error)
{
    g_auto(Step) step = { 0 };

    if (!step_begin(&step, helper, error)) {
        return blame_storage(&step, error);
    }
    return restic_store_check_writable(step.store, error)
           && (prepare(&step, error) || blame_storage(&step, error));
}

/* ------------------------------------------------------------------ write */

struct ResticUpload {
    Step step;
    ResticParent *parent; /* (nullable) */
    ResticWriter *writer;
    ResticId files; /* the digest of the repository's files before this backup */
};

/* By its tree, because a change of notes gives a snapshot another ID.
 * @snapshot: (out): its ID. Errors: Q_ERROR_CONFLICT if there is none */
static bool
find_snapshot(const Step *step, const ResticId *tree, ResticId *snapshot, GError **error)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(step->repository, error);

    for (guint i = snapshots != NULL ? snapshots->len : 0; i > 0; i--) {
        const ResticSnapshot *found = snapshots->pdata[i - 1];

        if (restic_id_equal(&found->tree, tree)) {
            *snapshot = found->id;
            return true;
        }
    }
    return snapshots != NULL
           && q_set_error(error, Q_ERROR_CONFLICT,
                          "the previous backup was deleted while this one was being written");
}

/* Hooks may have taken any time since the first step, so this one relies only on its own lock. */
ResticUpload *
restic_upload_begin(Helper *helper, GError **error)
{
    g_autoptr(ResticUpload) upload = g_new0(ResticUpload, 1);
    Step *step = &upload->step;
    ResticId tree, snapshot;

    if (!step_begin(step, helper, error)
        || (step->lock = restic_lock_take(step->repository, step->worker, error)) == NULL) {
        blame_storage(step, error);
        return NULL;
    }
    bool has_parent = restic_id_parse(text_of(step, "parent"), &tree)
                      && find_snapshot(step, &tree, &snapshot, NULL);
    if (!has_parent || !restic_id_parse(text_of(step, "files"), &upload->files)) {
        step->inventory = restic_inventory_take(step->repository, step->lock, error);
        if (step->inventory == nullptr || !restic_inventory_check_sound(step->inventory, error)) {
            blame_storage(step, error);
            return NULL;
        }
        upload->files = step->inventory->digest;
    }
    if (has_parent) {
        upload->parent = load_parent(step, &tree, q_json_int(helper->request, "parent-time", 1));
    }
    upload->writer =
        restic_writer_new(step->repository, step->lock, step->inventory, upload->parent,
                          RESTIC_TREE_CACHE, (int)q_json_int(helper->request, "threads", 0));
    return g_steal_pointer(&upload);
}

ResticWriter *
restic_upload_writer(const ResticUpload *upload)
{
    return upload->writer;
}

const ResticParent *
restic_upload_parent(const ResticUpload *upload)
{
    return upload->parent;
}

bool
restic_upload_finish(ResticUpload *upload, GError **error)
{
    Step *step = &upload->step;
    const char *firewall = q_json_string(step->helper->request, "firewall", NULL);
    g_autoptr(GuestConfig) config = guest_config_parse(text_of(step, "config"));
    ResticWritten written;
    ResticId lock;

    if (!restic_writer_add_file(upload->writer, BACKUP_CONFIG_NAME, text_of(step, "config"), error)
        || (firewall != NULL
            && !restic_writer_add_file(upload->writer, BACKUP_FIREWALL_NAME, firewall, error))
        || !restic_writer_finish(upload->writer, guest_get(guest_config_main(config), "startup"),
                                 &written, error)
        || !restic_lock_hand_over(g_steal_pointer(&step->lock), &lock, error)) {
        return blame_storage(step, error);
    }
    restic_files_merge(&written.digest, &upload->files);
    set_id(step, "expected-files", &written.digest);
    set_id(step, "tree", &written.tree);
    set_id(step, "lock", &lock);
    if (upload->parent != NULL) {
        set_id(step, "based-on", &upload->parent->id);
    }
    json_object_set_int_member(step->helper->result, "size", (int64_t)written.stored_bytes);
    json_object_set_int_member(step->helper->result, "total", (int64_t)written.size_bytes);
    json_object_set_int_member(step->helper->result, "data", (int64_t)written.data_bytes);
    return true;
}

void
restic_upload_free(ResticUpload *upload)
{
    g_clear_pointer(&upload->writer, restic_writer_free);
    restic_parent_free(upload->parent);
    step_clear(&upload->step);
    g_free(upload);
}

/* ------------------------------------------------------------------ commit */

/* Returns: false if this backup has found no change that a dirty bitmap lacked */
static bool
find_missed_period(const Step *step, ResticPeriod *period)
{
    JsonObject *request = step->helper->request;

    *period = (ResticPeriod){ q_json_int(request, "compared", 0) + 1,
                              q_json_int(request, "parent-time", 0) };
    return json_object_has_member(request, "missed");
}

static bool
tag_comparison(const Step *step, ResticSnapshot *snapshot, GError **error)
{
    JsonObject *request = step->helper->request;
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(step->repository, error);
    ResticPeriod missed;

    if (snapshots == NULL) {
        return false;
    }
    g_autoptr(GArray) periods = restic_suspect_periods(snapshots);
    if (find_missed_period(step, &missed)) {
        g_array_append_val(periods, missed);
    }
    restic_suspect_tag(snapshot, periods, snapshots);
    if (q_json_bool(request, "incremental", false)) {
        restic_snapshot_set_number(snapshot, RESTIC_TAG_COMPARED,
                                   (uint64_t)q_json_int(request, "compared", 0));
    }
    return true;
}

/* With a tag of their own, backups stay suspect when all later ones are deleted. */
static bool
tag_suspects(const Step *step, const ResticPeriod *missed, GError **error)
{
    g_autoptr(GPtrArray) snapshots = restic_repository_snapshots(step->repository, error);
    g_autoptr(GArray) periods = snapshots != NULL ? restic_suspect_periods(snapshots) : NULL;
    bool ok = snapshots != NULL;

    for (guint i = 0; ok && i < snapshots->len; i++) {
        ResticSnapshot *snapshot = snapshots->pdata[i];

        if (snapshot->time_s < missed->first_s || snapshot->time_s > missed->last_s) {
            continue;
        }
        restic_suspect_tag(snapshot, periods, snapshots);
        if (!json_object_has_member(snapshot->json, "original")) { /* for `restic copy` */
            json_object_set_string_member(snapshot->json, "original",
                                          restic_id_text(&snapshot->id).text);
        }
        ok = restic_repository_save_snapshot(step->repository, snapshot, error)
             && restic_repository_remove(step->repository, "snapshots", &snapshot->id, error);
    }
    return ok;
}

/* For a repository whose listing is not as expected, or whose earlier backups lacked data. */
static bool
examine_written(const Step *step, const ResticSnapshot *snapshot, ResticId *digest, GError **error)
{
    ResticPeriod incomplete;
    g_autoptr(ResticInventory) inventory =
        restic_examine_repository(step->repository, step->worker, &incomplete, error);

    if (inventory == nullptr || !restic_inventory_check_sound(inventory, error)
        || !restic_check_complete(inventory, snapshot, error)) {
        return false;
    }
    *digest = inventory->digest;
    return true;
}

/* The server must list every index and pack that the backup needs, with its size. */
static bool
prove_stored(const Step *step, ResticSnapshot *snapshot, GError **error)
{
    ResticId expected = {}, digest;
    bool is_as_expected = false;

    restic_id_parse(text_of(step, "expected-files"), &expected);
    if (restic_damage_recorded(step->store, step->repository->name).failed) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "repository '%s' was found damaged during this backup: back the VM up again",
            step->repository->name);
    }
    restic_files_tag(snapshot, &expected);
    if (!restic_files_are_unchanged(step->repository, snapshot, &digest, &is_as_expected, error)) {
        return false;
    }
    if ((!is_as_expected || q_json_bool(step->helper->request, "heals", false))
        && !examine_written(step, snapshot, &digest, error)) {
        return q_prefix_error(error, "cannot confirm that the backup is stored: ");
    }
    restic_files_tag(snapshot, &digest);
    return true;
}

/* A prune that has begun before the snapshot was durable may delete its data. */
static bool
save_under_lock(const Step *step, const ResticSnapshot *snapshot, const ResticId *lock,
                GError **error)
{
    g_autofree char *json = q_json_object_text(snapshot->json, Q_JSON_COMPACT);
    ResticId id;

    if (!restic_lock_check(step->repository, lock, error)
        || !restic_repository_save(step->repository, "snapshots", json, &id, error)) {
        return false;
    }
    if (!restic_lock_check(step->repository, lock, error)) {
        restic_repository_remove(step->repository, "snapshots", &id, nullptr);
        return false;
    }
    return true;
}

static bool
save_snapshot(const Step *step, GError **error)
{
    JsonObject *request = step->helper->request;
    ResticId tree, lock, based_on, parent;

    if (!restic_id_parse(text_of(step, "tree"), &tree)
        || !restic_id_parse(text_of(step, "lock"), &lock)) {
        return q_set_error(error, Q_ERROR_INTERNAL, "nothing was written");
    }
    g_autoptr(ResticSnapshot) snapshot =
        restic_snapshot_new(&tree, q_json_int(request, "time", 0), text_of(step, "series"));
    if (restic_id_parse(text_of(step, "based-on"), &based_on)) {
        if (!find_snapshot(step, &based_on, &parent, error)) {
            return false;
        }
        json_object_set_string_member(snapshot->json, "parent", restic_id_text(&parent).text);
    }
    restic_snapshot_set_number(snapshot, RESTIC_TAG_SIZE,
                               (uint64_t)q_json_int(request, "total", 0));
    restic_snapshot_set_number(snapshot, RESTIC_TAG_DATA, (uint64_t)q_json_int(request, "data", 0));
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_NOTES,
                            *text_of(step, "notes") != '\0' ? text_of(step, "notes") : NULL);
    restic_snapshot_set_tag(snapshot, RESTIC_TAG_PROTECTED,
                            q_json_bool(request, "protected", false) ? "" : NULL);
    restic_site_describe(snapshot, request);
    return tag_comparison(step, snapshot, error) && prove_stored(step, snapshot, error)
           && save_under_lock(step, snapshot, &lock, error);
}

static const ResticBackup *
backup_of(const GPtrArray *volumes, const StorageBackup *marked)
{
    guint i = 0;

    while (((const StorageVolume *)volumes->pdata[i])->volid != marked->volid) {
        i++;
    }
    return restic_backup_of(volumes->pdata[i]);
}

static bool
apply_retention(const Step *step, const char *retention, GError **error)
{
    StoragePrune keep = { 0 };
    int removed = 0;

    if (step->store->append_only) {
        helper_log("info",
                   "not pruning: the storage is append-only, and its server has to do that");
        return true;
    }
    helper_log("info", "prune older backups with retention: %s", retention);
    g_autoptr(GPtrArray) volumes =
        storage_prune_parse(retention, &keep, error) ? list_backups(step, true, error) : NULL;
    if (volumes == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) marks = restic_retention_mark(step->helper->request, &keep, volumes);
    if (!restic_kept_check(step->store, volumes, marks, error)) {
        return false;
    }
    for (guint i = 0; i < marks->len; i++) {
        const StorageBackup *marked = marks->pdata[i];

        if (strcmp(marked->mark, "remove") != 0
            || strcmp(marked->volid, text_of(step, "path")) == 0) {
            continue;
        }
        if (!restic_backup_forget(step->store, backup_of(volumes, marked), error)) {
            return false;
        }
        helper_log("info", "removing backup '%s'", marked->volid);
        removed++;
    }
    helper_log("info", "pruned %d backup(s)", removed);
    return true;
}

bool
restic_step_commit(Helper *helper, GError **error)
{
    g_auto(Step) step = { 0 };
    g_autoptr(GError) cause = NULL;
    ResticPeriod missed;

    if (!step_begin(&step, helper, error) || !save_snapshot(&step, error)) {
        return blame_storage(&step, error);
    }
    if (find_missed_period(&step, &missed) && !step.store->append_only
        && !tag_suspects(&step, &missed, &cause)) {
        helper_log("info", "only this backup records which ones are suspect: %s", cause->message);
        g_clear_error(&cause);
    }
    restic_lock_remove_own(step.repository, step.worker);
    if (*text_of(&step, "prune") != '\0'
        && !apply_retention(&step, text_of(&step, "prune"), &cause)) {
        helper_log("warn", "cannot prune older backups: %s", cause->message);
        json_object_set_boolean_member(helper->result, "unpruned", true);
    }
    return true;
}

bool
restic_step_finish(Helper *helper, GError **error)
{
    g_auto(Step) step = { 0 };

    if (!step_begin(&step, helper, error)) {
        return false;
    }
    if (step.repository != NULL) {
        restic_lock_remove_own(step.repository, step.worker);
        sweep(&step);
    }
    return true;
}
