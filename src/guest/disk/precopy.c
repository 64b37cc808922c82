#include "guest/disk/precopy.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/disk/copy_job.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/operation/operation.h"
#include "guest/qemu/mirror.h"
#include "guest/qemu/nfs_writes.h"
#include "storage/files/open_volume.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"

#define BITMAP "precopy"
#define READER_PREFIX "precopy-"

enum {
    GRANULE_BYTES = 64 * 1024,
    /* The VM is paused for a round that follows one this small or this short. */
    SMALL_BYTES = 4 << 20,
    SHORT_MS = 200,
    PAUSED_STALL_MS = 10000,
    /* A miss is a round that leaves nearly as much as it copied, or a mirror that came too late. */
    MISSES_LIMITED = 2, /* then the bandwidth limit is lifted, as a mirror does for new writes */
    MISSES_MAX = 8,
    SLACK_BYTES = 1 << 30,
};

typedef struct {
    const PrecopyOptions *options;
    const GuestCall *call;
    char *drive, *reader; /* node names */
    int64_t dirty_bytes;  /* in the reader's bitmap */
    int64_t used_bytes;   /* by the source on its storage; 0: unknown */
} Precopy;

static bool
is_direct(JsonObject *source)
{
    return q_json_bool(q_json_object(source, "cache"), "direct", false);
}

bool
precopy_is_possible(JsonObject *source)
{
    JsonObject *file = q_json_object(source, "file");

    /* The clients for RBD and iSCSI have caches of their own. */
    return strcmp(q_json_string(source, "driver", ""), "raw") == 0 && file != NULL
           && (q_is_word_of("file host_device nfs", q_json_string(file, "driver", ""))
               || is_direct(source));
}

/* ------------------------------------------------------------------ nodes and bitmaps */

/* Each command has its own connection, because others need the monitor meanwhile. */
static bool
command(const Precopy *precopy, const char *name, JsonObject *arguments, GError **error)
{
    g_autoptr(JsonObject) owned = arguments;
    g_autoptr(Qmp) qmp = qmp_connect(precopy->call->vmid, COPY_MONITOR_MS, error);

    return qmp != NULL && qmp_do(qmp, name, g_steal_pointer(&owned), COPY_MONITOR_MS, error);
}

static JsonObject *
bitmap_of(const char *node)
{
    JsonObject *bitmap = q_json_with_string("node", node);

    json_object_set_string_member(bitmap, "name", BITMAP);
    return bitmap;
}

static bool
add_bitmap(const Precopy *precopy, const char *node, GError **error)
{
    JsonObject *bitmap = bitmap_of(node);

    json_object_set_int_member(bitmap, "granularity", GRANULE_BYTES);
    return command(precopy, "block-dirty-bitmap-add", bitmap, error);
}

static bool
add_reader(const Precopy *precopy, GError **error)
{
    JsonObject *reader = precopy->options->source;

    for (JsonObject *node = reader; node != NULL; node = q_json_object(node, "file")) {
        json_object_remove_member(node, "node-name");
        json_object_remove_member(node, "detect-zeroes");
        json_object_set_boolean_member(node, "read-only", TRUE);
        json_object_set_boolean_member(node, "force-share", TRUE);
    }
    json_object_set_string_member(reader, "node-name", precopy->reader);
    return command(precopy, "blockdev-add", json_object_ref(reader), error)
           && add_bitmap(precopy, precopy->reader, error);
}

void
precopy_clean_up(Qmp *qmp, const char *key)
{
    g_autofree char *drive = g_strconcat("drive-", key, NULL);
    g_autofree char *reader = g_strconcat(READER_PREFIX, key, NULL);

    qmp_do(qmp, "block-dirty-bitmap-remove", bitmap_of(drive), QMP_COMMAND_MS, NULL);
    qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", reader), QMP_COMMAND_MS, NULL);
}

static void
clean_up(const Precopy *precopy)
{
    g_autoptr(Qmp) qmp = qmp_connect(precopy->call->vmid, COPY_MONITOR_MS, NULL);

    if (qmp != NULL) {
        precopy_clean_up(qmp, precopy->options->key);
    }
}

static bool
count_changes(Precopy *precopy, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(precopy->call->vmid, COPY_MONITOR_MS, error);
    g_autoptr(JsonNode) response =
        qmp != NULL ? qmp_command(qmp, "query-named-block-nodes", NULL, COPY_MONITOR_MS, error)
                    : NULL;
    JsonArray *nodes = q_json_rows(response);

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        JsonArray *bitmaps = q_json_array(node, "dirty-bitmaps");

        if (strcmp(q_json_string(node, "node-name", ""), precopy->reader) == 0 && bitmaps != NULL
            && json_array_get_length(bitmaps) == 1) {
            precopy->dirty_bytes =
                q_json_int(json_array_get_object_element(bitmaps, 0), "count", 1);
            precopy->used_bytes = q_json_int(q_json_object(node, "image"), "actual-size", 0);
            return true;
        }
    }
    return response != NULL
           && q_set_error(error, Q_ERROR_INTERNAL, "%s: the dirty bitmap of the copy is missing",
                          precopy->options->key);
}

static void
add_action(JsonArray *actions, const char *type, JsonObject *data)
{
    JsonObject *action = q_json_with_string("type", type);

    json_object_set_object_member(action, "data", data);
    json_array_add_object_element(actions, action);
}

/* Moves the drive's bits to the reader. QEMU completes all writes in flight before a transaction,
 * so the reader sees the data of each bit, and no earlier write is left without one. */
static bool
take_changes(Precopy *precopy, GError **error)
{
    JsonObject *merge = q_json_with_string("node", precopy->reader), *arguments = json_object_new();
    JsonArray *sources = json_array_new(), *actions = json_array_new();

    json_array_add_object_element(sources, bitmap_of(precopy->drive));
    json_object_set_string_member(merge, "target", BITMAP);
    json_object_set_array_member(merge, "bitmaps", sources);
    add_action(actions, "block-dirty-bitmap-merge", merge);
    add_action(actions, "block-dirty-bitmap-clear", bitmap_of(precopy->drive));
    json_object_set_array_member(arguments, "actions", actions);
    return command(precopy, "transaction", arguments, error) && count_changes(precopy, error);
}

/* ------------------------------------------------------------------ rounds */

/* A VM that has stopped cannot be started before this operation has ended. */
static bool
on_progress(uint64_t done_bytes, uint64_t total_bytes, gpointer data)
{
    const CopyLog *log = data;

    return guest_running(log->call->vmid) && copy_log_progress(done_bytes, total_bytes, data);
}

static bool
copy_data(const Precopy *precopy, GError **error)
{
    const PrecopyOptions *options = precopy->options;
    CopyLog log = { precopy->call, precopy->drive, q_clock_mono_ms() };

    return storage_copy_in_use(options->copy->set, options->from, is_direct(options->source),
                               options->to, options->copy->kib_s, on_progress, &log, error)
           || (!guest_running(precopy->call->vmid)
               && q_prefix_error(error, "the VM has stopped: "));
}

/* A pause flushes all disks, and should find little to do. The mirror's flush reports errors. */
static void
flush_target(const Precopy *precopy)
{
    const char *path =
        q_json_string(q_json_object(precopy->options->target, "file"), "filename", "");
    int fd = path[0] == '/' ? storage_open_volume(path, O_RDONLY, NULL) : -1;

    if (fd >= 0) {
        fdatasync(fd);
        close(fd);
    }
}

static bool
copy_changes(const Precopy *precopy, int64_t kib_s, int stall_ms, GError **error)
{
    const PrecopyOptions *options = precopy->options;
    g_autofree char *id = copy_job_id(options->key);

    if (precopy->dirty_bytes == 0) {
        return true;
    }
    JsonObject *job = q_json_with_string("job-id", id);
    json_object_set_string_member(job, "device", precopy->reader);
    json_object_set_string_member(job, "target", q_json_string(options->target, "node-name", ""));
    json_object_set_string_member(job, "sync", "bitmap");
    json_object_set_string_member(job, "bitmap", BITMAP);
    json_object_set_string_member(job, "bitmap-mode", "on-success");
    json_object_set_int_member(job, "speed", kib_s * 1024);
    json_object_set_boolean_member(job, "auto-dismiss", FALSE);
    return command(precopy, "blockdev-backup", job, error)
           && copy_job_wait(precopy->call, options->key, options->target, stall_ms, NULL, error)
           && command(precopy, "block-job-dismiss", q_json_with_string("id", id), error);
}

/* Leaves the mirror running only if it has missed no write. */
static bool
try_mirror(Precopy *precopy, bool *is_ready, GError **error)
{
    const PrecopyOptions *options = precopy->options;
    g_autofree char *id = copy_job_id(options->key);
    g_autoptr(Qmp) qmp = qmp_connect(precopy->call->vmid, COPY_MONITOR_MS, error);
    MirrorOptions mirror = { .id = id,
                             .key = options->key,
                             .replaces = q_json_string(options->image, "node-name", "") };

    if (qmp == NULL
        || !mirror_start_job(qmp, q_json_string(options->target, "node-name", ""), &mirror,
                             error)) {
        return false;
    }
    g_clear_pointer(&qmp, qmp_free);
    if (!copy_job_wait(precopy->call, options->key, options->target, PAUSED_STALL_MS, NULL, error)
        || !take_changes(precopy, error)) {
        return false;
    }
    *is_ready = precopy->dirty_bytes == 0;
    return *is_ready || mirror_end(precopy->call->vmid, id, false, NULL, error);
}

static bool
try_mirror_paused(Precopy *precopy, bool *is_ready, GError **error)
{
    int64_t max_bytes = 2 * MAX(precopy->dirty_bytes, SMALL_BYTES);
    int64_t began_ms = q_clock_mono_ms();
    g_autoptr(GError) cause = NULL;

    if (!operation_pause(precopy->call->vmid, &cause)) {
        guest_say(precopy->call, "%s: continuing without a pause: %s", precopy->drive,
                  cause->message);
    }
    bool ok = take_changes(precopy, error)
              && (precopy->dirty_bytes > max_bytes
                  || (copy_changes(precopy, 0, PAUSED_STALL_MS, error)
                      && try_mirror(precopy, is_ready, error)));
    ok = operation_resume(precopy->call->vmid, ok ? error : NULL) && ok;
    if (ok && cause == NULL) {
        guest_say(precopy->call,
                  "%s: the VM was paused for %" G_GINT64_FORMAT " ms to copy its last changes",
                  precopy->drive, q_clock_mono_ms() - began_ms);
    }
    return ok;
}

/* After a discard, such as fstrim, the bitmap has more than the disk's data. A backup job would
 * allocate those holes on any target, and a mirror only on some. */
static bool
has_many_holes(const Precopy *precopy)
{
    return precopy->used_bytes > 0 && precopy->dirty_bytes > precopy->used_bytes + SLACK_BYTES;
}

static bool
catch_up(Precopy *precopy, bool *is_ready, GError **error)
{
    int64_t last_bytes = G_MAXINT64;

    for (int misses = 0; !*is_ready && misses < MISSES_MAX;) {
        int64_t kib_s = misses < MISSES_LIMITED ? precopy->options->copy->kib_s : 0;
        int64_t began_ms = q_clock_mono_ms();

        if (!take_changes(precopy, error)) {
            return false;
        }
        if (has_many_holes(precopy)) {
            return true;
        }
        if (!copy_changes(precopy, kib_s, COPY_JOB_STALL_MS, error)) {
            return false;
        }
        flush_target(precopy);
        int64_t bytes = precopy->dirty_bytes, took_ms = q_clock_mono_ms() - began_ms;
        bool is_last = took_ms <= SHORT_MS || (bytes <= SMALL_BYTES && kib_s == 0);
        if (bytes == 0 && misses == 0 ? !try_mirror(precopy, is_ready, error)
                                      : is_last && !try_mirror_paused(precopy, is_ready, error)) {
            return false;
        }
        misses += is_last || bytes >= last_bytes - (last_bytes / 4);
        last_bytes = bytes;
    }
    return true;
}

bool
precopy_run(const PrecopyOptions *options, bool *is_ready, GError **error)
{
    g_autofree char *drive = g_strconcat("drive-", options->key, NULL);
    g_autofree char *reader = g_strconcat(READER_PREFIX, options->key, NULL);
    Precopy precopy = { options, options->copy->call, drive, reader };

    *is_ready = false;
    clean_up(&precopy); /* an older release that undid a killed copy has left them */
    bool ok = add_bitmap(&precopy, drive, error) && add_reader(&precopy, error)
              && copy_data(&precopy, error)
              && command(&precopy, "blockdev-add", json_object_ref(options->target), error)
              && nfs_writes_record(precopy.call->vmid, error)
              && catch_up(&precopy, is_ready, error);
    if (ok) {
        clean_up(&precopy);
    }
    return ok;
}
