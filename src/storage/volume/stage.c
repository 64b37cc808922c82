#include "storage/volume/stage.h"
#include "storage/core/volume_id.h"
#include "storage/plugins/plugin.h"
#include "storage/volume/deletion_gate.h"
#include "storage/volume/volume.h"
#include "storage/zfs/zfspool_priv.h"

typedef struct {
    VolumeId *id;
    const QSection *section;
    const char *name;
    const StorageStage *stage;
} Staged;

static void
staged_clear(Staged *staged)
{
    volume_id_free(staged->id);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Staged, staged_clear)

static bool
find_stage(StorageSet *set, const char *volid, Staged *staged, GError **error)
{
    staged->id = volume_id_parse(volid, error);
    Storage *storage =
        staged->id != NULL ? storage_get(set, volume_id_storage(staged->id), error) : NULL;

    if (storage == NULL) {
        return false;
    }
    staged->section = storage_section(storage);
    staged->name = volume_id_name(staged->id);
    staged->stage = storage_plugin(storage)->stage;
    if (staged->stage == NULL) {
        q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot be sent as snapshots", volid);
        return false;
    }
    return storage_activate(storage, error);
}

StorageStageMode
storage_stage_mode(StorageSet *set, const char *volid, const char *base)
{
    g_auto(Staged) staged = { 0 };

    return find_stage(set, volid, &staged, NULL) && staged.stage->mode != NULL
               ? staged.stage->mode(staged.section, staged.name, base)
               : STORAGE_STAGE_SEPARATE;
}

void
storage_stage_sweep(StorageSet *set, const char *volid)
{
    g_auto(Staged) staged = { 0 };

    if (find_stage(set, volid, &staged, NULL) && staged.stage->sweep != NULL) {
        staged.stage->sweep(staged.section, staged.name);
    }
}

void
storage_stage_sweep_all(StorageSet *set)
{
    g_autoptr(GPtrArray) ids = storage_set_ids(set);

    for (guint i = 0; i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);

        if (storage != NULL && storage_plugin(storage) == &storage_zfspool
            && !storage_is_lost(storage)) {
            zfs_sweep(storage_section(storage));
        }
    }
}

GPtrArray *
storage_first_snapshots(StorageSet *set, const char *volid, char **token, GError **error)
{
    g_autoptr(GPtrArray) found = storage_snapshots_new();
    g_auto(Staged) staged = { 0 };

    *token = NULL;
    if (!find_stage(set, volid, &staged, error)
        || !staged.stage->first_snapshots(staged.section, staged.name, found, token, error)) {
        return NULL;
    }
    storage_snapshots_sort(found);
    return g_steal_pointer(&found);
}

bool
storage_first_receive(StorageSet *set, const char *volid, const StorageStream *stream, int fd,
                      GError **error)
{
    g_auto(Staged) staged = { 0 };

    return find_stage(set, volid, &staged, error)
           && deletion_gate_pass(set, NULL, volid, DELETION_REPLICA, error)
           && (staged.stage->first_receive(staged.section, staged.name, stream, fd, error)
               || q_prefix_error(error, "receiving '%s': ", volid));
}

char *
storage_first_file(StorageSet *set, const char *volid, GError **error)
{
    g_auto(Staged) staged = { 0 };

    return find_stage(set, volid, &staged, error)
               ? staged.stage->first_file(staged.section, staged.name, error)
               : NULL;
}

bool
storage_send_rest(StorageSet *set, const char *volid, const char *token, int fd, GError **error)
{
    g_auto(Staged) staged = { 0 };

    if (!find_stage(set, volid, &staged, error)) {
        return false;
    }
    if (staged.stage->send_rest == NULL) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "cannot resume a stream of '%s'", volid);
    }
    return (storage_check_send(set, volid, error) && staged.stage->send_rest(token, fd, error))
           || q_prefix_error(error, "sending the rest of '%s': ", volid);
}
