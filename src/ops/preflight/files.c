/* Compares /etc/pve with what it would be after a change. For HA, the change is applied to a copy
 * of the CRM's snapshot. */
#include "ops/preflight/files.h"
#include <string.h>
#include "access/users.h"
#include "backup/jobs.h"
#include "base/sorted.h"
#include "guest/config/file.h"
#include "guest/core/references.h"
#include "guest/device/resources.h"
#include "ha/core/model/resource.h"
#include "ha/core/model/snapshot.h"
#include "ha/world/fitness.h"
#include "ops/ha/files.h"
#include "preflight/jobs.h"
#include "replication/core/job.h"
#include "storage/core/volume_id.h"

#define STORAGE_FILE "storage.cfg"

/* The configuration before or after the change. */
typedef struct {
    StorageSet *storages;
    GPtrArray *replication_jobs;
    char *backup_jobs;
    GPtrArray *nodes; /* GuestNode; read when first needed */
} Side;

typedef struct {
    CfsClient *cfs;
    JsonObject *files;
    JsonArray *consequences;
    Side before, after;
    HaWorld *world; /* (nullable): after the change */
} Change;

static void
side_clear(Side *side)
{
    g_clear_pointer(&side->nodes, g_ptr_array_unref);
    g_clear_pointer(&side->replication_jobs, g_ptr_array_unref);
    storage_set_free(side->storages);
    g_free(side->backup_jobs);
}

static void
change_clear(Change *change)
{
    side_clear(&change->before);
    side_clear(&change->after);
    g_clear_pointer(&change->world, ha_world_free);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Change, change_clear)

/* @files: (nullable) */
static char *
read_text(CfsClient *cfs, JsonObject *files, const char *path, GError **error)
{
    const char *text = files != NULL ? q_json_string(files, path, NULL) : NULL;

    return text != NULL ? g_strdup(text) : cfs_read_or_empty(cfs, path, NULL, error);
}

static bool
side_read(Side *side, CfsClient *cfs, JsonObject *files, GError **error)
{
    g_autofree char *storages = read_text(cfs, files, STORAGE_FILE, error);
    g_autofree char *jobs = storages != NULL ? read_text(cfs, files, REPLICATION_CFG, error) : NULL;

    side->backup_jobs = jobs != NULL ? read_text(cfs, files, BACKUP_JOBS_FILE, error) : NULL;
    if (side->backup_jobs == NULL)
        return false;
    g_autoptr(QSectionConfig) sections = q_section_config_parse(jobs);
    side->replication_jobs = replication_jobs(sections, NULL);
    side->storages = storage_set_parse(*storages != '\0' ? storages : NULL, cfs_client_node(cfs));
    return true;
}

/* ------------------------------------------------------------------ one VM */

static const GPtrArray *
nodes_of(const Change *change, Side *side)
{
    if (side->nodes == NULL)
        side->nodes = guest_nodes_read(change->cfs, side->storages, NULL);
    return side->nodes;
}

/* (transfer full) (nullable) */
static char *
why_no_start(const GuestNeeds *needs, const GPtrArray *nodes, const char *home)
{
    for (guint i = 0; i < nodes->len; i++) {
        if (strcmp(((const GuestNode *)nodes->pdata[i])->name, home) == 0) {
            g_autoptr(GPtrArray) obstacles = guest_needs_check_start(needs, nodes->pdata[i], true);

            return guest_obstacles_text(obstacles, true);
        }
    }
    return NULL;
}

static bool
is_storage_changed(const Change *change, const char *id)
{
    const QSection *old = storage_set_section(change->before.storages, id, NULL);
    const QSection *new = storage_set_section(change->after.storages, id, NULL);
    static const char *const keys[] = { "disable", "nodes", "shared", "content" };

    for (size_t i = 0; old != NULL && new != NULL &&i < G_N_ELEMENTS(keys); i++) {
        if (g_strcmp0(q_section_get(old, keys[i], NULL), q_section_get(new, keys[i], NULL)) != 0)
            return true;
    }
    return (old == NULL) != (new == NULL);
}

/* @lost: (out) (transfer full) (nullable): the first volume in @text that its node cannot reach any
 * more. Returns: whether any of them is on a changed storage */
static bool
check_volumes(const Change *change, const char *text, const char *home, char **lost)
{
    g_autoptr(GPtrArray) references = guest_references(text, NULL);
    bool is_affected = false;

    for (guint i = 0; i < references->len; i++) {
        const char *volume = ((const VolumeReference *)references->pdata[i])->volume;
        g_autoptr(VolumeId) id = volume_id_parse(volume, NULL);

        if (id == NULL || !is_storage_changed(change, volume_id_storage(id)))
            continue;
        is_affected = true;
        if (*lost == NULL
            && storage_available_on(change->before.storages, volume_id_storage(id), home, NULL)
            && !storage_available_on(change->after.storages, volume_id_storage(id), home, NULL))
            *lost = g_strdup(volume);
    }
    return is_affected;
}

/* The CRM knows more about the replicas that remain than their status keys say. */
static void
refit(HaConfig *config, const GuestNeeds *needs, const GPtrArray *nodes)
{
    g_autoptr(GHashTable) known = g_steal_pointer(&config->copies);

    ha_fitness_apply(config, needs, nodes, false);
    if (known == NULL || config->copies == NULL)
        return;
    for (guint i = 0; i < nodes->len; i++) {
        const char *name = ((const GuestNode *)nodes->pdata[i])->name;

        if (!g_hash_table_contains(config->copies, name))
            g_hash_table_remove(known, name);
    }
    g_hash_table_unref(config->copies);
    config->copies = g_steal_pointer(&known);
}

/* @config: (nullable): its HA resource */
static void
compare_needs(Change *change, const PreflightVm *vm, const char *new_text, HaConfig *config)
{
    g_autoptr(GuestFile) file = guest_file_read(change->cfs, vm->node, vm->vmid, NULL);
    g_autofree char *lost = NULL;

    if (file == NULL)
        return;
    const char *text = new_text != NULL ? new_text : file->text;
    if (!check_volumes(change, text, vm->node, &lost) && new_text == NULL)
        return;
    g_autoptr(GuestConfig) changed = guest_config_parse(text);
    g_autoptr(GuestNeeds) old = guest_needs_new(file->config, vm->vmid);
    g_autoptr(GuestNeeds) new = guest_needs_new(changed, vm->vmid);
    g_autofree char *old_why = why_no_start(old, nodes_of(change, &change->before), vm->node);
    g_autofree char *why = why_no_start(new, nodes_of(change, &change->after), vm->node);

    if (why != NULL && old_why == NULL)
        FINDING_ADD(change->consequences, FINDING_WILL_NOT_START, .vmid = vm->vmid, .volume = lost,
                    .reason = why);
    else if (lost != NULL)
        FINDING_ADD(change->consequences, FINDING_WILL_LOSE_VOLUME, .vmid = vm->vmid,
                    .volume = lost);
    if (config != NULL)
        refit(config, new, change->after.nodes);
}

static void
compare_vm(Change *change, const PreflightVm *vm)
{
    g_autofree char *path = guest_file_path(vm->node, vm->vmid);
    g_autofree char *sid = g_strdup_printf("vm:%u", vm->vmid);
    const char *text = q_json_string(change->files, path, NULL);
    HaConfig *config =
        change->world != NULL ? g_hash_table_lookup(change->world->configs, sid) : NULL;

    if (text != NULL && *text == '\0') {
        FINDING_ADD(change->consequences, FINDING_WILL_BE_REMOVED, .vmid = vm->vmid);
        return;
    }
    if (text != NULL || json_object_has_member(change->files, STORAGE_FILE))
        compare_needs(change, vm, text, config != NULL && !config->unmanaged ? config : NULL);
    if (!json_object_has_member(change->files, REPLICATION_CFG))
        return;
    g_autoptr(GPtrArray) targets = preflight_lost_replicas(change->before.replication_jobs,
                                                           change->after.replication_jobs, vm);
    for (guint i = 0; i < targets->len; i++) {
        FINDING_ADD(change->consequences, FINDING_WILL_LOSE_REPLICA, .vmid = vm->vmid,
                    .node = targets->pdata[i]);
        if (config != NULL && config->copies != NULL)
            g_hash_table_remove(config->copies, targets->pdata[i]);
    }
}

/* ------------------------------------------------------------------ HA's own files */

static void
apply_resources(HaWorld *world, const char *text)
{
    g_autoptr(QSectionConfig) resources = q_section_config_parse(text);
    g_autofree HaConfig **configs = q_sorted_values(world->configs);

    for (guint i = 0; configs[i] != NULL; i++) {
        g_autofree char *id = g_strdup_printf("%u", ha_sid_vmid(configs[i]->sid));
        const QSection *section = q_section_config_find(resources, id);

        if (configs[i]->unmanaged)
            continue;
        if (section == NULL) {
            prediction_release_vm(world, configs[i]);
            continue;
        }
        HaConfig *parsed = g_new0(HaConfig, 1);
        g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
        q_schema_parse(ha_resource_options, section, parsed, problems);
        configs[i]->state = parsed->state;
        configs[i]->failback = parsed->failback;
        configs[i]->max_loss_s = parsed->max_loss_s;
        ha_config_free(parsed);
    }
}

static void
apply_ha_files(HaWorld *world, JsonObject *files)
{
    const char *rules = q_json_string(files, HA_RULES_FILE, NULL);
    const char *resources = q_json_string(files, HA_RESOURCES_FILE, NULL);

    if (rules != NULL) {
        g_free(world->rules_text);
        world->rules_text = g_strdup(rules);
    }
    if (resources != NULL)
        apply_resources(world, resources);
}

/* ------------------------------------------------------------------ all files */

bool
preflight_files(CfsClient *cfs, const Prediction *prediction, JsonObject *files, GError **error)
{
    g_auto(Change) change = { cfs, files, prediction->consequences };
    g_autoptr(GPtrArray) guests = backup_guests(cfs, error);
    g_autoptr(GArray) vms = g_array_new(FALSE, FALSE, sizeof(PreflightVm));

    if (guests == NULL || !side_read(&change.before, cfs, NULL, error)
        || !side_read(&change.after, cfs, files, error))
        return false;
    if (prediction->world != NULL) {
        change.world = ha_world_copy(prediction->world);
        apply_ha_files(change.world, files);
    }
    for (guint i = 0; i < guests->len; i++) {
        const BackupGuest *guest = guests->pdata[i];
        PreflightVm vm = { guest->vmid, guest->node, guest->pool };

        g_array_append_val(vms, vm);
        compare_vm(&change, &vm);
    }
    preflight_compare_backups(
        change.consequences,
        &(PreflightBackups){ change.before.backup_jobs,
                             storage_set_config(change.before.storages) },
        &(PreflightBackups){ change.after.backup_jobs, storage_set_config(change.after.storages) },
        vms);
    if (change.world != NULL)
        predict_change(prediction, change.world);
    return true;
}

bool
preflight_discard_files(CfsClient *cfs, JsonArray *consequences, GError **error)
{
    g_autoptr(GPtrArray) guests = backup_guests(cfs, error);
    g_autoptr(StorageSet) storages = guests != NULL ? storage_set_read(cfs, error) : NULL;
    g_autoptr(QSectionConfig) config = storages != NULL ? backup_jobs_read(cfs, error) : NULL;

    if (config == NULL)
        return false;
    g_autoptr(GPtrArray) ids = storage_set_ids(storages);
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    g_autoptr(UserCfg) access = users_read();
    g_autoptr(GPtrArray) users = q_sorted_keys(access->users);

    for (guint i = 0; i < guests->len; i++)
        FINDING_ADD(consequences, FINDING_WILL_BE_REMOVED,
                    .vmid = ((BackupGuest *)guests->pdata[i])->vmid);
    for (guint i = 0; i < ids->len; i++) {
        if (strcmp(ids->pdata[i], "local") != 0)
            FINDING_ADD(consequences, FINDING_WILL_REMOVE_STORAGE, .storage = ids->pdata[i]);
    }
    for (guint i = 0; i < jobs->len; i++)
        FINDING_ADD(consequences, FINDING_WILL_REMOVE_BACKUP_JOB,
                    .job = q_section_id(jobs->pdata[i]));
    for (guint i = 0; i < users->len; i++) {
        if (strcmp(users->pdata[i], ACCESS_ROOT) != 0)
            FINDING_ADD(consequences, FINDING_WILL_REMOVE_USER, .user = users->pdata[i]);
    }
    return true;
}
