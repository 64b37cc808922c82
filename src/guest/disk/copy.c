#include "guest/disk/copy.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/volume_claims.h"
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/disk/copy_job.h"
#include "guest/disk/disk_change.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/disk/pivot.h"
#include "guest/disk/precopy.h"
#include "guest/fault/disk_faults.h"
#include "guest/qemu/filter.h"
#include "guest/qemu/mirror.h"
#include "guest/qemu/nfs_writes.h"
#include "guest/volume/disks.h"
#include "storage/files/open_volume.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"

#define RESIZE_MS 60000

enum { BUFFER_MIB = 16, BUFFER_MAX_MIB = 256, SPARSE_FROM_GIB = 32 };

/* ------------------------------------------------------------------ stopped */

static bool
log_while_running(uint64_t done, uint64_t all, gpointer data)
{
    const CopyLog *log = data;

    return guest_running(log->call->vmid) && copy_log_progress(done, all, data);
}

bool
guest_copy_stopped(const GuestCopy *copy, const char *from, const char *snapshot, const char *to,
                   GError **error)
{
    int64_t began_ms = q_clock_mono_ms();
    CopyLog log = { copy->call, "copy", began_ms };

    if (storage_copy(copy->set, from, snapshot, to, copy->kib_s,
                     copy->ends_with_vm ? log_while_running : copy_log_progress, &log, error)) {
        return disk_faults_confirm(copy->call, DISK_USE_COPY, began_ms, error);
    }
    return copy->ends_with_vm && !guest_running(copy->call->vmid)
           && q_prefix_error(
               error, "VM %u has exited, and could not start during the copy: ", copy->call->vmid);
}

/* ------------------------------------------------------------------ QEMU's images */

/* A conversation of one command: others need the monitor while a disk is copied. */
static JsonNode *
ask(const GuestCopy *copy, const char *command, JsonObject *arguments, int timeout_ms,
    GError **error)
{
    g_autoptr(JsonObject) owned = arguments;
    g_autoptr(Qmp) qmp = qmp_connect(copy->call->vmid, COPY_MONITOR_MS, error);

    return qmp != NULL ? qmp_command(qmp, command, g_steal_pointer(&owned), timeout_ms, error)
                       : NULL;
}

/* (transfer full) */
static JsonObject *
find_node(const GuestCopy *copy, const char *pattern, GError **error)
{
    g_autoptr(JsonNode) answer = ask(copy, "query-named-block-nodes", NULL, QMP_COMMAND_MS, error);
    JsonArray *nodes = q_json_rows(answer);

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);

        if (q_matches(pattern, q_json_string(node, "node-name", ""))) {
            return json_object_ref(node);
        }
    }
    if (answer != NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "QEMU has no disk '%s'", pattern);
    }
    return NULL;
}

uint64_t
guest_image_size(const GuestCopy *copy, const char *key, const char *volume, GError **error)
{
    if (copy->is_live) {
        g_autofree char *pattern = g_strdup_printf("drive-%s", key);
        g_autoptr(JsonObject) node = find_node(copy, pattern, error);
        JsonObject *image = node != NULL ? q_json_object(node, "image") : NULL;

        return image != NULL ? q_json_int(image, "virtual-size", 0) : 0;
    }
    g_autoptr(StorageVolume) stat = storage_volume_stat(copy->set, volume, error);
    return stat != NULL ? stat->size_bytes : 0;
}

/* ------------------------------------------------------------------ the new image, opened */

/* Names below the drive's own must be new: the old image has them until it is closed. */
static void
rename_nodes(JsonObject *node, const char *suffix)
{
    JsonObject *file = q_json_object(node, "file");
    const char *old = q_json_string(node, "node-name", NULL);

    if (old != NULL) {
        g_autofree char *name = g_strconcat(old, "-", suffix, NULL);
        json_object_set_string_member(node, "node-name", name);
    }
    if (file != NULL) {
        rename_nodes(file, suffix);
    }
}

/* As the drive itself would open it at a start, less what is its own: the throttle on top. */
static JsonObject *
target_node(const GuestCopy *copy, const char *key, const char *value, const char *suffix,
            GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    GuestSection *section = guest_config_main(config);
    GuestCall quiet = *copy->call;
    g_auto(GuestBuild) build = { 0 };
    g_autofree char *node = g_strdup_printf("drive-%s", key);

    quiet.say = guest_say_nothing;
    guest_section_copy(copy->section, section);
    guest_set(section, key, value);
    if (!guest_build(&quiet, section, &build, error)) {
        return NULL;
    }
    const char *text = guest_command_blockdev(build.command, node);
    g_autoptr(JsonObject) drive = text != NULL ? q_json_parse_object(text, -1, error) : NULL;
    JsonObject *format = drive != NULL ? q_json_object(drive, "file") : NULL;
    if (format == NULL) {
        q_set_error(error, Q_ERROR_INTERNAL, "%s: QEMU has no such disk", key);
        return NULL;
    }
    json_object_ref(format);
    rename_nodes(format, suffix);
    return format;
}

/* Of the file or device below @node; -1: it has none that we can open. */
static int64_t
size_below(JsonObject *node)
{
    JsonObject *file = q_json_object(node, "file");
    const char *path = file != NULL ? q_json_string(file, "filename", "") : "";
    int fd = path[0] == '/' ? storage_open_volume(path, O_RDONLY, NULL) : -1;
    int64_t bytes = fd >= 0 ? lseek(fd, 0, SEEK_END) : -1;

    if (fd >= 0) {
        close(fd);
    }
    return bytes;
}

/* Ceph gives whole MiB, LVM whole extents: the copy is as large as its original, not larger. Only
 * raw images can be so; and flash memory has its size already. */
static void
limit_size(const GuestCopy *copy, const char *key, JsonObject *node)
{
    uint64_t bytes = guest_image_size(copy, key, NULL, NULL);

    if (strcmp(q_json_string(node, "driver", ""), "raw") == 0 && bytes > 0
        && !json_object_has_member(node, "size") && size_below(node) != (int64_t)bytes) {
        json_object_set_int_member(node, "size", (int64_t)bytes);
    }
}

/* A node with options beyond its file's name has them in its own. */
static bool
is_limited(JsonObject *node)
{
    const char *name = q_json_string(node, "file", "");

    return g_str_has_prefix(name, "json:") && strstr(name, "\"size\":") != NULL;
}

/* The drive takes the size of its new image, as it would at the next start. A mirror, a migration
 * and a replication run all need the two to be equal. */
static bool
adopt_size(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *volume = guest_volume_of(copy->section, key);
    g_autoptr(StorageVolume) stat = storage_volume_stat(copy->set, volume, error);

    if (stat == NULL || stat->size_bytes <= guest_image_size(copy, key, NULL, NULL)) {
        return stat != NULL;
    }
    JsonObject *arguments = json_object_new();
    g_autofree char *drive = g_strdup_printf("drive-%s", key);
    json_object_set_string_member(arguments, "node-name", drive);
    json_object_set_int_member(arguments, "size", (int64_t)stat->size_bytes);
    g_autoptr(JsonNode) done = ask(copy, "block_resize", arguments, RESIZE_MS, error);
    return done != NULL;
}

/* The guest is on the new image for good, which may then grow: QEMU lets none that is limited. Not
 * without need: QEMU opens a reopened image anew later, and may then meet its own old locks. */
static bool
unlimit_size(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *pattern = g_strdup_printf("format-%s-[0-9a-f]{4}", key);
    g_autoptr(JsonObject) present = find_node(copy, pattern, error);

    if (present == NULL || !is_limited(present)) {
        return present != NULL;
    }
    const char *suffix = strrchr(q_json_string(present, "node-name", ""), '-') + 1;
    g_autoptr(JsonObject) node =
        target_node(copy, key, guest_get(copy->section, key), suffix, error);
    JsonObject *file = node != NULL ? q_json_object(node, "file") : NULL;

    if (file == NULL || strcmp(q_json_string(node, "driver", ""), "raw") != 0) {
        return node != NULL;
    }
    g_autofree char *child = g_strdup(q_json_string(file, "node-name", ""));
    JsonObject *arguments = json_object_new();
    JsonArray *nodes = json_array_new();
    json_object_set_string_member(node, "file", child);
    json_array_add_object_element(nodes, json_object_ref(node));
    json_object_set_array_member(arguments, "options", nodes);
    g_autoptr(JsonNode) done = ask(copy, "blockdev-reopen", arguments, QMP_COMMAND_MS, error);
    return done != NULL;
}

/* ------------------------------------------------------------------ the mirror */

/* (transfer full): the node of the drive's image, below its throttle */
static JsonObject *
find_image(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *pattern = g_strdup_printf("format-%s(-[0-9a-f]{4})?", key);

    return find_node(copy, pattern, error);
}

/* The mirror writes zeroes where the source has none of its data, and QEMU allocates those unless
 * it may unmap. The guest's own requests are still filtered by the drive's node above. */
static void
keep_thin(const GuestCopy *copy, const char *volume, JsonObject *target)
{
    g_autofree char *name = g_strndup(volume, strcspn(volume, ":"));
    Storage *storage = storage_get(copy->set, name, NULL);

    if (storage == NULL || !storage_is_thin(storage, q_json_string(target, "driver", ""))) {
        return;
    }
    for (JsonObject *node = target; node != NULL; node = q_json_object(node, "file")) {
        json_object_set_string_member(node, "discard", "unmap");
    }
}

/* Returns: (transfer full): the template's volume that QEMU has open below @image, if it is one */
static char *
find_base(const GuestCopy *copy, const char *source, JsonObject *image)
{
    g_autoptr(StorageVolume) volume = storage_volume_stat(copy->set, source, NULL);
    JsonObject *backing = q_json_object(q_json_object(image, "image"), "backing-image");

    if (volume == NULL || volume->parent == NULL || backing == NULL) {
        return NULL;
    }
    g_autofree char *base =
        g_strdup_printf("%.*s:%s", (int)strcspn(source, ":"), source, volume->parent);
    g_autofree char *path = storage_path(copy->set, base, NULL, NULL, NULL, NULL);
    const char *opened = q_json_string(backing, "filename", "");
    g_autofree char *canonical = opened[0] == '/' ? g_canonicalize_filename(opened, NULL) : NULL;
    return path != NULL && strcmp(path, canonical != NULL ? canonical : opened) == 0
                   && storage_can(copy->set, base, STORAGE_CAN_COPY, NULL)
               ? g_steal_pointer(&base)
               : NULL;
}

/*
 * With "full", QEMU first writes zeroes over the whole target. With "top" it copies only what the
 * image itself has, so the target must already read like the rest: as zero, or as the base of a
 * linked clone, which never changes and is copied here. Returns: the mode; NULL with an error
 */
static const char *
prepare_target(const GuestCopy *copy, JsonObject *image, const char *source, const char *volume,
               GError **error)
{
    if (!storage_can(copy->set, volume, STORAGE_CAN_SPARSE, NULL)) {
        return "full";
    }
    if (q_json_int(image, "backing_file_depth", 1) == 0) {
        return "top";
    }
    g_autofree char *base = find_base(copy, source, image);
    if (base == NULL) {
        return "full";
    }
    return guest_copy_stopped(copy, base, NULL, volume, error) ? "top" : NULL;
}

/* QEMU passes over the holes of a raw image one buffer at a time. The buffer grows with their
 * share, so that a step has about as much data as with the default. */
static int64_t
buffer_bytes(JsonObject *node)
{
    JsonObject *image = q_json_object(node, "image");
    int64_t size = q_json_int(image, "virtual-size", 0);
    int64_t used = MAX(q_json_int(image, "actual-size", 0), (int64_t)SPARSE_FROM_GIB << 30);

    return strcmp(q_json_string(image, "format", ""), "raw") == 0
               ? CLAMP(size / used, 1, BUFFER_MAX_MIB / BUFFER_MIB) * BUFFER_MIB << 20
               : 0;
}

/* @present: the drive's image. @is_open: QEMU has @target open already. @bytes: (out): how much was
 * copied */
static bool
run_mirror(const GuestCopy *copy, const char *key, JsonObject *present, JsonObject *target,
           bool is_open, const char *sync, int64_t *bytes, GError **error)
{
    uint32_t vmid = copy->call->vmid;
    g_autofree char *id = copy_job_id(key);
    g_autoptr(Qmp) qmp = qmp_connect(vmid, COPY_MONITOR_MS, error);
    MirrorOptions options = { .id = id, .key = key, .sync = sync, .bytes_s = copy->kib_s * 1024 };

    if (qmp == NULL) {
        return false;
    }
    options.replaces = q_json_string(present, "node-name", "");
    options.buffer_bytes = buffer_bytes(present);
    if (is_open ? !mirror_start_job(qmp, q_json_string(target, "node-name", ""), &options, error)
                : !mirror_start(qmp, json_object_ref(target), &options, error)) {
        return false;
    }
    g_clear_pointer(&qmp, qmp_free);
    return nfs_writes_record(vmid, error)
           && copy_job_wait(copy->call, key, target, COPY_JOB_STALL_MS, bytes, error);
}

/* QEMU may use only a part of a volume: of an EFI disk, or of one that has grown behind its back.
 */
static bool
has_size(const GuestCopy *copy, const char *volume, int64_t bytes)
{
    g_autoptr(StorageVolume) stat = storage_volume_stat(copy->set, volume, NULL);

    return stat != NULL && stat->size_bytes == (uint64_t)bytes
           && storage_can(copy->set, volume, STORAGE_CAN_COPY, NULL);
}

/* Returns when the mirror is ready. @bytes: (out): the size of what was copied */
static bool
fill_target(const GuestCopy *copy, const char *key, const char *volume, JsonObject *target,
            int64_t *bytes, GError **error)
{
    g_autofree char *from = guest_volume_of(copy->section, key);
    g_autoptr(JsonObject) source = target_node(copy, key, guest_get(copy->section, key), "", error);
    g_autoptr(JsonObject) image = source != NULL ? find_image(copy, key, error) : NULL;
    bool is_ready = false;

    if (image == NULL) {
        return false;
    }
    *bytes = q_json_int(q_json_object(image, "image"), "virtual-size", 0);
    if (!precopy_is_possible(source) || !storage_can(copy->set, volume, STORAGE_CAN_SPARSE, NULL)
        || !has_size(copy, from, *bytes)) {
        const char *sync = prepare_target(copy, image, from, volume, error);

        return sync != NULL && run_mirror(copy, key, image, target, false, sync, bytes, error);
    }
    PrecopyOptions options = { copy, key, from, volume, source, target, image };
    if (!precopy_run(&options, &is_ready, error)) {
        return false;
    }
    if (!is_ready) {
        guest_say(copy->call,
                  "drive-%s: the VM changes too much of the disk: mirroring all of it, which may "
                  "allocate its holes on the target",
                  key);
    }
    return is_ready || run_mirror(copy, key, image, target, true, "full", bytes, error);
}

void
guest_close_moved(Qmp *qmp, const char *key)
{
    g_autofree char *pattern = g_strdup_printf("format-%s-[0-9a-f]{4}", key);
    g_autoptr(JsonNode) answer =
        qmp_command(qmp, "query-named-block-nodes", NULL, QMP_COMMAND_MS, NULL);
    JsonArray *nodes = q_json_rows(answer);

    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        const char *name = q_json_string(json_array_get_object_element(nodes, i), "node-name", "");

        if (q_matches(pattern, name)) {
            qmp_do(qmp, "blockdev-del", q_json_with_string("node-name", name), QMP_COMMAND_MS,
                   NULL);
        }
    }
}

/* Errors: Q_ERROR_CONFLICT: the drive is not on the volume that the configuration names */
static bool
check_image(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *drive = g_strdup_printf("drive-%s", key);
    g_autoptr(JsonObject) present = find_node(copy, drive, error);
    g_autoptr(JsonObject) named =
        present != NULL ? target_node(copy, key, guest_get(copy->section, key), "", error) : NULL;
    JsonObject *file = named;

    if (named == NULL) {
        return false;
    }
    while (q_json_object(file, "file") != NULL) {
        file = q_json_object(file, "file");
    }
    /* QEMU tells of a node as a path, or as JSON with all that is below it. */
    const char *image = q_json_string(
        file, "filename", q_json_string(file, "image", q_json_string(file, "path", "")));
    const char *opened = q_json_string(present, "file", ""), *at = strstr(opened, image);
    /* A file name must match whole: one storage's directory may end like another's. */
    if (at != NULL && at != opened && at[-1] != '"' && json_object_has_member(file, "filename")) {
        at = NULL;
    }
    char after = at != NULL && *image != '\0' ? at[strlen(image)] : '\0';
    return (at != NULL && (after == '\0' || after == '"'))
           || q_set_error(error, Q_ERROR_CONFLICT,
                          "%s: the VM uses a different volume than its configuration names, "
                          "because a disk move was interrupted: stop and start it first",
                          key);
}

JsonObject *
guest_mirror_target(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *suffix = g_strdup_printf("%04x", g_random_int() & 0xffff);
    g_autofree char *volume = guest_volume_of(copy->section, key);
    JsonObject *node = target_node(copy, key, guest_get(copy->section, key), suffix, error);

    if (node != NULL) {
        limit_size(copy, key, node);
        keep_thin(copy, volume, node);
    }
    return node;
}

bool
guest_mirror_begin(const GuestCopy *copy, const char *key, const char *volume, GError **error)
{
    uint32_t vmid = copy->call->vmid;
    g_autofree char *suffix = g_strdup_printf("%04x", g_random_int() & 0xffff);
    g_autofree char *source = guest_volume_of(copy->section, key);
    g_autoptr(GuestConfig) wanted = guest_config_parse(NULL);

    guest_section_copy(copy->section, guest_config_main(wanted));
    guest_volume_moved(wanted, key, volume, 0);
    /* A replication run of an older release has no journal. QEMU aborts over its filter. */
    g_autoptr(JsonObject) node =
        check_image(copy, key, error) && live_release_all(copy->call, LIVE_REPLICATION, error)
            ? target_node(copy, key, guest_get(guest_config_main(wanted), key), suffix, error)
            : NULL;
    if (node == NULL) {
        return false;
    }
    limit_size(copy, key, node);
    keep_thin(copy, volume, node);
    Effect mirror = { EFFECT_MIRROR, .subject = key, .volume = source, .target = volume };
    int64_t bytes = 0, began_ms = q_clock_mono_ms();
    if (!operation_record(vmid, &mirror, error)
        || !fill_target(copy, key, volume, node, &bytes, error)
        || !disk_faults_confirm(copy->call, DISK_USE_COPY, began_ms, error)) {
        return false;
    }
    double gib = (double)bytes / (1 << 30);
    guest_say(copy->call, "drive-%s: transferred %.1f GiB of %.1f GiB (100.00%%), ready", key, gib,
              gib);
    return true;
}

/* After the job has ended. */
static bool
close_nodes(const GuestCall *call, const char *key, GError **error)
{
    g_autoptr(Qmp) qmp = qmp_connect(call->vmid, COPY_MONITOR_MS, error);

    if (qmp != NULL) {
        precopy_clean_up(qmp, key);
        guest_close_moved(qmp, key);
    }
    return qmp != NULL;
}

static bool
end_job(const GuestCall *call, const char *key, char **failure, GError **error)
{
    g_autofree char *id = copy_job_id(key);

    return mirror_end(call->vmid, id, false, failure, error);
}

bool
guest_mirror_keep(const GuestCall *call, const char *key, GError **error)
{
    g_autoptr(JsonObject) job = NULL;
    g_autofree char *failure = NULL;

    if (!copy_job_find(call, key, &job, error) || !end_job(call, key, &failure, error)
        || !close_nodes(call, key, error)) {
        return false;
    }
    operation_forget(call->vmid, EFFECT_MIRROR, key);
    return (job != NULL && failure == NULL)
           || q_set_error(error, Q_ERROR_IO,
                          "%s: the new volume could not be written completely: %s", key,
                          failure != NULL ? failure : "the copy ended prematurely");
}

/* The drive ends up on the volume that the configuration names. If the pivot fails, the
 * configuration names the old one again. */
static bool
settle_drive(const GuestCopy *copy, GuestFile *file, const char *key, const Effect *effect,
             GError **error)
{
    const GuestCall *call = copy->call;
    g_autofree char *named = guest_volume_of(copy->section, key), *failure = NULL;
    bool pivots = effect->target != NULL && g_strcmp0(named, effect->target) == 0;
    g_autoptr(GError) cause = NULL;

    if (!(pivots ? mirror_pivot(call->vmid, copy->section, key, &failure, error)
                 : end_job(call, key, &failure, error))
        || !close_nodes(call, key, error)) {
        return false;
    }
    if (pivots && !check_image(copy, key, &cause)) {
        if (cause->code != Q_ERROR_CONFLICT) {
            return q_propagate_error(error, &cause); /* its volume is unknown */
        }
        guest_say(call, "WARN: %s: the VM continues on '%s': %s", key, effect->volume,
                  failure != NULL ? failure : cause->message);
        return guest_move_revert(call, file, key, effect->volume, error)
               && guest_claims_release(call, key, effect->target, error);
    }
    /* Flash memory never grows. */
    if (pivots && strcmp(key, "efidisk0") != 0
        && !(unlimit_size(copy, key, &cause) && adopt_size(copy, key, &cause))) {
        guest_say(call, "WARN: %s cannot grow before the next start: %s", key, cause->message);
    }
    if (pivots) {
        return guest_claims_keep_only(call, copy->section, key, error);
    }
    return effect->target == NULL || guest_claims_release(call, key, effect->target, error);
}

bool
guest_mirror_settle(const GuestCall *call, const Effect *effect, GError **error)
{
    /* The configuration must be the present one, and must not come to name the target later. */
    bool is_move = effect->target == NULL || guest_volume_is_owned(effect->target, call->vmid);
    g_autoptr(GuestFile) file =
        !is_move
                || ((cfs_quorate(call->cfs, NULL)
                     || q_set_error(error, Q_ERROR_NO_QUORUM, "no quorum"))
                    && stored_abandon(call->cfs, call->vmid, effect->target, error))
            ? guest_file_read(call->cfs, NULL, call->vmid, error)
            : NULL;
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(call->cfs, error) : NULL;

    if (set == NULL || !guest_disks_answer(set, guest_config_main(file->config), error)) {
        return false;
    }
    GuestCopy copy = { call, set, guest_config_main(file->config), .is_live = true };
    if (effect->subject != NULL) {
        return settle_drive(&copy, file, effect->subject, effect, error);
    }
    g_autoptr(GPtrArray) images = guest_images(copy.section);
    for (guint i = 0; i < images->len; i++) {
        const char *key = ((const GuestImage *)images->pdata[i])->key;
        g_autoptr(JsonObject) job = NULL;

        if (!copy_job_find(call, key, &job, error)
            || (job != NULL && !settle_drive(&copy, file, key, effect, error))) {
            return false;
        }
    }
    return true;
}
