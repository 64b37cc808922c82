#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>
#include "replication/source/run_priv.h"
#include "storage/node/pump.h"
#include "storage/volume/stage.h"
#include "storage/volume/volume.h"
#include "sys/clock.h"

/* The source's side of one snapshot that is sent as a stream of its storage. */

enum { PIECE_BYTES = 256 * 1024, WAIT_EACH_MS = 3000 };

typedef struct {
    Run *run;
    guint n;
    const char *volid;
    const RunStream *stream;
    const char *token;   /* (nullable): by which the storage resumes it */
    uint64_t skip_bytes; /* that the target has saved */
    const char *digest;  /* of those */
} Sending;

static bool
send_into(int fd, gpointer data, GError **error)
{
    const Sending *sending = data;
    StorageSet *set = sending->run->set;

    return sending->token != NULL
               ? storage_send_rest(set, sending->volid, sending->token, fd, error)
               : storage_send(set, sending->volid, sending->stream->base,
                              sending->stream->snapshot->name, fd, error);
}

static bool
send_wait(const Sending *sending, GError **error)
{
    return replication_send(sending->run->stream, REPLICATION_WAIT, sending->n, 0, 0, NULL, error);
}

/* Returns: the length of the piece, 0 at the end of the stream, or -1 */
static ssize_t
read_piece(const Sending *sending, int fd, uint8_t *piece, size_t max_bytes, GError **error)
{
    while (poll(&(struct pollfd){ fd, POLLIN }, 1, WAIT_EACH_MS) <= 0) {
        if (!send_wait(sending, error)) {
            return -1;
        }
    }
    ssize_t length = read(fd, piece, max_bytes);
    if (length < 0) {
        q_set_error_errno(error, errno, "reading a snapshot");
    }
    return length;
}

/* No storage promises that it sends a snapshot as the same bytes twice. */
static bool
skip_saved(const Sending *sending, int fd, GError **error)
{
    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_autofree uint8_t *piece = g_malloc(PIECE_BYTES);
    int64_t waited_ms = q_clock_mono_ms();
    ssize_t length = 1;

    for (uint64_t left = sending->skip_bytes; left > 0 && length > 0; left -= (uint64_t)length) {
        length = read_piece(sending, fd, piece, MIN(left, PIECE_BYTES), error);
        bool is_due = q_clock_mono_ms() - waited_ms >= WAIT_EACH_MS;
        if (length < 0 || (is_due && !send_wait(sending, error))) {
            return false;
        }
        waited_ms = is_due ? q_clock_mono_ms() : waited_ms;
        g_checksum_update(checksum, piece, length);
    }
    if (strcmp(g_checksum_get_string(checksum), sending->digest) == 0) {
        return true;
    }
    run_note_failure(sending->run, RUN_FAILURE_REPEATABLE);
    return q_set_error(error, Q_ERROR_IO, "the stream of '%s' differs from the interrupted one",
                       sending->volid);
}

static bool
forward(const Sending *sending, int fd, GError **error)
{
    Run *run = sending->run;
    g_autofree uint8_t *piece = g_malloc(PIECE_BYTES);

    for (;;) {
        ssize_t length = read_piece(sending, fd, piece, PIECE_BYTES, error);
        if (length <= 0) {
            return length == 0;
        }
        run->figures.changed_bytes += (uint64_t)length;
        g_autofree char *sent =
            g_format_size_full(run->figures.changed_bytes, G_FORMAT_SIZE_IEC_UNITS);
        g_autofree char *line = g_strdup_printf("%s: transferred %s in all", sending->volid, sent);
        run_tell(line, run);
        if (!replication_send(run->stream, REPLICATION_DATA, sending->n, 0, (uint64_t)length, piece,
                              error)) {
            return false;
        }
    }
}

static JsonObject *
announce(const Sending *sending, GError **error)
{
    const RunStream *stream = sending->stream;
    g_autoptr(JsonObject) request = q_json_with_int("volume", sending->n);

    json_object_set_string_member(request, "name", stream->snapshot->name);
    json_object_set_string_member(request, "base", stream->base);
    q_json_set_optional(request, "id", stream->snapshot->id);
    json_object_set_boolean_member(request, "optional", stream->is_optional);
    json_object_set_boolean_member(request, "resume", stream->unfinished != NULL);
    return replication_send_json(sending->run->stream, REPLICATION_SNAPSHOT, request, error)
               ? replication_answer_json(sending->run->stream, error)
               : NULL;
}

/* Returns: (transfer full): the target's response to the end of the stream */
static JsonObject *
send_data(Sending *sending, GError **error)
{
    Run *run = sending->run;
    StoragePump *pump = storage_pump_new(STORAGE_PUMP_WRITES, send_into, sending, error);

    if (pump == NULL) {
        return NULL;
    }
    int fd = storage_pump_fd(pump);
    bool sent =
        (sending->skip_bytes == 0 || skip_saved(sending, fd, error)) && forward(sending, fd, error);
    if (!storage_pump_end(pump, sent ? error : NULL) || !sent) {
        if (sent && (sending->token != NULL || sending->stream->needs_foreign)) {
            run_note_failure(run, RUN_FAILURE_REPEATABLE);
        }
        return NULL;
    }
    return replication_send(run->stream, REPLICATION_DATA, sending->n, 0, 0, NULL, error)
               ? replication_answer_json(run->stream, error)
               : NULL;
}

bool
run_send_stream(Run *run, guint n, const RunStream *stream, bool *has_arrived, GError **error)
{
    Sending sending = { run, n, run->volumes->pdata[n], stream };

    if (stream->unfinished != NULL) {
        sending.token = q_json_string(stream->unfinished, "token", NULL);
        sending.skip_bytes = (uint64_t)q_json_int(stream->unfinished, "offset", 0);
    }
    /* The target limits how often it asks for the stream again. */
    for (;;) {
        g_autoptr(JsonObject) ready = announce(&sending, error);

        *has_arrived = false;
        if (ready == NULL || (stream->is_optional && q_json_bool(ready, "skip", false))) {
            return ready != NULL;
        }
        sending.digest = q_json_string(ready, "digest", "");
        g_autoptr(JsonObject) done = send_data(&sending, error);
        if (done == NULL || !q_json_bool(done, "resend", false)) {
            *has_arrived = done != NULL;
            return done != NULL;
        }
        run_sayf(run, "a snapshot of the replica of '%s' has interrupted the stream; resending it",
                 sending.volid);
    }
}
