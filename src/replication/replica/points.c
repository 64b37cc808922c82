#include "replication/replica/points.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "guest/core/snapshot.h"
#include "replication/state/files.h"
#include "replication/state/volumes.h"
#include "sys/log.h"

char *
points_kind(StorageSet *set, const char *volid, const char *path)
{
    g_autofree char *id = g_strndup(volid, strcspn(volid, ":"));

    return storage_streams(set, volid, NULL)
               ? g_strconcat(storage_type(storage_get(set, id, NULL)),
                             g_str_has_prefix(path, "/dev/") ? " device" : " file", NULL)
               : NULL;
}

bool
points_remove(StorageSet *set, const char *volid, const char *snapshot)
{
    g_autoptr(GError) error = NULL;

    if (!storage_snapshot_discard(set, volid, snapshot, &error)) {
        q_warn("cannot remove an unneeded snapshot: %s", error->message);
    }
    return error == NULL;
}

void
points_release(StorageSet *set, const char *volid, const GPtrArray *chain)
{
    for (guint i = 0; chain != NULL && i < chain->len; i++) {
        if (((const StorageSnapshot *)chain->pdata[i])->is_held) {
            storage_snapshot_release(set, volid, NULL);
            return;
        }
    }
}

void
points_forget(StorageSet *set, GPtrArray *volumes, const char *job)
{
    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];
        g_autoptr(GPtrArray) chain = storage_can(set, volid, STORAGE_CAN_REPLICATE, NULL)
                                         ? storage_snapshots_and_points(set, volid, NULL)
                                         : NULL;

        points_release(set, volid, chain);
        for (guint k = 0; chain != NULL && k < chain->len; k++) {
            const StorageSnapshot *snapshot = chain->pdata[k];
            g_autofree char *whose = storage_point_job(snapshot->name);

            if (g_strcmp0(whose, job) == 0) {
                points_remove(set, volid, snapshot->name);
            }
        }
    }
}

/* ------------------------------------------------------------------ the guest's own */

static bool
is_disk_of(const GuestConfig *config, const char *snapshot, const char *volid)
{
    g_autoptr(GPtrArray) images = guest_images(guest_config_snapshot(config, snapshot));

    for (guint i = 0; i < images->len; i++) {
        if (strcmp(((GuestImage *)images->pdata[i])->volume, volid) == 0) {
            return true;
        }
    }
    return false;
}

/* (transfer container): the names of the snapshots that @volid should have */
static GPtrArray *
expected_of(const GuestConfig *config, const char *volid)
{
    GPtrArray *names = guest_config_snapshots(config);

    for (guint i = names->len; i-- > 0;) {
        if (!is_disk_of(config, names->pdata[i], volid)) {
            g_ptr_array_remove_index(names, i);
        }
    }
    return names;
}

void
points_warn_if_any(const GuestConfig *config, const char *volid, PointsSay say, gpointer data)
{
    g_autoptr(GPtrArray) names = expected_of(config, volid);
    g_autofree char *line =
        g_strdup_printf("WARN: '%s' is replicated without its snapshots: a failover loses them, "
                        "and the VM cannot migrate to its replica while it has any",
                        volid);

    if (names->len > 0) {
        say(line, data);
    }
}

void
points_warn_staying(CfsClient *cfs, uint32_t vmid, PointsSay say, gpointer data)
{
    g_autofree char *node =
        replication_has_jobs(cfs, vmid) ? guest_find_node(cfs, vmid, NULL) : NULL;
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(cfs, NULL) : NULL;
    g_autoptr(GPtrArray) volumes =
        set != NULL ? replication_volumes(set, file->config, vmid, false, NULL) : NULL;

    for (guint i = 0; volumes != NULL && i < volumes->len; i++) {
        if (!storage_streams(set, volumes->pdata[i], NULL)) {
            points_warn_if_any(file->config, volumes->pdata[i], say, data);
        }
    }
}

void
points_remove_unknown(StorageSet *set, const GuestConfig *config, const char *volid)
{
    g_autoptr(GPtrArray) there = storage_snapshots(set, volid, NULL);

    for (guint i = 0; there != NULL && i < there->len; i++) {
        const StorageSnapshot *snapshot = there->pdata[i];
        const GuestSection *section = guest_config_snapshot(config, snapshot->name);

        if (section == NULL || guest_snapshot_is_newer(section, snapshot->created_s)) {
            points_remove(set, volid, snapshot->name);
        }
    }
}

void
points_warn_missing(StorageSet *set, const GuestConfig *config, const Replica *replica,
                    PointsSay say, gpointer data)
{
    GPtrArray *volumes = replica->now.volumes;

    for (guint i = 0; i < volumes->len; i++) {
        const char *volid = volumes->pdata[i];
        g_autoptr(GPtrArray) names = expected_of(config, volid);
        g_autoptr(GPtrArray) there = names->len > 0 ? storage_snapshots(set, volid, NULL) : NULL;

        for (guint k = 0; there != NULL && k < names->len; k++) {
            const char *name = names->pdata[k];
            g_autofree char *line =
                g_strdup_printf("WARN: the replica of '%s' lacks snapshot '%s', which can no "
                                "longer be used: qm delsnapshot %u %s",
                                volid, name, replica->vmid, name);
            int64_t taken_s = guest_get_int(guest_config_snapshot(config, name), "snaptime", 0);

            /* One that is younger than the copy can only have a namesake there. */
            if (storage_snapshots_find(there, name) == NULL || taken_s > replica->now.time_s) {
                say(line, data);
            }
        }
    }
}
