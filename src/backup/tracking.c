#include "backup/tracking.h"
#include <string.h>
#include "guest/qemu/changes.h"
#include "guest/disk/tracking.h"
#include "guest/qemu/zvol_mark.h"
#include "storage/restic/core/manifest.h"

#define IS_SHARED "other VMs may write to it (shared=1)"

enum { MONITOR_WAIT_MS = 30000 };

typedef struct {
    char *key;
    char *base;         /* (nullable): the name that the parent's bitmap has */
    const char *reason; /* why that cannot be used; NULL: it can */

    /* Of a running VM */
    const LiveDisk *live; /* borrowed from the capture */
    char *node;
    bool records; /* TRACKING_NEXT does */

    /* Of a stopped VM */
    char *path;
    char *mark;  /* (nullable): from before it was read */
    char *saved; /* (nullable): from guest_changes_find() */
} Disk;

struct BackupTracking {
    uint32_t vmid;
    JsonObject *request;
    BackupLog *log;
    char *storage; /* its token */
    char *parent;  /* (nullable): its tree */
    GPtrArray *disks;
};

static void
disk_free(gpointer data)
{
    Disk *disk = data;

    g_free(disk->key);
    g_free(disk->base);
    g_free(disk->node);
    g_free(disk->path);
    g_free(disk->mark);
    g_free(disk->saved);
    g_free(disk);
}

/* Selects the bitmaps of one storage, except those of one tree. */
typedef struct {
    const char *storage;
    const char *tree; /* (nullable) */
} Outdated;

static bool
is_outdated(const TrackingName *name, gconstpointer data)
{
    const Outdated *outdated = data;

    return strcmp(name->storage, outdated->storage) == 0
           && g_strcmp0(name->tree, outdated->tree) != 0;
}

static bool
is_of_drive(const TrackingName *name, gconstpointer key)
{
    return strcmp(name->drive, key) == 0;
}

BackupTracking *
backup_tracking_new(uint32_t vmid, JsonObject *request, BackupLog *log)
{
    BackupTracking *tracking = g_new(BackupTracking, 1);

    *tracking = (BackupTracking){
        .vmid = vmid,
        .request = request,
        .log = log,
        .storage = tracking_storage_token(q_json_string(request, "storage", "")),
        .parent = g_strdup(q_json_string(request, "parent", NULL)),
        .disks = g_ptr_array_new_with_free_func(disk_free),
    };
    tracking_want(vmid, tracking->storage);
    return tracking;
}

void
backup_tracking_free(BackupTracking *tracking)
{
    if (tracking != NULL) {
        g_free(tracking->storage);
        g_free(tracking->parent);
        g_ptr_array_unref(tracking->disks);
        g_free(tracking);
    }
}

static Disk *
add_disk(BackupTracking *tracking, const char *key)
{
    Disk *disk = g_new0(Disk, 1);

    disk->key = g_strdup(key);
    disk->base = tracking->parent != NULL
                     ? tracking_name_text(key, tracking->parent, tracking->storage)
                     : NULL;
    g_ptr_array_add(tracking->disks, disk);
    return disk;
}

static Disk *
find_disk(const BackupTracking *tracking, const char *key)
{
    for (guint i = 0; i < tracking->disks->len; i++) {
        if (strcmp(((Disk *)tracking->disks->pdata[i])->key, key) == 0) {
            return tracking->disks->pdata[i];
        }
    }
    return NULL;
}

static void
log_lost(const BackupTracking *tracking, const Disk *disk, const GError *error)
{
    backup_info(tracking->log, "%s: cannot track its changes, so the next backup compares: %s",
                disk->key, error->message);
}

/* ------------------------------------------------------------------ a running VM */

static const char *
why_no_bitmap(const BackupTracking *tracking, const LiveDisk *live)
{
    g_autoptr(GPtrArray) names = tracking_names(live);
    TrackingName name;

    for (guint i = 0; i < names->len; i++) {
        if (tracking_name_parse(names->pdata[i], &name)
            && strcmp(name.storage, tracking->storage) == 0) {
            return "its dirty bitmap belongs to another backup or drive";
        }
    }
    return "it has had no dirty bitmap since then, as after a crash, failover, rollback, restore, "
           "disk move or an edit of the image";
}

/* The helper releases all but the changed chunks at once. QEMU would allocate metadata in the
 * scratch image for each released range, unless that image ignores discards. */
static void
plan_scratch(const BackupTracking *tracking, LiveDisk *live, int64_t dirty_bytes)
{
    JsonObject *sizes = q_json_object(tracking->request, "parent-sizes");
    uint64_t blocks_per_chunk = restic_chunk_bytes(live->size) / GUEST_CHANGES_BLOCK_BYTES;

    if (sizes != NULL && (uint64_t)q_json_int(sizes, live->drive->id, 0) == live->size
        && !json_object_has_member(tracking->request, "compare") && live_may_forget(live)) {
        live->keeps_saved = true;
        live->used_bytes = MIN(live->used_bytes, (uint64_t)dirty_bytes * blocks_per_chunk);
    }
}

void
backup_tracking_drop_excluded(BackupTracking *tracking, Qmp *qmp, const LiveDisk *disk)
{
    tracking_remove_temporary(qmp, disk);
    tracking_remove_live(qmp, disk, is_outdated, &(Outdated){ tracking->storage });
}

void
backup_tracking_begin_live(BackupTracking *tracking, Qmp *qmp, LiveDisk *live)
{
    Disk *disk = add_disk(tracking, live->drive->id);
    int64_t dirty_bytes = disk->base != NULL ? tracking_count(live, disk->base) : -1;
    g_autoptr(GError) error = NULL;

    disk->live = live;
    disk->node = g_strdup(live->format);
    if (q_property_bool(live->drive->options, "shared", false)) {
        disk->reason = IS_SHARED;
        backup_tracking_drop_excluded(tracking, qmp, live);
        return;
    }
    tracking_remove_temporary(qmp, live);
    tracking_remove_live(qmp, live, is_outdated,
                         &(Outdated){ tracking->storage, tracking->parent });
    disk->records = live_bitmap_add(qmp, live, TRACKING_NEXT, true, &error);
    if (!disk->records) {
        log_lost(tracking, disk, error);
    }
    if (dirty_bytes < 0) {
        disk->reason = why_no_bitmap(tracking, live);
    } else {
        plan_scratch(tracking, live, dirty_bytes);
    }
}

const char *
backup_tracking_freeze(BackupTracking *tracking, Qmp *qmp, const LiveDisk *live)
{
    Disk *disk = find_disk(tracking, live->drive->id);

    if (disk->reason == NULL
        && !(live_bitmap_add(qmp, live, TRACKING_FROZEN, false, NULL)
             && live_bitmap_merge(qmp, live, disk->base, TRACKING_FROZEN, NULL))) {
        disk->reason = "QEMU cannot copy its dirty bitmap";
    }
    return disk->reason == NULL ? TRACKING_FROZEN : NULL;
}

/* If the tree is the parent's, the new bitmap replaces one of the same name. Both are correct. */
static void
name_live(const BackupTracking *tracking, Qmp *qmp, const Disk *disk, const char *name)
{
    g_autoptr(GError) error = NULL;

    if (g_strcmp0(name, disk->base) == 0) {
        live_bitmap_remove(qmp, disk->live, name);
    }
    if (!tracking_copy(qmp, disk->live, TRACKING_NEXT, name, &error)) {
        log_lost(tracking, disk, error);
    }
}

/* ------------------------------------------------------------------ a stopped VM */

void
backup_tracking_begin_stopped(BackupTracking *tracking, const char *key, const char *path,
                              bool is_shared)
{
    Disk *disk = add_disk(tracking, key);

    tracking_remove_saved(tracking->vmid, is_outdated,
                          &(Outdated){ tracking->storage, tracking->parent });
    disk->path = g_strdup(path);
    disk->mark = is_shared ? NULL : guest_changes_durable_mark(tracking->vmid, path);
    if (disk->mark == NULL) {
        disk->reason = is_shared ? IS_SHARED
                       : zvol_mark_applies(path)
                           ? "the zvol may have been written since the VM stopped"
                           : "its storage does not show writes while the VM is stopped";
    } else if (disk->base == NULL
               || !guest_changes_find(tracking->vmid, disk->base, disk->mark, &disk->saved, NULL)) {
        disk->reason = "no saved dirty bitmap matches the image, as after a crash, rollback, "
                       "restore, disk move or an edit";
    }
}

/* ------------------------------------------------------------------ both */

void
backup_tracking_describe(const BackupTracking *tracking, const char *key, JsonObject *row)
{
    const Disk *disk = find_disk(tracking, key);

    if (disk == NULL || disk->reason != NULL) {
        json_object_set_string_member(row, "untracked",
                                      disk != NULL ? disk->reason : "the TPM has no dirty bitmap");
    } else if (disk->node != NULL) {
        json_object_set_string_member(row, "bitmap", TRACKING_FROZEN);
    } else if (disk->saved != NULL) {
        json_object_set_string_member(row, "changes", disk->saved);
    } else {
        json_object_set_boolean_member(row, "unchanged", TRUE);
    }
}

static bool
has_live_disks(const BackupTracking *tracking)
{
    return tracking->disks->len > 0 && ((const Disk *)tracking->disks->pdata[0])->node != NULL;
}

/* Those of other storages lack the change too. */
static void
distrust(const BackupTracking *tracking, Qmp *qmp, const Disk *disk)
{
    if (disk->live != NULL) {
        tracking_remove_live(qmp, disk->live, is_of_drive, disk->key);
    }
    tracking_remove_saved(tracking->vmid, is_of_drive, disk->key);
}

void
backup_tracking_written(BackupTracking *tracking, const char *tree, JsonObject *missed)
{
    g_autoptr(Qmp) qmp =
        has_live_disks(tracking) ? qmp_connect(tracking->vmid, MONITOR_WAIT_MS, NULL) : NULL;

    for (guint i = 0; i < tracking->disks->len; i++) {
        Disk *disk = tracking->disks->pdata[i];
        g_autofree char *name = tracking_name_text(disk->key, tree, tracking->storage);
        bool is_same = g_strcmp0(name, disk->base) == 0;

        if (missed != NULL && json_object_has_member(missed, disk->key)) {
            distrust(tracking, qmp, disk);
        }
        if (disk->records) {
            name_live(tracking, qmp, disk, name);
        } else if (disk->mark != NULL && !(is_same && disk->saved != NULL)) {
            guest_changes_begin(tracking->vmid, name, disk->path, disk->mark);
        }
        disk->live = NULL;
    }
}

/* The VM is unlocked, and may have been started or stopped since the capture. */
void
backup_tracking_committed(BackupTracking *tracking, const char *tree)
{
    bool has_old = tracking->parent != NULL && strcmp(tracking->parent, tree) != 0;
    g_autoptr(Qmp) qmp = has_old && has_live_disks(tracking) && guest_running(tracking->vmid)
                             ? qmp_connect(tracking->vmid, QMP_CONNECT_MS, NULL)
                             : NULL;

    for (guint i = 0; qmp != NULL && i < tracking->disks->len; i++) {
        const Disk *disk = tracking->disks->pdata[i];

        live_bitmap_remove(qmp, &(LiveDisk){ .format = disk->node }, disk->base);
    }
    tracking_remove_saved(tracking->vmid, is_outdated, &(Outdated){ tracking->storage, tree });
}
