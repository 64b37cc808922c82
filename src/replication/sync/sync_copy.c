#include "replication/sync/sync_copy.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/qemu/changes.h"
#include "guest/core/volumes.h"
#include "guest/disk/graph_cleanup.h"
#include "guest/config/history.h"
#include "replication/replica/claim.h"
#include "replication/wire/holes.h"
#include "replication/source/live.h"
#include "replication/source/run_priv.h"
#include "storage/files/handle.h"
#include "storage/files/open_volume.h"
#include "sys/clock.h"

enum {
    TPM_BYTES = 512 * 1024, /* swtpm uses less, at the start of the volume */
    TPM_VOLUME_MAX_BYTES = 16 << 20,
    TPM_TRIES = 5,
    SHORT_MS = 30,
    BACKLOG_TRIES = 4,
};

struct SyncCopy {
    Run run;
    ReplicationRun request;
    bool starting, has_begun, is_complete;
    ReplicationStream *wire; /* the connection, once the run's stream is the relay's */
    ReplicationCapture *capture;
    char *base; /* of the capture */
    int tpm;    /* its place among the volumes, or -1 */
    char *tpm_mark;
};

static int
place_of(const SyncCopy *copy, const char *key)
{
    g_autofree char *volid = guest_volume_of(guest_config_main(copy->run.file->config), key);
    guint place = 0;

    return volid != NULL
                   && g_ptr_array_find_with_equal_func(copy->run.volumes, volid, g_str_equal,
                                                       &place)
               ? (int)place
               : -1;
}

static bool
prepare(SyncCopy *copy, GError **error)
{
    Run *run = &copy->run;
    CfsClient *cfs = run->run->cfs;
    uint32_t vmid = run->job->vmid;

    copy->has_begun = run_begin(run, error);
    if (!copy->has_begun || !guest_history_start(cfs, vmid, &run->serial, error)) {
        return false;
    }
    if (!copy->starting) {
        /* A run of an older release has no journal, and its nodes would be in the way. */
        live_release_all(&(GuestCall){ cfs, vmid }, LIVE_REPLICATION, NULL);
    }
    run->file = guest_file_read(cfs, NULL, vmid, error);
    if (run->file == NULL || !replica_settle_own(cfs, vmid, error)
        || !run_find_volumes(run, error)) {
        return false;
    }
    copy->tpm = place_of(copy, "tpmstate0");
    run_sayf(run, "resynchronizing the replica while the VM runs");
    return true;
}

SyncCopy *
sync_copy_new(const ReplicationRun *run, bool starting, GError **error)
{
    SyncCopy *copy = g_new0(SyncCopy, 1);

    copy->request = *run;
    copy->request.mode = REPLICATION_MODE_SESSION;
    copy->starting = starting;
    copy->run = run_init(&copy->request, RUN_PHASE_GENERATION);
    if (!prepare(copy, error)) {
        sync_copy_end(copy);
        g_clear_pointer(&copy, sync_copy_free);
    }
    return copy;
}

void
sync_copy_free(SyncCopy *copy)
{
    if (copy != NULL) {
        run_clear(&copy->run);
        replication_stream_free(copy->wire);
        g_free(copy->base);
        g_free(copy->tpm_mark);
        g_free(copy);
    }
}

bool
sync_copy_connect(SyncCopy *copy, bool *needs_run, GError **error)
{
    Run *run = &copy->run;

    g_clear_pointer(&run->stream, replication_stream_free);
    g_clear_pointer(&run->begun, json_object_unref);
    g_clear_pointer(&run->base, g_free);
    if (!run_ask_target(run, needs_run != NULL, error)) {
        return false;
    }
    if (needs_run != NULL && json_object_has_member(run->begun, "needs-run")) {
        *needs_run = true;
        return true;
    }
    return run_follow_position(run, error);
}

/* A device has no modification time. */
static char *
tpm_mark(const SyncCopy *copy)
{
    const char *path = copy->tpm >= 0 ? copy->run.paths->pdata[copy->tpm] : NULL;
    char *mark = path != NULL ? guest_changes_mark(path) : NULL;
    int fd = path != NULL && mark == NULL ? storage_open_volume(path, O_RDONLY, NULL) : -1;

    if (fd < 0) {
        return mark;
    }
    g_autofree guchar *bytes = g_malloc(TPM_BYTES);
    ssize_t length = read(fd, bytes, TPM_BYTES);
    close(fd);
    return g_compute_checksum_for_data(G_CHECKSUM_MD5, bytes, (gsize)MAX(length, 0));
}

bool
sync_copy_tpm_has_changed(const SyncCopy *copy)
{
    g_autofree char *mark = tpm_mark(copy);

    return g_strcmp0(mark, copy->tpm_mark) != 0;
}

/* One write replaces all of it, so that the target never has parts of two states.
 * Returns: (transfer full) (nullable): NULL also if the state is too large for that */
static char *
read_tpm(const SyncCopy *copy, uint64_t *length)
{
    const Run *run = &copy->run;
    size_t size = 0;
    g_autoptr(StorageHandle) file =
        strcmp(run->formats->pdata[copy->tpm], "raw") == 0
            ? storage_handle_for(run->paths->pdata[copy->tpm], "raw", NULL)
            : NULL;
    g_autofree char *bytes =
        file != NULL ? q_file_read(storage_handle_address(file), TPM_VOLUME_MAX_BYTES, &size, NULL)
                     : NULL;

    if (bytes == NULL || size == 0) {
        return NULL;
    }
    for (size_t at = TPM_BYTES; at < size; at++) {
        if (bytes[at] != 0) {
            return NULL;
        }
    }
    *length = MIN(size, TPM_BYTES);
    return g_steal_pointer(&bytes);
}

bool
sync_copy_send_tpm(SyncCopy *copy, SyncRelay *relay)
{
    for (int tries = 0; tries < TPM_TRIES && sync_copy_tpm_has_changed(copy); tries++) {
        ReplicationMessage head = { REPLICATION_DATA, (uint32_t)copy->tpm };
        g_autofree char *before = tpm_mark(copy), *bytes = read_tpm(copy, &head.length);
        g_autofree char *after = tpm_mark(copy);

        if (g_strcmp0(before, after) != 0) {
            continue;
        }
        if (bytes == NULL || !sync_relay_send(relay, &head, bytes)) {
            return false;
        }
        g_free(copy->tpm_mark);
        copy->tpm_mark = g_steal_pointer(&after);
    }
    return !sync_copy_tpm_has_changed(copy);
}

bool
sync_copy_capture(SyncCopy *copy, const char *base, GError **error)
{
    Run *run = &copy->run;
    ReplicationAsk ask = run_capture_ask(run);

    copy->base = g_strdup(run->begun != NULL ? run->base : base);
    copy->tpm_mark = tpm_mark(copy);
    ask.base = copy->base;
    ask.unchanged = g_strcmp0(copy->base, run->state.generation) == 0 ? run->state.unchanged : NULL;
    ask.live = true;
    ask.starting = copy->starting;
    copy->capture = replication_capture(&ask, error);
    return copy->capture != NULL;
}

/* No mirror covers it, so it is sent until it has stayed the same meanwhile. */
static bool
send_tpm_again(SyncCopy *copy, GError **error)
{
    Run *run = &copy->run;

    for (int tries = 0; sync_copy_tpm_has_changed(copy); tries++) {
        if (tries == TPM_TRIES) {
            return q_set_error(error, Q_ERROR_BUSY, "the TPM state keeps changing");
        }
        g_free(copy->tpm_mark);
        copy->tpm_mark = tpm_mark(copy);
        g_autoptr(ReplicationImage) image = replication_image_open(
            run->paths->pdata[copy->tpm], run->formats->pdata[copy->tpm], false, error);
        if (image == NULL
            || !replication_transfer(run->stream, copy->tpm, image, REPLICATION_COMPARE, NULL,
                                     &run->figures, error)) {
            return false;
        }
    }
    return true;
}

/* The first write that waits for the target also waits for all that is queued. So this lets the
 * target work that off, until a round trip is short or gets no shorter. */
static bool
wait_for_backlog(ReplicationStream *stream, GError **error)
{
    int64_t least_ms = G_MAXINT64;

    for (int in_vain = 0; least_ms > SHORT_MS && in_vain < BACKLOG_TRIES;) {
        int64_t began_ms = q_clock_mono_ms();

        if (!holes_keep_alive(stream, 0, error)) {
            return false;
        }
        int64_t took_ms = q_clock_mono_ms() - began_ms;
        in_vain = took_ms < least_ms ? 0 : in_vain + 1;
        least_ms = MIN(least_ms, took_ms);
    }
    return true;
}

bool
sync_copy_send(SyncCopy *copy, SyncRelay *relay, bool arrived, GError **error)
{
    Run *run = &copy->run;

    copy->wire = run->stream;
    run->stream = sync_relay_connect(relay, copy->wire);
    if (run->base == NULL || g_strcmp0(copy->base, run->base) != 0) {
        run->counts_from = RUN_BASE_OTHER;
    } else {
        run->counts_from = arrived ? RUN_BASE_ARRIVED : RUN_BASE_SHARED;
    }
    if (!run_send_volumes(run, copy->capture, error)) {
        return false;
    }
    replication_capture_count_from(copy->capture);
    return wait_for_backlog(run->stream, error) && send_tpm_again(copy, error);
}

bool
sync_copy_finish(SyncCopy *copy, SyncRelay *relay, GError **error)
{
    Run *run = &copy->run;
    bool has_mirrored = sync_relay_status(relay).blocks > 0;

    run->time_s = q_clock_wall_s();
    replication_stream_limit(run->stream, 0);
    copy->is_complete = run_say_finished(run, has_mirrored, error) && run_is_finished(run, error);
    if (copy->is_complete) {
        sync_relay_caught_up(relay);
    }
    return copy->is_complete;
}

static void
note_stop(ReplicationState *state, gpointer data)
{
    state->pid = 0;
}

/* The file of a mirrored disk changes while its replica stays equal. */
static char *
marks_without_efi(const SyncCopy *copy)
{
    g_autofree char *text = replication_capture_marks(copy->capture);
    g_autoptr(JsonObject) marks = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    int efi = sync_copy_efi_disk(copy);

    if (marks == NULL || efi < 0) {
        return g_steal_pointer(&text);
    }
    json_object_remove_member(marks, copy->run.volumes->pdata[efi]);
    return q_json_object_text(marks, Q_JSON_COMPACT);
}

void
sync_copy_end(SyncCopy *copy)
{
    Run *run = &copy->run;
    g_autoptr(GError) error = NULL;

    if (copy->capture != NULL) {
        run->marks = marks_without_efi(copy);
        replication_capture_end(g_steal_pointer(&copy->capture), copy->is_complete);
    }
    if (copy->is_complete) {
        g_autofree char *sent =
            g_format_size_full(replication_stream_sent(run->stream), G_FORMAT_SIZE_IEC_UNITS);

        run_sayf(run, "sent %s beside the VM's new writes", sent);
        if (!run_record(run, &error)) {
            run_say(error->message, run);
        }
    } else if (copy->has_begun) {
        replication_change_state(run->job->id, note_stop, NULL, NULL);
    }
    g_clear_pointer(&run->log, fclose);
}

GPtrArray *
sync_copy_volumes(const SyncCopy *copy)
{
    return copy->run.volumes;
}

void
sync_copy_add_volume(SyncCopy *copy, GuestFile *file, const char *volid, bool has_twins)
{
    guest_file_free(copy->run.file);
    copy->run.file = file;
    g_ptr_array_add(copy->run.volumes, g_strdup(volid));
    q_json_set_optional(sync_copy_twins(copy), volid, has_twins ? "" : NULL);
}

const GuestFile *
sync_copy_file(const SyncCopy *copy)
{
    return copy->run.file;
}

const char *
sync_copy_boot(const SyncCopy *copy)
{
    return q_json_string(copy->run.begun, "boot", "");
}

JsonObject *
sync_copy_twins(const SyncCopy *copy)
{
    return q_json_object(copy->run.begun, "twins");
}

int
sync_copy_efi_disk(const SyncCopy *copy)
{
    return place_of(copy, "efidisk0");
}

bool
sync_copy_is_first(const SyncCopy *copy)
{
    JsonArray *volumes = q_json_array(copy->run.begun, "volumes");

    for (guint i = 0; i < json_array_get_length(volumes); i++) {
        if (g_strcmp0(q_json_string_at(volumes, i), "known") != 0) {
            return true;
        }
    }
    return false;
}

int64_t
sync_copy_branch(const SyncCopy *copy)
{
    return copy->run.position.branch;
}

GPtrArray *
sync_copy_bitmaps(const SyncCopy *copy)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    g_ptr_array_add(names, live_bitmap_name(copy->run.job->id, copy->run.generation));
    if (copy->base != NULL) {
        g_ptr_array_add(names, live_bitmap_name(copy->run.job->id, copy->base));
    }
    return names;
}
