#include "ops/vm/retained.h"
#include <string.h>
#include "backup/core/selection.h"
#include "base/property_string.h"
#include "base/round_trip.h"
#include "cfs/client/queries.h"

#define RETAINED_DIR "retained-settings"

/* Every other key is Quorate's, so a new one needs no entry.
 * Source: Proxmox VE documentation, ha-manager and pvesr. */
#define PROXMOX_RESOURCE_KEYS "comment failback group max_relocate max_restart state"
#define PROXMOX_JOB_KEYS "comment disable rate remove_job schedule source target"

static bool
is_job(const QSection *section)
{
    return strcmp(q_section_type(section), "local") == 0;
}

GPtrArray *
retained_keys(const QSection *section)
{
    const char *known = is_job(section) ? PROXMOX_JOB_KEYS : PROXMOX_RESOURCE_KEYS;
    bool is_backup = strcmp(q_section_type(section), BACKUP_JOB_TYPE) == 0;
    GPtrArray *keys = q_section_keys(section);

    for (guint i = keys->len; i-- > 0;) {
        if (is_backup ? strcmp(keys->pdata[i], BACKUP_CONFIG_DIR) != 0
                      : q_is_word_of(known, keys->pdata[i])) {
            g_ptr_array_remove_index(keys, i);
        }
    }
    return keys;
}

/* An object without such settings is recorded too: its successor must not take another job's. */
void
retained_add(QSectionConfig *retained, const QSection *deleted)
{
    g_autoptr(GPtrArray) keys = retained_keys(deleted);

    q_section_config_remove(retained, q_section_id(deleted));
    QSection *section =
        q_section_config_add(retained, q_section_type(deleted), q_section_id(deleted), NULL);
    if (is_job(deleted)) {
        q_section_set(section, "target", q_section_get(deleted, "target", NULL));
    }
    for (guint i = 0; i < keys->len; i++) {
        q_section_set(section, keys->pdata[i], q_section_get(deleted, keys->pdata[i], NULL));
    }
}

const QSection *
retained_find(const QSectionConfig *retained, const QSectionConfig *present,
              const QSection *created)
{
    const GPtrArray *sections = q_section_config_sections(retained);
    const char *target = q_section_get(created, "target", "");
    const QSection *same_id = q_section_config_find(retained, q_section_id(created));
    const QSection *same_target = NULL, *latest = NULL;

    if (same_id != NULL || !is_job(created)) {
        return same_id;
    }
    for (guint i = 0; i < sections->len; i++) {
        const QSection *old = sections->pdata[i];
        const QSection *job = q_section_config_find(present, q_section_id(old));
        g_autoptr(GPtrArray) keys = retained_keys(old);

        /* The removal of a job can be cancelled. */
        if (!is_job(old) || (job != NULL && q_section_get(job, "remove_job", NULL) == NULL)) {
            continue;
        }
        same_target = strcmp(q_section_get(old, "target", ""), target) == 0 ? old : same_target;
        latest = keys->len > 0 ? old : latest;
    }
    return same_target != NULL ? same_target : latest;
}

static char *
path_of(uint32_t vmid)
{
    return vmid == RETAINED_BACKUP_JOBS ? g_strdup(RETAINED_DIR "/backup-jobs")
                                        : g_strdup_printf(RETAINED_DIR "/%u", vmid);
}

QSectionConfig *
retained_read(CfsClient *cfs, uint32_t vmid, GError **error)
{
    g_autofree char *path = path_of(vmid);
    g_autofree char *text = cfs_read_or_empty(cfs, path, NULL, error);

    return text != NULL ? q_section_config_parse(text) : NULL;
}

static char *
with_section(const char *text, gpointer deleted, GError **error)
{
    g_autoptr(QSectionConfig) retained = q_section_config_parse(text);

    retained_add(retained, deleted);
    return q_section_config_checked_text(retained, error);
}

bool
retained_store(CfsClient *cfs, uint32_t vmid, const QSection *deleted, GError **error)
{
    g_autofree char *path = path_of(vmid);

    cfs_try_mkdir(cfs, RETAINED_DIR);
    return cfs_modify(cfs, path, with_section, (gpointer)deleted, error);
}

static char *
without_section(const char *text, gpointer id, GError **error)
{
    g_autoptr(QSectionConfig) retained = q_section_config_parse(text);

    q_section_config_remove(retained, id);
    return q_section_config_text(retained);
}

bool
retained_forget(CfsClient *cfs, uint32_t vmid, const char *id, GError **error)
{
    g_autofree char *path = path_of(vmid);
    g_autoptr(QSectionConfig) retained = retained_read(cfs, vmid, error);

    return retained != NULL
           && (q_section_config_find(retained, id) == NULL
               || cfs_modify(cfs, path, without_section, (gpointer)id, error));
}

bool
retained_remove_vm(CfsClient *cfs, CfsTxn *txn, uint32_t vmid, GError **error)
{
    g_autofree char *path = path_of(vmid);
    uint64_t version = CFS_ABSENT;
    g_autofree char *text = cfs_read_or_empty(cfs, path, &version, error);

    if (text != NULL && version != CFS_ABSENT) {
        cfs_txn_remove(txn, path);
    }
    return text != NULL;
}
