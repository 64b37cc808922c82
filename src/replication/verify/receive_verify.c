#include <signal.h>
#include <string.h>
#include "base/error_json.h"
#include "guest/config/file.h"
#include "replication/wire/holes.h"
#include "replication/replica/claim.h"
#include "replication/replica/damaged.h"
#include "replication/replica/damaged_aside.h"
#include "replication/replica/store.h"
#include "replication/wire/transfer.h"
#include "replication/verify/verify.h"
#include "replication/verify/verify_pass.h"
#include "sys/clock.h"
#include "sys/log.h"

/* The target's side of a pass. BEGIN names a volume, HASH requests follow, and the response to
 * FINISH confirms that it was the replica all the time. A BEGIN with "metadata" only has the qcow2
 * images checked. */

enum { HASH = REPLICATION_HASH_BYTES, CHECK_TICK_MS = 250 };

typedef struct {
    const char *job, *source;
    uint32_t vmid;
    CfsClient *cfs;
    ReplicationStream *stream;
    char *path, *format;
    ReplicationImage *image;
} Reader;

static bool
check_source(const Reader *reader, GError **error)
{
    g_autofree char *owner = guest_find_node(reader->cfs, reader->vmid, NULL);

    if (!cfs_quorate(reader->cfs, NULL)) {
        return q_set_error(error, Q_ERROR_NO_QUORUM, "the target has no quorum");
    }
    return g_strcmp0(owner, reader->source) == 0
           || q_set_error(error, Q_ERROR_DENIED, "VM %u is not on node '%s'", reader->vmid,
                          reader->source);
}

static bool
next_request(const Reader *reader, ReplicationMessage *message, GError **error)
{
    return replication_stream_wait(reader->stream, REPLICATION_SILENCE_S * 1000)
               ? replication_receive(reader->stream, message, error)
               : q_set_error(error, Q_ERROR_TIMEOUT, "the source does not respond");
}

typedef struct {
    ReplicationStream *stream;
    int64_t end_ms; /* 0: no limit */
} Check;

static bool
may_continue(const char *out, gpointer data)
{
    const Check *check = data;

    return (check->end_ms == 0 || q_clock_mono_ms() < check->end_ms)
           && replication_send(check->stream, REPLICATION_WAIT, 0, 0, 0, NULL, NULL);
}

/* Returns: (transfer full) (nullable): as damaged_set_aside(). The first check takes no lock. */
static char *
find_damage(const Reader *reader, StorageSet *set, int64_t limit_ms)
{
    Check check = { reader->stream, limit_ms > 0 ? q_clock_mono_ms() + limit_ms : 0 };
    const QRunOptions limits = { .tick = may_continue, .tick_ms = CHECK_TICK_MS, .data = &check };
    g_autoptr(Replica) seen = replica_read(reader->vmid, reader->job);
    bool is_damaged = false;

    for (guint i = 0; !is_damaged && seen->now.seq > 0 && i < seen->now.volumes->len; i++) {
        is_damaged = may_continue(NULL, &check)
                     && damaged_is_image(set, seen->now.volumes->pdata[i], &limits);
    }
    if (!is_damaged) {
        return NULL;
    }
    check.end_ms = 0;
    replica_end_session_receiver(reader->vmid);
    g_autoptr(QFileLock) lock = replica_lock(reader->vmid, REPLICA_WAIT_MS, NULL);
    if (lock == NULL || !replica_receiver(reader->vmid, NULL) || !check_source(reader, NULL)) {
        return NULL;
    }
    g_autoptr(Replica) replica = replica_read(reader->vmid, reader->job);
    return damaged_set_aside(reader->cfs, set, replica, &limits);
}

static bool
check_metadata(const Reader *reader, int64_t limit_ms, GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(reader->cfs, error);
    g_autofree char *damage = set != NULL ? find_damage(reader, set, limit_ms) : NULL;
    g_autoptr(JsonObject) response = json_object_new();

    q_json_set_optional(response, "damage", damage);
    return set != NULL && replication_send_json(reader->stream, REPLICATION_OK, response, error);
}

static bool
open_volume(Reader *reader, const Replica *replica, const char *volid, JsonObject *response,
            GError **error)
{
    g_autoptr(StorageSet) set = storage_set_read(reader->cfs, error);
    bool exists = false;

    reader->path = set != NULL ? replica_image(set, volid, NULL, &reader->format, error) : NULL;
    if (reader->path == NULL || !replica_find(set, volid, &exists, error)) {
        return false;
    }
    if (!exists) {
        return q_set_error(error, Q_ERROR_NOT_FOUND, "the replica of '%s' is missing", volid);
    }
    verify_drop_cache(reader->path);
    reader->image = replication_image_open(reader->path, reader->format, false, error);
    if (reader->image == NULL) {
        return false;
    }
    g_autofree char *position = data_position_text(replica->now.position);
    json_object_set_string_member(response, "position", position);
    json_object_set_int_member(response, "size", (int64_t)replication_image_size(reader->image));
    json_object_set_int_member(response, "serial", replica->now.serial);
    json_object_set_boolean_member(response, "modified",
                                   !replica_is_as_left(replica, volid, reader->path)
                                       || json_object_has_member(replica->faults, volid));
    q_json_set_optional(response, "generation", replica->now.id);
    return true;
}

static bool
begin(Reader *reader, GError **error)
{
    g_auto(ReplicationMessage) message = { 0 };
    g_autoptr(JsonObject) response = json_object_new();
    g_autoptr(JsonObject) request =
        next_request(reader, &message, error) ? replication_payload_json(&message, error) : NULL;

    if (request == NULL || !check_source(reader, error)) {
        return false;
    }
    if (q_json_bool(request, "metadata", false)) {
        return check_metadata(reader, q_json_int(request, "limit_ms", 0), error);
    }
    const char *volid = q_json_string(request, "volid", "");
    g_autoptr(Replica) replica = replica_read(reader->vmid, reader->job);
    if (replica_duty(replica) != REPLICA_NOTHING_TO_DO) {
        return q_set_error(error, Q_ERROR_BUSY, "the last run is unfinished: run the job first");
    }
    if (replica->state != REPLICA_IDLE || !replica_has(replica, volid)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "there is no complete replica of '%s': run the job first", volid);
    }
    return open_volume(reader, replica, volid, response, error)
           && replication_send_json(reader->stream, REPLICATION_OK, response, error);
}

/* If the image's own metadata cannot be read, the whole window counts as unreadable. qemu-nbd may
 * have closed the connection after such an error. */
static bool
send_hashes(Reader *reader, const ReplicationMessage *message, GError **error)
{
    uint8_t hashes[VERIFY_WINDOW_BLOCKS * HASH];
    g_autoptr(GError) cause = NULL;

    if (message->kind != REPLICATION_HASH || message->length > VERIFY_WINDOW_BLOCKS) {
        return q_set_error(error, Q_ERROR_INVALID, "unexpected message from the source");
    }
    if (message->length == 0) {
        return holes_respond(reader->stream, reader->image, message, error);
    }
    if (!verify_hash_blocks(reader->image, message->offset, message->length, hashes, &cause)) {
        q_warn("job %s: cannot read '%s' at byte %" G_GUINT64_FORMAT ", continuing: %s",
               reader->job, reader->path, message->offset, cause->message);
        memset(hashes, VERIFY_UNREADABLE, sizeof hashes);
        replication_image_close(reader->image);
        reader->image = replication_image_open(reader->path, reader->format, false, error);
    }
    return reader->image != NULL
           && replication_send(reader->stream, REPLICATION_HASHES, 0, message->offset,
                               message->length * HASH, hashes, error);
}

static bool
serve(Reader *reader, GError **error)
{
    g_autoptr(JsonObject) response = json_object_new();

    for (;;) {
        g_auto(ReplicationMessage) message = { 0 };

        if (!next_request(reader, &message, error)) {
            return false;
        }
        if (message.kind == REPLICATION_FINISH) {
            g_clear_pointer(&reader->image, replication_image_close);
            return check_source(reader, error)
                   && replication_send_json(reader->stream, REPLICATION_OK, response, error);
        }
        if (!send_hashes(reader, &message, error)) {
            return false;
        }
    }
}

int
verify_receive_main(const char *job, const char *source, GIOStream *connection)
{
    g_autoptr(ReplicationStream) stream = replication_stream_of(g_object_ref(connection));
    g_autoptr(GError) error = NULL;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-replica", &error);
    Reader reader = { .source = source, .cfs = cfs, .stream = stream };
    g_autofree char *id = replication_id_parse(job, &reader.vmid, NULL);

    q_log_init("quorate-replica");
    signal(SIGPIPE, SIG_IGN);
    reader.job = id;
    bool done = id != NULL && cfs != NULL && begin(&reader, &error)
                && (reader.image == NULL || serve(&reader, &error));
    replication_image_close(reader.image);
    if (error != NULL) {
        g_autoptr(JsonObject) failure = q_error_to_json(error);

        replication_send_json(stream, REPLICATION_FAILED, failure, NULL);
    }
    g_free(reader.path);
    g_free(reader.format);
    return done ? 0 : 1;
}
