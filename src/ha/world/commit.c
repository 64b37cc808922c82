#include "ha/world/commit.h"
#include <string.h>
#include "base/section_config.h"
#include "guest/core/config.h"
#include "ha/core/model/disks.h"
#include "replication/core/sync.h"

#define RESOURCES "ha/resources.cfg"

typedef struct {
    const HaCommit *commit;
    const HaMirror *mirror;
    const char *node;
    CfsTxn *txn;
    QSectionConfig *resources; /* as changed so far; NULL: untouched */
} Build;

char *
ha_guest_path(const char *node, uint32_t vmid)
{
    return g_strdup_printf("nodes/%s/qemu-server/%u.conf", node, vmid);
}

/* The file as the decision knew it. */
static const HaFile *
file_at(const Build *build, const char *path, uint64_t version, GError **error)
{
    const HaFile *file = ha_mirror_file(build->mirror, path);

    if (file == NULL || file->version != version) {
        q_set_error(error, Q_ERROR_CONFLICT, "'%s' has changed since it was read", path);
        return NULL;
    }
    return file;
}

/* ------------------------------------------------------------------ ha/resources.cfg */

static QSection *
section_of(Build *build, const HaChange *change, GError **error)
{
    const char *colon = strchr(change->sid, ':');

    if (build->resources == NULL) {
        const HaFile *file = file_at(build, RESOURCES, change->version, error);
        if (file == NULL) {
            return NULL;
        }
        build->resources = q_section_config_parse(file->text);
        cfs_txn_if_version(build->txn, RESOURCES, file->version);
    }
    QSection *section = colon != NULL ? q_section_config_find(build->resources, colon + 1) : NULL;
    if (section == NULL) {
        q_set_error(error, Q_ERROR_CONFLICT, "service '%s' is no longer configured", change->sid);
    }
    return section;
}

static bool
set_request(Build *build, const HaChange *change, GError **error)
{
    QSection *section = section_of(build, change, error);

    if (section == NULL) {
        return false;
    }
    q_section_set(section, "state", change->text);
    return true;
}

static bool
drop_group(Build *build, const HaChange *change, GError **error)
{
    QSection *section = section_of(build, change, error);

    if (section == NULL) {
        return false;
    }
    q_section_set(section, "group", NULL);
    if (g_strcmp0(change->text, "nofailback") == 0) {
        q_section_set(section, "failback", "0");
    }
    return true;
}

/* ------------------------------------------------------------------ guests */

static const HaChange *
other_change(const Build *build, HaChangeKind kind, const char *sid)
{
    for (guint i = 0; i < build->commit->changes->len; i++) {
        const HaChange *change = build->commit->changes->pdata[i];

        if (change->kind == kind && strcmp(change->sid, sid) == 0) {
            return change;
        }
    }
    return NULL;
}

static bool
write_unlocked(Build *build, const char *path, uint64_t version, GError **error)
{
    const HaFile *file = file_at(build, path, version, error);

    if (file == NULL) {
        return false;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(file->text);
    guest_set(guest_config_main(config), "lock", NULL);
    g_autofree char *text = guest_config_text(config);
    cfs_txn_if_version(build->txn, path, version);
    cfs_txn_write(build->txn, path, text);
    return true;
}

static bool
write_history(Build *build, const HaChange *change, GError **error)
{
    g_autofree char *path = data_history_path(ha_sid_vmid(change->sid));
    bool exists = change->history_version != CFS_ABSENT;
    const HaFile *file = exists ? file_at(build, path, change->history_version, error) : NULL;

    if (exists && file == NULL) {
        return false;
    }
    g_autoptr(DataHistory) history = data_history_parse(exists ? file->text : NULL);
    ha_disks_record(history, change);
    g_autofree char *text = data_history_text(history);
    cfs_txn_if_version(build->txn, path, change->history_version);
    cfs_txn_write(build->txn, path, text);
    return true;
}

/* S44: the conditions make it safe. cfsd removes the run record that they prove dead (S57). */
static bool
recover(Build *build, const HaChange *change, GError **error)
{
    uint32_t vmid = ha_sid_vmid(change->sid);
    g_autofree char *from = ha_guest_path(change->from, vmid);
    g_autofree char *to = ha_guest_path(change->to, vmid);

    if (other_change(build, HA_CHANGE_CLEAR_LOCK, change->sid) == NULL) {
        cfs_txn_if_version(build->txn, from, change->version);
    } else if (!write_unlocked(build, from, change->version, error)) {
        return false;
    }
    if (change->sync_version != 0) { /* Y3: the source has not continued alone meanwhile */
        g_autofree char *record = sync_record_path(vmid);
        cfs_txn_if_version(build->txn, record, change->sync_version);
    }
    if (change->fenced) {
        cfs_txn_if_fenced(build->txn, change->node, change->generation);
        cfs_txn_if_dead(build->txn, vmid);
    } else {
        cfs_txn_if_run(build->txn, vmid, NULL);
    }
    cfs_txn_mig_clear(build->txn, vmid); /* a migration of the dead start cannot be committed now */
    if (strcmp(from, to) != 0) {
        cfs_txn_rename(build->txn, from, to);
    }
    return !change->approves || write_history(build, change, error);
}

/* With a recovery to another node it has to be gone before the file moves. */
static bool
clear_lock(Build *build, const HaChange *change, GError **error)
{
    if (other_change(build, HA_CHANGE_RECOVER, change->sid) != NULL) {
        return true;
    }
    g_autofree char *path = ha_guest_path(change->from, ha_sid_vmid(change->sid));

    return write_unlocked(build, path, change->version, error);
}

/* S56 */
static bool
resume(Build *build, const HaChange *change)
{
    uint32_t vmid = ha_sid_vmid(change->sid);
    g_autofree char *path = ha_guest_path(change->from, vmid);

    cfs_txn_if_version(build->txn, path, change->version);
    cfs_txn_if_resumable(build->txn, vmid, change->start_id, change->lineage);
    cfs_txn_guard(build->txn, vmid, change->generation);
    return true;
}

static const char *
migration_id(const Build *build, uint32_t vmid)
{
    JsonArray *records = ha_mirror_records(build->mirror);

    for (guint i = 0; records != NULL && i < json_array_get_length(records); i++) {
        JsonObject *row = json_array_get_object_element(records, i);

        if (q_json_int(row, "vmid", 0) == vmid) {
            return q_json_string(row, "mig", NULL);
        }
    }
    return NULL;
}

/* S47 */
static bool
abort_migration(Build *build, const HaChange *change, GError **error)
{
    uint32_t vmid = ha_sid_vmid(change->sid);
    g_autofree char *path = ha_guest_path(change->from, vmid);
    const HaFile *file = file_at(build, path, change->version, error);

    if (file == NULL) {
        return false;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(file->text);
    cfs_txn_if_run(build->txn, vmid, change->start_id);
    cfs_txn_if_mig(build->txn, vmid, migration_id(build, vmid));
    cfs_txn_mig_clear(build->txn, vmid);
    return g_strcmp0(guest_get(guest_config_main(config), "lock"), "migrate") != 0
           || write_unlocked(build, path, change->version, error);
}

/* ------------------------------------------------------------------ files */

static bool
write_text(Build *build, const HaChange *change, const char *path)
{
    cfs_txn_if_version(build->txn, path, change->version);
    cfs_txn_write(build->txn, path, change->text);
    return true;
}

static bool
write_lrm_status(Build *build, const HaChange *change)
{
    g_autofree char *path =
        g_strdup_printf("nodes/%s/lrm_status", change->node != NULL ? change->node : build->node);

    cfs_txn_write(build->txn, path, change->text);
    return true;
}

static bool
take_commands(Build *build, const HaChange *change, GError **error)
{
    static const char path[] = "ha/crm_commands";
    const HaFile *file = file_at(build, path, change->version, error);
    int left = change->count;

    if (file == NULL) {
        return false;
    }
    g_auto(GStrv) lines = g_strsplit(file->text, "\n", -1);
    g_autoptr(GString) rest = g_string_new(NULL);
    for (int i = 0; lines[i] != NULL; i++) {
        if (lines[i][0] != '\0' && left > 0) {
            left--;
        } else if (lines[i][0] != '\0') {
            g_string_append_printf(rest, "%s\n", lines[i]);
        }
    }
    cfs_txn_if_version(build->txn, path, change->version);
    cfs_txn_write(build->txn, path, rest->str);
    return true;
}

/* S36: begun only while the node's lease is what it was; the rest is checked where it is decided.
 */
static bool
record_off(Build *build, const HaChange *change)
{
    static const char *const states[] = {
        [HA_OFF_RUNNING] = "running", [HA_OFF_DONE] = "done", [HA_OFF_FAILED] = "failed"
    };

    if (change->count == HA_OFF_RUNNING) {
        cfs_txn_if_lease(build->txn, change->from, change->fenced_at);
    }
    cfs_txn_off(build->txn, change->node, change->text, change->generation,
                (int64_t)change->version, states[change->count]);
    return true;
}

static bool
add_change(Build *build, const HaChange *change, GError **error)
{
    uint32_t vmid = change->sid != NULL ? ha_sid_vmid(change->sid) : 0;

    switch (change->kind) {
    case HA_CHANGE_STATUS:
        return write_text(build, change, "ha/manager_status");
    case HA_CHANGE_LRM_STATUS:
        return write_lrm_status(build, change);
    case HA_CHANGE_RECOVER:
        return recover(build, change, error);
    case HA_CHANGE_SET_REQUEST:
        return set_request(build, change, error);
    case HA_CHANGE_CLEAR_LOCK:
        return clear_lock(build, change, error);
    case HA_CHANGE_COMMANDS:
        return take_commands(build, change, error);
    case HA_CHANGE_RULES:
        return write_text(build, change, "ha/rules.cfg");
    case HA_CHANGE_DROP_GROUP:
        return drop_group(build, change, error);
    case HA_CHANGE_GROUPS:
        if (change->text != NULL) {
            return write_text(build, change, "ha/groups.cfg");
        }
        cfs_txn_if_version(build->txn, "ha/groups.cfg", change->version);
        cfs_txn_remove(build->txn, "ha/groups.cfg");
        return true;
    case HA_CHANGE_GIVE:
        cfs_txn_if_fenced(build->txn, change->node, change->generation);
        cfs_txn_lease_give(build->txn, change->node);
        return true;
    case HA_CHANGE_OFF:
        return record_off(build, change);
    case HA_CHANGE_FENCE_STATUS:
        return write_text(build, change, "ha/fence_status");
    case HA_CHANGE_RESUME:
        return resume(build, change);
    case HA_CHANGE_ABORT:
        return abort_migration(build, change, error);
    case HA_CHANGE_SHUTDOWN:
        return write_history(build, change, error);
    case HA_CHANGE_GUARD:
        cfs_txn_if_run(build->txn, vmid, change->start_id);
        cfs_txn_guard(build->txn, vmid, change->generation);
        return true;
    case HA_CHANGE_RUN_CLEAR:
        cfs_txn_if_run(build->txn, vmid, change->start_id);
        cfs_txn_run_clear(build->txn, vmid);
        return true;
    }
    return q_set_error(error, Q_ERROR_INTERNAL, "a change of kind %d", change->kind);
}

CfsTxn *
ha_commit_txn(const HaCommit *commit, const HaMirror *mirror, const char *node, GError **error)
{
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    Build build = { commit, mirror, node, txn, NULL };
    bool ok = true;

    if (commit->lease != NULL) {
        cfs_txn_if_lease(txn, commit->lease, commit->generation);
    }
    for (guint i = 0; ok && i < commit->changes->len; i++) {
        ok = add_change(&build, commit->changes->pdata[i], error);
    }
    if (ok && build.resources != NULL) {
        g_autofree char *text = q_section_config_text(build.resources);
        cfs_txn_write(txn, RESOURCES, text);
    }
    g_clear_pointer(&build.resources, q_section_config_free);
    return ok ? g_steal_pointer(&txn) : NULL;
}
