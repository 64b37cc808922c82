#include "replication/source/capture.h"
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "guest/qemu/changes.h"
#include "guest/disk/copy.h"
#include "guest/core/volumes.h"
#include "guest/volume/disks.h"
#include "guest/power/lifecycle.h"
#include "guest/operation/operation.h"
#include "block/device_mark.h"
#include "replication/source/firmware_copy.h"
#include "replication/source/live.h"
#include "storage/volume/group_snapshot.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"

#define RUN_DIR Q_RUN_DIR "/replication"
#define SENT "replica-sent" /* a bitmap: what goes in this run */

G_STATIC_ASSERT((int)GUEST_CHANGES_BLOCK_BYTES == (int)REPLICATION_BLOCK_BYTES);

enum {
    FREEZE_MS = 10000,
    MONITOR_MS = 30000,
    LOOK_MS = 300,
};

struct ReplicationCapture {
    ReplicationAsk ask;
    GPtrArray *disks;     /* LiveDisk, of a running guest */
    GPtrArray *served;    /* those of them that are read through its QEMU */
    GPtrArray *bitmaps;   /* of each of these: its name, or NULL: nothing is known */
    GPtrArray *marks;     /* char *: of each volume that no QEMU has open; else NULL */
    JsonObject *were;     /* the marks of the base, by volume */
    GPtrArray *pointed;   /* ids of the volumes that are captured by a snapshot of their storage */
    bool together;        /* one atomic snapshot covers all of these */
    GHashTable *firmware; /* volume ID -> FirmwareCopy */
    char *socket;
    ReplicationImage *image; /* open now */
    int64_t time_s, paused_ms;
    bool running; /* when it was made */
    bool frozen;
    bool counts; /* the target may have this generation */
};

static void
say(const ReplicationCapture *capture, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    capture->ask.say(line, capture->ask.data);
}

/* ------------------------------------------------------------------ snapshots of the storage */

static bool
is_by_point(const ReplicationCapture *capture, const char *volid)
{
    return capture->ask.by_point != NULL && g_hash_table_contains(capture->ask.by_point, volid);
}

/* What was written before the record of changes began has to be in the snapshot, and that of a
 * device knows nothing of the page cache. It also leaves less to do while the guest stands still.
 */
static bool
write_out(const ReplicationCapture *capture, GError **error)
{
    bool ok = true;

    for (guint i = 0; ok && i < capture->ask.volumes->len; i++) {
        const char *path = capture->ask.paths->pdata[i];

        ok = !is_by_point(capture, capture->ask.volumes->pdata[i])
             || replication_image_sync(path, error);
    }
    return ok;
}

static void
find_pointed(ReplicationCapture *capture)
{
    capture->pointed = g_ptr_array_new();
    for (guint i = 0; i < capture->ask.volumes->len; i++) {
        if (is_by_point(capture, capture->ask.volumes->pdata[i])) {
            g_ptr_array_add(capture->pointed, capture->ask.volumes->pdata[i]);
        }
    }
    capture->together = storage_can_snapshot_together(capture->ask.set, capture->pointed);
}

static bool
make_points(const ReplicationCapture *capture, GError **error)
{
    const ReplicationAsk *ask = &capture->ask;

    for (guint i = 0; i < capture->pointed->len; i++) {
        const char *volid = capture->pointed->pdata[i];

        say(capture, "create snapshot '%s' on %s", ask->point, volid);
        if (!capture->together && !storage_snapshot(ask->set, volid, ask->point, error)) {
            return false;
        }
    }
    return !capture->together
           || storage_snapshot_together(ask->set, capture->pointed, ask->point, error);
}

/* ------------------------------------------------------------------ a running guest */

static bool
hold_disk(uint32_t vmid, const LiveDisk *disk, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, MONITOR_MS, error);

    return qmp != NULL && live_hold(qmp, disk, error);
}

static bool
hold_all(const ReplicationCapture *capture, GError **error)
{
    g_autoptr(Qmp) qmp =
        capture->served->len > 0 ? qmp_connect(capture->ask.vmid, MONITOR_MS, error) : NULL;

    for (guint i = 0; i < capture->served->len; i++) {
        if (qmp == NULL || !live_hold(qmp, capture->served->pdata[i], error)) {
            return false;
        }
    }
    return true;
}

/* One disk is of one instant by itself; several are only if nothing is written in between. */
static bool
needs_pause(const ReplicationCapture *capture)
{
    if (capture->together && capture->served->len == 0) {
        return false;
    }
    return capture->disks->len > 1
           || (capture->served->len > 0 && ((LiveDisk *)capture->served->pdata[0])->thread != NULL);
}

static bool
freeze(const ReplicationCapture *capture)
{
    g_autoptr(GError) error = NULL;

    if (!operation_freeze(capture->ask.vmid, FREEZE_MS, &error)) {
        say(capture, "the VM's file systems are not frozen for this run: %s", error->message);
        return false;
    }
    say(capture, "freeze guest filesystem");
    return true;
}

static bool
hold(ReplicationCapture *capture, GError **error)
{
    uint32_t vmid = capture->ask.vmid;
    g_autofree char *status = guest_qmp_status(vmid, NULL);
    bool running = g_strcmp0(status, "running") == 0, pauses = needs_pause(capture);
    int64_t since_ms = q_clock_mono_ms();
    g_autoptr(GError) staying = NULL;

    capture->frozen = running && capture->ask.freeze && freeze(capture);
    since_ms = capture->frozen ? since_ms : q_clock_mono_ms();
    bool held = (!pauses || operation_pause(vmid, error)) && hold_all(capture, error)
                && make_points(capture, error);
    capture->time_s = q_clock_wall_s();
    if (!operation_resume(vmid, &staying)) {
        say(capture, "WARN: VM %u: %s", vmid, staying->message);
    } else if (capture->frozen) {
        say(capture, "thaw guest filesystem");
    }
    capture->paused_ms = (running && pauses) || capture->frozen ? q_clock_mono_ms() - since_ms : 0;
    return held;
}

/* A migration's mirror brings each disk up to date, so they need no common instant. The VM then
 * pauses for one disk at a time, and only for those with an I/O thread. */
static bool
hold_one_by_one(ReplicationCapture *capture, GError **error)
{
    uint32_t vmid = capture->ask.vmid;

    capture->time_s = q_clock_wall_s();
    for (guint i = 0; i < capture->served->len; i++) {
        const LiveDisk *disk = capture->served->pdata[i];
        int64_t since_ms = q_clock_mono_ms();
        bool pauses = disk->thread != NULL;
        bool held = (!pauses || operation_pause(vmid, error)) && hold_disk(vmid, disk, error);

        if (pauses) {
            held = operation_resume(vmid, held ? error : NULL) && held;
            capture->paused_ms = MAX(capture->paused_ms, q_clock_mono_ms() - since_ms);
        }
        if (!held) {
            return false;
        }
    }
    return make_points(capture, error);
}

/* Old records of this job that lead nowhere only cost memory. */
static void
drop_stale_bitmaps(Qmp *qmp, const LiveDisk *disk, const char *job, const char *keep)
{
    g_autofree char *prefix = live_bitmap_name(job, "");

    for (guint i = 0; i < disk->bitmaps->len; i++) {
        const char *name = disk->bitmaps->pdata[i];
        if (g_str_has_prefix(name, prefix) && g_strcmp0(name, keep) != 0) {
            live_bitmap_remove(qmp, disk, name);
        }
    }
}

static char *
base_bitmap(const ReplicationCapture *capture)
{
    return capture->ask.base != NULL ? live_bitmap_name(capture->ask.job, capture->ask.base) : NULL;
}

/* The new record begins before the instant, the old one goes on behind it: a block may be in both,
 * none is in neither. So the two need not change over at once. */
static bool
begin_records(ReplicationCapture *capture, Qmp *qmp, GError **error)
{
    g_autofree char *base = base_bitmap(capture);
    g_autofree char *next = live_bitmap_name(capture->ask.job, capture->ask.generation);

    for (guint i = 0; i < capture->disks->len; i++) {
        const LiveDisk *disk = capture->disks->pdata[i];
        drop_stale_bitmaps(qmp, disk, capture->ask.job, base);
        live_bitmap_remove(qmp, disk, SENT);
        if (!live_bitmap_add(qmp, disk, next, true, error)
            || (!capture->ask.live && !is_by_point(capture, disk->volid)
                && !live_prepare(qmp, disk, error))) {
            return false;
        }
    }
    return true;
}

static bool
collect_changes(ReplicationCapture *capture, Qmp *qmp, GError **error)
{
    g_autofree char *base = base_bitmap(capture);

    for (guint i = 0; i < capture->served->len; i++) {
        const LiveDisk *disk = capture->served->pdata[i];
        bool known = base != NULL
                     && g_ptr_array_find_with_equal_func(disk->bitmaps, base, g_str_equal, NULL);

        if (known
            && (!live_bitmap_add(qmp, disk, SENT, false, error)
                || !live_bitmap_merge(qmp, disk, base, SENT, error))) {
            return false;
        }
        g_ptr_array_add(capture->bitmaps, known ? (char *)SENT : NULL);
    }
    return true;
}

static const LiveDisk *
live_disk_of(const ReplicationCapture *capture, const char *volid)
{
    for (guint i = 0; capture->disks != NULL && i < capture->disks->len; i++) {
        const LiveDisk *disk = capture->disks->pdata[i];
        if (strcmp(disk->volid, volid) == 0) {
            return disk;
        }
    }
    return NULL;
}

/* What the guest's QEMU has open. It would ask the servers of all its disks, and the guest stand
 * still until the last one has answered. */
static GPtrArray *
see_disks(StorageSet *set, Qmp *qmp, const GuestSection *config, GError **error)
{
    return set != NULL && guest_disks_answer(set, config, error) ? live_disks(qmp, config, error)
                                                                 : NULL;
}

/* What QEMU has open and we do not see there would be read from outside while it is written. */
static bool
check_all_seen(const ReplicationCapture *capture, GError **error)
{
    g_autoptr(GPtrArray) drives = guest_drives(capture->ask.config, error);

    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        const GuestDrive *drive = drives->pdata[i];
        const char *volid = guest_drive_file(drive);
        bool wanted =
            !drive->cdrom
            && g_ptr_array_find_with_equal_func(capture->ask.volumes, volid, g_str_equal, NULL);
        if (wanted && live_disk_of(capture, volid) == NULL) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "%s: volume '%s' is being moved, or was attached manually: its "
                               "replication begins after the move, or after the VM is restarted",
                               drive->id, volid);
        }
    }
    return drives != NULL;
}

static bool
find_disks(ReplicationCapture *capture, Qmp *qmp, GError **error)
{
    capture->disks = see_disks(capture->ask.set, qmp, capture->ask.config, error);
    for (guint i = 0; capture->disks != NULL && i < capture->disks->len;) {
        const LiveDisk *disk = capture->disks->pdata[i];
        bool wanted =
            g_ptr_array_find_with_equal_func(capture->ask.volumes, disk->volid, g_str_equal, NULL);
        if (wanted && !is_by_point(capture, disk->volid)) {
            g_ptr_array_add(capture->served, (gpointer)disk);
        }
        if (wanted) {
            i++;
        } else {
            g_ptr_array_remove_index(capture->disks, i);
        }
    }
    return capture->disks != NULL && check_all_seen(capture, error);
}

/* @qmp: (inout): given up while this waits for the storage, the agent or another operation */
static bool
capture_running(ReplicationCapture *capture, Qmp **qmp, GError **error)
{
    uint32_t vmid = capture->ask.vmid;

    if (!operation_record(vmid, &(Effect){ EFFECT_FILTER, .subject = "replica" }, error)
        || !begin_records(capture, *qmp, error)) {
        return false;
    }
    if (!capture->ask.live || capture->pointed->len > 0) {
        g_clear_pointer(qmp, qmp_free);
        *qmp = write_out(capture, error)
                       && (capture->ask.live
                           || (capture->ask.precedes_mirror ? hold_one_by_one(capture, error)
                                                            : hold(capture, error)))
                   ? qmp_connect(vmid, MONITOR_MS, error)
                   : NULL;
    }
    return *qmp != NULL && collect_changes(capture, *qmp, error)
           && (capture->served->len == 0
               || live_serve(*qmp, capture->served, !capture->ask.live, capture->socket,
                             (const char *const *)capture->bitmaps->pdata, error));
}

/* ------------------------------------------------------------------ images that nobody has open */

static char *
mark_of(const char *path)
{
    char *mark = guest_changes_mark(path);

    return mark != NULL ? mark : replication_device_mark(path);
}

static void
take_marks(ReplicationCapture *capture)
{
    for (guint i = 0; i < capture->ask.volumes->len; i++) {
        bool live = live_disk_of(capture, capture->ask.volumes->pdata[i]) != NULL;
        g_ptr_array_add(capture->marks, live ? NULL : mark_of(capture->ask.paths->pdata[i]));
    }
}

static bool
copy_firmware(ReplicationCapture *capture, const char *key, GError **error)
{
    const ReplicationAsk *ask = &capture->ask;
    g_autofree char *volid = guest_volume_of(ask->config, key), *mark = NULL;
    g_autoptr(GError) cause = NULL;
    guint n = 0;

    if (!capture->running || !ask->copies_firmware || volid == NULL || is_by_point(capture, volid)
        || !g_ptr_array_find_with_equal_func(ask->volumes, volid, g_str_equal, &n)) {
        return true;
    }
    FirmwareCopy *copy =
        firmware_copy_new(ask->paths->pdata[n], ask->formats->pdata[n], &mark, &cause);
    if (copy == NULL) {
        return cause->code == Q_ERROR_UNSUPPORTED || q_propagate_error(error, &cause);
    }
    g_hash_table_insert(capture->firmware, ask->volumes->pdata[n], copy);
    g_free(capture->marks->pdata[n]);
    capture->marks->pdata[n] = g_steal_pointer(&mark);
    return true;
}

char *
replication_capture_marks(ReplicationCapture *capture)
{
    g_autoptr(JsonObject) object = json_object_new();

    for (guint i = 0; i < capture->ask.volumes->len; i++) {
        if (capture->marks->pdata[i] != NULL) {
            json_object_set_string_member(object, capture->ask.volumes->pdata[i],
                                          capture->marks->pdata[i]);
        }
    }
    return json_object_get_size(object) > 0 ? q_json_object_text(object, Q_JSON_COMPACT) : NULL;
}

bool
replication_capture_renew_mark(ReplicationCapture *capture, guint n)
{
    g_autofree char *before = capture->marks->pdata[n];

    capture->marks->pdata[n] = mark_of(capture->ask.paths->pdata[n]);
    return before == NULL || g_strcmp0(before, capture->marks->pdata[n]) != 0;
}

/* @by_point: of those volumes, or of the others */
static bool
check_untouched(const ReplicationCapture *capture, bool by_point, GError **error)
{
    guint points = capture->ask.by_point != NULL ? g_hash_table_size(capture->ask.by_point) : 0;
    bool any = by_point ? points > 0 : points < capture->ask.volumes->len;

    if (any && !capture->running && guest_running(capture->ask.vmid)) {
        return q_set_error(
            error, Q_ERROR_CONFLICT,
            "VM %u was started during the run; the next run replicates its disks again",
            capture->ask.vmid);
    }
    for (guint i = 0; i < capture->ask.volumes->len; i++) {
        if (is_by_point(capture, capture->ask.volumes->pdata[i]) != by_point
            || g_hash_table_contains(capture->firmware, capture->ask.volumes->pdata[i])) {
            continue;
        }
        g_autofree char *now = mark_of(capture->ask.paths->pdata[i]);
        if (capture->marks->pdata[i] != NULL && g_strcmp0(capture->marks->pdata[i], now) != 0) {
            return q_set_error(
                error, Q_ERROR_CONFLICT,
                "volume '%s' was written to during the run; the next run sends the changes",
                (char *)capture->ask.volumes->pdata[i]);
        }
    }
    return true;
}

bool
replication_capture_check(ReplicationCapture *capture, GError **error)
{
    /* A running VM may write its TPM state. The mirror finds that by the marks. */
    return (capture->running && capture->ask.precedes_mirror)
           || check_untouched(capture, false, error);
}

/* ------------------------------------------------------------------ all of it */

static bool
capture_all(ReplicationCapture *capture, GError **error)
{
    /* Most of it before we take QEMU's monitor, for which others wait. */
    if (capture->running && !write_out(capture, error)) {
        return false;
    }
    g_autoptr(Qmp) qmp =
        capture->running ? qmp_connect(capture->ask.vmid, QMP_CONNECT_MS, error) : NULL;

    if (capture->running && (qmp == NULL || !find_disks(capture, qmp, error))) {
        return false;
    }
    take_marks(capture); /* first: what is written after a snapshot must show as a change */
    if (capture->running && capture->disks->len > 0) {
        return capture_running(capture, &qmp, error);
    }
    g_clear_pointer(&qmp, qmp_free);
    return write_out(capture, error) && make_points(capture, error)
           && check_untouched(capture, true, error);
}

static void
capture_free(ReplicationCapture *capture)
{
    g_clear_pointer(&capture->image, replication_image_close);
    g_clear_pointer(&capture->disks, g_ptr_array_unref);
    g_ptr_array_unref(capture->served);
    g_ptr_array_unref(capture->bitmaps);
    g_ptr_array_unref(capture->marks);
    g_ptr_array_unref(capture->pointed);
    g_clear_pointer(&capture->were, json_object_unref);
    g_hash_table_unref(capture->firmware);
    g_free(capture->socket);
    g_free(capture);
}

ReplicationCapture *
replication_capture(const ReplicationAsk *ask, GError **error)
{
    ReplicationCapture *capture = g_new0(ReplicationCapture, 1);

    operation_wait_for_start(ask->vmid, ask->starting ? 0 : QMP_CONNECT_MS);
    capture->running = guest_running(ask->vmid);
    capture->ask = *ask;
    capture->served = g_ptr_array_new();
    capture->bitmaps = g_ptr_array_new();
    capture->marks = g_ptr_array_new_with_free_func(g_free);
    capture->were = ask->unchanged != NULL ? q_json_parse_object(ask->unchanged, -1, NULL) : NULL;
    capture->firmware =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)firmware_copy_free);
    capture->socket = live_socket_path(ask->vmid);
    capture->time_s = q_clock_wall_s();
    find_pointed(capture);
    if (!q_file_make_dir(RUN_DIR, 0700, error)) {
        capture_free(capture);
        return NULL;
    }
    if (!capture_all(capture, error) || !copy_firmware(capture, "tpmstate0", error)
        || !copy_firmware(capture, "efidisk0", error)) {
        replication_capture_end(capture, false);
        return NULL;
    }
    return capture;
}

/* Volume @n, which no QEMU has open. */
static ReplicationImage *
open_resting(ReplicationCapture *capture, guint n, bool has_base, ReplicationMethod *method,
             GError **error)
{
    const char *volid = capture->ask.volumes->pdata[n];
    const char *mark = has_base ? capture->marks->pdata[n] : NULL;
    g_autofree char *base = base_bitmap(capture), *file = NULL;
    g_autoptr(GError) unread = NULL;
    bool as_it_was = mark != NULL && capture->were != NULL
                     && strcmp(q_json_string(capture->were, volid, ""), mark) == 0;
    bool known = !as_it_was && mark != NULL && base != NULL
                 && guest_changes_find(capture->ask.vmid, base, mark, &file, NULL);

    *method = as_it_was || known ? REPLICATION_INCREMENT : REPLICATION_COMPARE;
    if (as_it_was || (known && file == NULL)) {
        return NULL;
    }
    const FirmwareCopy *copy = g_hash_table_lookup(capture->firmware, volid);
    ReplicationImage *image =
        copy != NULL ? firmware_copy_open(copy, error)
                     : replication_image_open(capture->ask.paths->pdata[n],
                                              capture->ask.formats->pdata[n], false, error);
    if (image != NULL && known
        && !replication_image_take_changes(image, file, GUEST_CHANGES_BITMAP, &unread)) {
        say(capture, "cannot determine the changes of '%s': %s", volid, unread->message);
        *method = REPLICATION_COMPARE;
    }
    return image;
}

ReplicationImage *
replication_capture_open(ReplicationCapture *capture, guint n, bool has_base,
                         ReplicationMethod *method, GError **error)
{
    const char *volid = capture->ask.volumes->pdata[n];
    guint place = 0;
    const LiveDisk *disk = live_disk_of(capture, volid);

    g_clear_pointer(&capture->image, replication_image_close);
    g_assert(!is_by_point(capture, volid));
    if (g_ptr_array_find(capture->served, disk, &place)) {
        const char *bitmap = has_base ? capture->bitmaps->pdata[place] : NULL;
        *method = bitmap != NULL ? REPLICATION_INCREMENT : REPLICATION_COMPARE;
        capture->image =
            live_open(capture->ask.vmid, disk, !capture->ask.live, capture->socket, bitmap, error);
        if (capture->image != NULL && !capture->ask.live) {
            g_autofree char *directory = live_scratch_directory(disk);
            replication_image_watch_scratch(capture->image, directory);
        }
        return capture->image;
    }
    capture->image = open_resting(capture, n, has_base, method, error);
    return capture->image;
}

int64_t
replication_capture_time_s(const ReplicationCapture *capture)
{
    return capture->time_s;
}

int64_t
replication_capture_paused_ms(const ReplicationCapture *capture)
{
    return capture->paused_ms;
}

bool
replication_capture_was_frozen(const ReplicationCapture *capture)
{
    return capture->frozen;
}

void
replication_capture_count_from(ReplicationCapture *capture)
{
    g_autofree char *next = live_bitmap_name(capture->ask.job, capture->ask.generation);

    capture->counts = true;
    guest_changes_want(capture->ask.vmid);
    for (guint i = 0; i < capture->marks->len; i++) {
        guest_changes_begin(capture->ask.vmid, next, capture->ask.paths->pdata[i],
                            capture->marks->pdata[i]);
    }
}

void
replication_capture_end(ReplicationCapture *capture, bool complete)
{
    g_autofree char *base = base_bitmap(capture);
    g_autofree char *next = live_bitmap_name(capture->ask.job, capture->ask.generation);
    g_autofree char *prefix = live_bitmap_name(capture->ask.job, "");
    g_autoptr(GError) error = NULL;

    if (complete && capture->counts) {
        guest_changes_forget(capture->ask.vmid, prefix, next);
    }
    g_clear_pointer(&capture->image, replication_image_close);
    if (capture->disks != NULL && capture->disks->len > 0) {
        g_autoptr(Qmp) qmp = qmp_connect(capture->ask.vmid, QMP_CONNECT_MS, NULL);
        bool released = qmp != NULL && live_release(qmp, capture->served, !capture->ask.live, NULL);

        for (guint i = 0; qmp != NULL && i < capture->disks->len; i++) {
            live_bitmap_remove(qmp, capture->disks->pdata[i], SENT);
            if (!complete && !capture->counts) {
                live_bitmap_remove(qmp, capture->disks->pdata[i], next);
            } else if (complete && base != NULL && !capture->ask.live) {
                live_bitmap_remove(qmp, capture->disks->pdata[i], base);
            }
        }
        g_clear_pointer(&qmp, qmp_free);
        if (released) {
            operation_forget(capture->ask.vmid, EFFECT_FILTER, "replica");
        } else if (!operation_undo(capture->ask.vmid, EFFECT_FILTER, "replica", &error)) {
            say(capture, "WARN: %s; the node retries that", error->message);
        }
        if (!guest_running(capture->ask.vmid)) { /* else QEMU does so, unless a backup needs it */
            unlink(capture->socket);
        }
    }
    capture_free(capture);
}

/* ------------------------------------------------------------------ dirty bitmaps */

void
replication_capture_forget(uint32_t vmid, StorageSet *set, const GuestSection *config,
                           const char *job)
{
    g_autoptr(Qmp) qmp = guest_running(vmid) ? qmp_connect(vmid, QMP_CONNECT_MS, NULL) : NULL;
    g_autoptr(GPtrArray) disks = qmp != NULL ? see_disks(set, qmp, config, NULL) : NULL;
    g_autofree char *prefix = live_bitmap_name(job, "");

    guest_changes_forget(vmid, prefix, NULL);
    for (guint i = 0; disks != NULL && i < disks->len; i++) {
        drop_stale_bitmaps(qmp, disks->pdata[i], job, NULL);
    }
}

bool
replication_capture_lag(uint32_t vmid, StorageSet *set, const GuestSection *config, const char *job,
                        const char *generation, uint64_t *bytes)
{
    g_autofree char *name = live_bitmap_name(job, generation);
    g_autoptr(Qmp) qmp = guest_running(vmid) ? qmp_connect(vmid, LOOK_MS, NULL) : NULL;
    g_autoptr(GPtrArray) disks = qmp != NULL ? see_disks(set, qmp, config, NULL) : NULL;
    uint64_t sum = 0;
    bool known = false;

    for (guint i = 0; disks != NULL && i < disks->len; i++) {
        uint64_t one = 0;
        if (live_bitmap_count(qmp, disks->pdata[i], name, &one)) {
            sum += one;
            known = true;
        }
    }
    if (known) {
        *bytes = sum;
    }
    return known;
}

bool
replication_capture_lag_at_rest(uint32_t vmid, StorageSet *set, GPtrArray *volumes, const char *job,
                                const char *generation, uint64_t *bytes)
{
    g_autofree char *name = live_bitmap_name(job, generation);
    uint64_t sum = 0;

    for (guint i = 0; i < volumes->len; i++) {
        g_autofree char *path = storage_path(set, volumes->pdata[i], NULL, NULL, NULL, NULL);
        g_autofree char *mark = path != NULL ? guest_changes_mark(path) : NULL;
        g_autofree char *file = NULL;
        uint64_t one = 0;

        if (mark == NULL || !guest_changes_find(vmid, name, mark, &file, &one)) {
            return false;
        }
        sum += one;
    }
    *bytes = sum;
    return true;
}
