#include "storage/volume/transfer_folder.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "sys/process.h"
#include "sys/space.h"

#define PIECE_BYTES ((size_t)1 << 18)
#define END_BYTES 1024 /* two blocks of zeroes end an archive */

/* Owners as numbers, and what else a container's files have. */
#define TAR_OPTIONS                                                                                \
    "--sparse", "--numeric-owner", "--acls", "--xattrs", "--xattrs-include=*", "--directory"

bool
transfer_send_folder(const char *path, int fd, GError **error)
{
    const char *const argv[] = { "tar", "--create", "--one-file-system", TAR_OPTIONS, path,
                                 ".",   NULL };

    return q_run_ok(argv, &(QRunOptions){ .output_fd = fd }, NULL, error);
}

/* tar takes an archive for whole that was cut between two files. So all goes through our hands. */
typedef struct {
    int from, to;
    size_t zeroes; /* at the end of what has come */
    int failed;    /* errno of reading */
} Pump;

static size_t
zeroes_at_end(const char *bytes, size_t length)
{
    size_t count = 0;

    while (count < length && bytes[length - 1 - count] == '\0') {
        count++;
    }
    return count;
}

static void
hand_on(Pump *pump, const char *bytes, size_t length)
{
    for (size_t done = 0; pump->to >= 0 && done < length;) {
        ssize_t sent = send(pump->to, bytes + done, length - done, MSG_NOSIGNAL);

        if (sent < 0 && errno != EINTR) {
            close(pump->to); /* tar has ended; the sender still gets rid of all */
            pump->to = -1;
            return;
        }
        done += MAX(sent, 0);
    }
}

static gpointer
pump_in_thread(gpointer data)
{
    Pump *pump = data;
    g_autofree char *piece = g_malloc(PIECE_BYTES);

    for (ssize_t got; (got = read(pump->from, piece, PIECE_BYTES)) != 0;) {
        if (got < 0 && errno != EINTR) {
            pump->failed = errno;
            break;
        }
        if (got > 0) {
            size_t zeroes = zeroes_at_end(piece, got);
            pump->zeroes = zeroes == (size_t)got ? pump->zeroes + zeroes : zeroes;
            hand_on(pump, piece, got);
        }
    }
    if (pump->to >= 0) {
        close(pump->to);
    }
    return NULL;
}

bool
transfer_receive_folder(const char *path, int fd, GError **error)
{
    const char *const argv[] = { "tar",       "--extract", "--preserve-permissions",
                                 TAR_OPTIONS, path,        NULL };
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        return q_set_error_errno(error, errno, "a pipe to tar");
    }
    Pump pump = { .from = fd, .to = ends[1] };
    GThread *thread = g_thread_new("tar", pump_in_thread, &pump);
    bool ok = q_space_run(argv, &(QRunOptions){ .input_fd = ends[0] }, path, 0, error);
    close(ends[0]); /* who still writes to it hears so */
    g_thread_join(thread);
    if (ok && pump.failed != 0) {
        return q_set_error_errno(error, pump.failed, "reading the stream");
    }
    return ok
           && (pump.zeroes >= END_BYTES
               || q_set_error(error, Q_ERROR_IO, "the stream did not end where the archive does"));
}
