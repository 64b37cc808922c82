#include "guest/copy.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/nfs_writes.h"
#include "guest/unfinished.h"
#include "storage/volume.h"
#include "sys/clock.h"
#include "sys/space.h"
#include "sys/stop.h"

#define LOOK_MS 200
#define SAY_MS 5000
#define STALL_MS 120000
#define END_MS 60000

/* ------------------------------------------------------------------ stopped */

typedef struct {
    const GuestCall *call;
    int64_t said_ms;
} Teller;

static void
tell(Teller *teller, const char *what, uint64_t done, uint64_t all)
{
    if (q_clock_mono_ms() - teller->said_ms >= SAY_MS) {
        teller->said_ms = q_clock_mono_ms();
        guest_say(teller->call, "%s: transferred %.1f GiB of %.1f GiB (%.2f%%)", what,
                  done / 1073741824.0, all / 1073741824.0, all > 0 ? 100.0 * done / all : 100.0);
    }
}

static bool
on_progress(uint64_t done, uint64_t all, gpointer data)
{
    tell(data, "copy", done, all);
    return true;
}

bool
guest_copy_stopped(const GuestCopy *copy, const char *from, const char *snapshot, const char *to,
                   GError **error)
{
    Teller teller = { copy->call, q_clock_mono_ms() };

    return storage_copy(copy->set, from, snapshot, to, copy->kib_s, on_progress, &teller, error);
}

/* ------------------------------------------------------------------ QEMU's images */

bool
guest_disks_answer(StorageSet *set, const GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *volume = guest_volume_of(section, key);

        if (volume == NULL || g_str_has_prefix(key, "unused")) {
            continue;
        }
        g_autofree char *name = g_strndup(volume, strcspn(volume, ":"));
        Storage *storage = storage_get(set, name, NULL);
        if (storage != NULL && storage_is_lost(storage) && !storage_activate(storage, error)) {
            return q_prefix_error(error, "%s: ", key);
        }
    }
    return true;
}

/* (transfer full) */
static JsonObject *
find_node(Qmp *qmp, const char *pattern, GError **error)
{
    g_autoptr(JsonNode) answer =
        qmp_command(qmp, "query-named-block-nodes", NULL, QMP_COMMAND_MS, error);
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
    if (copy->qmp != NULL) {
        g_autofree char *pattern = g_strdup_printf("drive-%s", key);
        g_autoptr(JsonObject) node = find_node(copy->qmp, pattern, error);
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
    int fd = path[0] == '/' ? open(path, O_RDONLY | O_CLOEXEC) : -1;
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
    return qmp_do(copy->qmp, "block_resize", arguments, END_MS, error);
}

/* The guest is on the new image for good, which may then grow: QEMU lets none that is limited. Not
 * without need: QEMU opens a reopened image anew later, and may then meet its own old locks. */
static bool
unlimit_size(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *pattern = g_strdup_printf("format-%s-[0-9a-f]{4}", key);
    g_autoptr(JsonObject) present = find_node(copy->qmp, pattern, error);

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
    return qmp_do(copy->qmp, "blockdev-reopen", arguments, QMP_COMMAND_MS, error);
}

/* ------------------------------------------------------------------ the mirror */

static char *
job_id(const char *key)
{
    return g_strdup_printf("mirror-%s", key);
}

/* With "full", QEMU first writes zeroes over the whole target. A new file or qcow2 image reads as
 * zero already, and "top" copies all data of an image that has no backing file. */
static const char *
sync_mode(JsonArray *nodes, JsonObject *source, const char *target)
{
    for (guint i = 0; i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);

        if (strcmp(q_json_string(node, "node-name", ""), target) == 0
            && q_json_int(source, "backing_file_depth", 1) == 0
            && (strcmp(q_json_string(node, "drv", ""), "qcow2") == 0
                || q_matches("/(?!dev/).*", q_json_string(node, "file", "")))) {
            return "top";
        }
    }
    return "full";
}

static bool
start_job(const GuestCopy *copy, const char *key, const char *target, GError **error)
{
    JsonObject *arguments = json_object_new();
    g_autofree char *job = job_id(key);
    g_autofree char *device = g_strdup_printf("drive-%s", key);
    g_autofree char *pattern = g_strdup_printf("format-%s(-[0-9a-f]{4})?", key);
    g_autoptr(JsonObject) present = NULL;

    /* The image under the throttle: the one that is replaced in the end. Not the new one. */
    g_autoptr(JsonNode) answer =
        qmp_command(copy->qmp, "query-named-block-nodes", NULL, QMP_COMMAND_MS, error);
    JsonArray *nodes = q_json_rows(answer);
    for (guint i = 0; nodes != NULL && i < json_array_get_length(nodes); i++) {
        JsonObject *node = json_array_get_object_element(nodes, i);
        const char *name = q_json_string(node, "node-name", "");

        if (q_matches(pattern, name) && strcmp(name, target) != 0) {
            g_clear_pointer(&present, json_object_unref);
            present = json_object_ref(node);
        }
    }
    if (present == NULL) {
        json_object_unref(arguments);
        return answer != NULL
               && q_set_error(error, Q_ERROR_NOT_FOUND, "QEMU has no disk '%s'", key);
    }
    json_object_set_string_member(arguments, "job-id", job);
    json_object_set_string_member(arguments, "device", device);
    json_object_set_string_member(arguments, "target", target);
    json_object_set_string_member(arguments, "replaces", q_json_string(present, "node-name", ""));
    json_object_set_string_member(arguments, "sync", sync_mode(nodes, present, target));
    /* What the guest is told to be written is on both: whichever counts later has it. */
    json_object_set_string_member(arguments, "copy-mode", "write-blocking");
    json_object_set_int_member(arguments, "speed", copy->kib_s * 1024);
    return qmp_do(copy->qmp, "blockdev-mirror", arguments, QMP_COMMAND_MS, error);
}

/* The job of @key, or NULL if there is none (any more). */
static JsonObject *
find_job(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *id = job_id(key);
    g_autoptr(JsonNode) answer =
        qmp_command(copy->qmp, "query-block-jobs", NULL, QMP_COMMAND_MS, error);
    JsonArray *jobs = q_json_rows(answer);

    for (guint i = 0; jobs != NULL && i < json_array_get_length(jobs); i++) {
        JsonObject *job = json_array_get_object_element(jobs, i);

        if (strcmp(q_json_string(job, "device", ""), id) == 0) {
            return json_object_ref(job);
        }
    }
    return NULL;
}

/* A job that is gone has succeeded or failed: only its last event says which. */
static bool
wait_end(const GuestCopy *copy, const char *key, int wait_ms, GError **error)
{
    int64_t deadline_ms = q_clock_mono_ms() + wait_ms;
    g_autofree char *id = job_id(key);
    g_autoptr(GError) unheard = NULL;

    for (;;) {
        int64_t left_ms = MAX(deadline_ms - q_clock_mono_ms(), 0);
        g_autoptr(JsonObject) event = qmp_event(copy->qmp, (int)left_ms, &unheard);
        JsonObject *data = event != NULL ? q_json_object(event, "data") : NULL;
        const char *name = event != NULL ? q_json_string(event, "event", "") : "";

        if (event == NULL) {
            return q_set_error(error, Q_ERROR_UNKNOWN, "%s: the result of the copy is unknown: %s",
                               key, unheard->message);
        }
        if (data == NULL || strcmp(q_json_string(data, "device", ""), id) != 0
            || !q_is_word_of("BLOCK_JOB_COMPLETED BLOCK_JOB_CANCELLED", name)) {
            continue;
        }
        bool cancelled = strcmp(name, "BLOCK_JOB_CANCELLED") == 0;
        const char *why = q_json_string(data, "error", cancelled ? "cancelled" : NULL);
        return why == NULL || q_set_error(error, Q_ERROR_IO, "%s: the copy failed: %s", key, why);
    }
}

static bool
wait_ready(const GuestCopy *copy, const char *key, const char *path, GError **error)
{
    Teller teller = { copy->call, q_clock_mono_ms() };
    g_autofree char *what = g_strdup_printf("drive-%s", key);
    int64_t moved_ms = teller.said_ms, seen = -1;

    for (;;) {
        g_autoptr(GError) unheard = NULL;
        g_autoptr(JsonObject) job = find_job(copy, key, &unheard);
        int64_t now_ms = q_clock_mono_ms();

        if (unheard != NULL) {
            return q_propagate_error(error, &unheard);
        }
        if (job == NULL) {
            wait_end(copy, key, 0, &unheard); /* it has ended: only the reason may be unknown */
            return q_set_error(error, Q_ERROR_IO, "%s",
                               unheard != NULL ? unheard->message : "the copy ended prematurely");
        }
        int64_t done = q_json_int(job, "offset", 0), all = q_json_int(job, "len", 0);
        if (q_json_bool(job, "ready", false)) {
            guest_say(copy->call, "%s: transferred %.1f GiB of %.1f GiB (100.00%%), ready", what,
                      done / 1073741824.0, all / 1073741824.0);
            return true;
        }
        if (strcmp(q_json_string(job, "io-status", "ok"), "ok") != 0) {
            return q_set_error(error, Q_ERROR_IO, "%s: the new volume cannot be written: %s", key,
                               q_json_string(job, "io-status", ""));
        }
        if (!q_space_check(path, 1, (uint64_t)MAX(all - done, 0), error)) {
            return q_prefix_error(error, "%s: ", key);
        }
        if (q_stop_take()) { /* who stops the task wants the guest to stay as it is */
            return q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
        }
        moved_ms = done != seen ? now_ms : moved_ms;
        seen = done;
        if (now_ms - moved_ms > STALL_MS) {
            return q_set_error(error, Q_ERROR_TIMEOUT, "%s: nothing was copied for %d s", key,
                               STALL_MS / 1000);
        }
        tell(&teller, what, done, all);
        g_usleep(LOOK_MS * 1000);
    }
}

/* Tells the job of @key to end by @command. Errors: Q_ERROR_UNKNOWN: it may have, or still may;
 * others: it has failed, and the guest goes on with its own image */
static bool
end_job(const GuestCopy *copy, const char *key, const char *command, GError **error)
{
    JsonObject *arguments = json_object_new();
    g_autofree char *job = job_id(key);
    g_autoptr(GError) refused = NULL;

    json_object_set_string_member(arguments, "device", job);
    for (JsonObject *old; (old = qmp_event(copy->qmp, 0, NULL)) != NULL;) {
        json_object_unref(old); /* room for the one that counts */
    }
    if (qmp_do(copy->qmp, command, arguments, QMP_COMMAND_MS, &refused)) {
        return wait_end(copy, key, END_MS, error);
    }
    /* QEMU's own no is one only if it still talks to us. */
    bool heard = qmp_do(copy->qmp, "query-status", NULL, QMP_COMMAND_MS, NULL);
    return q_set_error(error, heard ? Q_ERROR_IO : Q_ERROR_UNKNOWN, "%s: %s", key,
                       refused->message);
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

/* A task that was killed in the middle of a move may have left the guest on an image that its
 * configuration does not name any more. To end that mirror would leave the named one behind. */
static bool
check_image(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *drive = g_strdup_printf("drive-%s", key);
    g_autoptr(JsonObject) present = find_node(copy->qmp, drive, error);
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

bool
guest_mirror_begin(const GuestCopy *copy, const char *key, const char *value, GError **error)
{
    g_autofree char *suffix = g_strdup_printf("%04x", g_random_int() & 0xffff);
    JsonObject *node;

    /* A mirror whose task has died. */
    if (!check_image(copy, key, error) || !guest_mirror_end(copy, key, error)) {
        return false;
    }
    node = target_node(copy, key, value, suffix, error);
    if (node == NULL) {
        return false;
    }
    limit_size(copy, key, node);
    g_autofree char *target = g_strdup(q_json_string(node, "node-name", ""));
    JsonObject *file = q_json_object(node, "file");
    g_autofree char *path = g_strdup(file != NULL ? q_json_string(file, "filename", NULL) : NULL);
    if (!qmp_do(copy->qmp, "blockdev-add", node, QMP_COMMAND_MS, error)) {
        return false;
    }
    q_stop_hold();
    guest_copy_begin(copy->call); /* a mirror outlives the command that is killed */
    bool ready = nfs_writes_record(copy->call->vmid, error) && start_job(copy, key, target, error)
                 && wait_ready(copy, key, path, error);
    q_stop_release();
    g_autoptr(GError) goes_on = NULL;
    if (!ready && !guest_mirror_end(copy, key, &goes_on)) {
        g_clear_error(error);
        return q_set_error(error, Q_ERROR_UNKNOWN,
                           "%s: keeping the new volume, because the VM may still write to it: %s",
                           key, goes_on->message);
    }
    return ready;
}

bool
guest_mirror_pivot(const GuestCopy *copy, const char *key, GError **error)
{
    g_autoptr(GError) limited = NULL;

    if (!end_job(copy, key, "block-job-complete", error)) {
        return false;
    }
    guest_close_moved(copy->qmp, key);
    /* Flash memory never grows. */
    if (strcmp(key, "efidisk0") != 0
        && !(unlimit_size(copy, key, &limited) && adopt_size(copy, key, &limited))) {
        guest_say(copy->call, "WARN: %s cannot grow before the next start: %s", key,
                  limited->message);
    }
    return true;
}

bool
guest_mirror_keep(const GuestCopy *copy, const char *key, GError **error)
{
    g_autoptr(GError) unheard = NULL;
    g_autoptr(JsonObject) job = find_job(copy, key, &unheard);

    if (unheard != NULL) {
        return q_propagate_error(error, &unheard);
    }
    if (job == NULL || !q_json_bool(job, "ready", false)
        || strcmp(q_json_string(job, "io-status", "ok"), "ok") != 0) {
        return q_set_error(error, Q_ERROR_IO, "%s: the new volume could not be written completely",
                           key);
    }
    if (!end_job(copy, key, "block-job-cancel", error)) {
        return false;
    }
    guest_close_moved(copy->qmp, key);
    return true;
}

/* When a job is cancelled before it is ready, QEMU frees its bitmap without waiting for the guest's
 * writes in flight, and can crash. A pause completes those first. */
static void
cancel_unready_job(const GuestCopy *copy, const char *key, GError **error)
{
    g_autofree char *status = qmp_status(copy->qmp, QMP_COMMAND_MS, NULL);
    g_autoptr(GError) cause = NULL;

    if (g_strcmp0(status, "running") != 0) {
        end_job(copy, key, "block-job-cancel", error);
        return;
    }
    guest_still_begin(copy->call);
    qmp_do(copy->qmp, "stop", NULL, QMP_COMMAND_MS,
           NULL); /* after a timeout, the cancel fails too */
    end_job(copy, key, "block-job-cancel", error);
    if (qmp_let_run(copy->qmp, &cause)) {
        guest_still_end(copy->call);
    } else {
        guest_say(copy->call, "WARN: cannot resume the VM, retrying later: %s", cause->message);
    }
}

bool
guest_mirror_end(const GuestCopy *copy, const char *key, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autoptr(JsonObject) job = find_job(copy, key, &failed);

    /* That the copy is no good does not matter here: it has ended. */
    if (job != NULL && q_json_bool(job, "ready", false)) {
        end_job(copy, key, "block-job-cancel", &failed);
    } else if (job != NULL) {
        cancel_unready_job(copy, key, &failed);
    }
    if (failed != NULL && (job == NULL || failed->code == Q_ERROR_UNKNOWN)
        && guest_running(copy->call->vmid)) {
        return q_propagate_error(error, &failed);
    }
    guest_close_moved(copy->qmp, key);
    return true;
}

bool
guest_mirrors_settle(const GuestCopy *copy, GError **error)
{
    g_autoptr(GPtrArray) images = guest_images(copy->section);

    for (guint i = 0; i < images->len; i++) {
        const GuestImage *image = images->pdata[i];
        g_autoptr(GError) unheard = NULL;
        g_autoptr(JsonObject) job = find_job(copy, image->key, &unheard);

        if (unheard != NULL) {
            return q_propagate_error(error, &unheard);
        }
        if (job != NULL
            && (!guest_disks_answer(copy->set, copy->section, error)
                || !check_image(copy, image->key, error)
                || !guest_mirror_end(copy, image->key, error))) {
            return false;
        }
    }
    return true;
}
