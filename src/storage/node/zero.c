#include "storage/node/zero.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/log.h"
#include "sys/stop.h"

constexpr uint64_t STEP_BYTES = 128 << 20; /* about a second on a slow disk */
constexpr size_t READ_BYTES = 64 << 10;    /* the smallest chunk of a thin pool */
constexpr int64_t PROGRESS_MS = 5000;

static thread_local struct {
    StorageZeroGuard check;
    const void *data;
} thread_guard;

/* Returns: false with errno */
typedef bool (*ZeroStep)(int fd, uint64_t offset, uint64_t length);

void
storage_zero_set_guard(StorageZeroGuard guard, const void *data)
{
    thread_guard.check = guard;
    thread_guard.data = data;
}

/* On a block device, a punched hole is a request to zero that may unmap, and not a discard: it
 * fails unless the device guarantees zeros. BLKZEROOUT writes them if it has to. */
static bool
zero_range(int fd, uint64_t offset, uint64_t length)
{
    uint64_t range[] = { offset, length };
    int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

    return fallocate(fd, mode, (off_t)offset, (off_t)length) == 0
           || ioctl(fd, BLKZEROOUT, range) == 0;
}

/* A thin pool may ignore a discard, and keeps chunks that it covers only in part. */
static bool
zero_thin_range(int fd, uint64_t offset, uint64_t length)
{
    uint64_t range[] = { offset, length };
    g_autofree char *block = g_malloc(READ_BYTES);

    ioctl(fd, BLKDISCARD, range);
    for (uint64_t end = offset + length; offset < end;) {
        ssize_t got = pread(fd, block, MIN(READ_BYTES, end - offset), (off_t)offset);

        if (got <= 0) {
            errno = got == 0 ? EIO : errno;
            return false;
        }
        bool is_zero = block[0] == 0 && memcmp(block, block + 1, (size_t)got - 1) == 0;
        if (!is_zero && !zero_range(fd, offset, (uint64_t)got)) {
            return false;
        }
        offset += (uint64_t)got;
    }
    return true;
}

static void
log_progress(uint64_t done_bytes, uint64_t all_bytes)
{
    g_autofree char *done = g_format_size_full(done_bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *all = g_format_size_full(all_bytes, G_FORMAT_SIZE_IEC_UNITS);

    q_info("zeroed %s of %s (%.0f%%)", done, all, 100.0 * (double)done_bytes / (double)all_bytes);
}

static bool
check_not_stopped(GError **error)
{
    return !q_stop_take() || q_set_error(error, Q_ERROR_BUSY, "interrupted by signal");
}

static bool
run_steps(int fd, const char *path, uint64_t from, ZeroStep step, bool takes_signals,
          GError **error)
{
    off_t size = lseek(fd, 0, SEEK_END);
    int64_t logged_ms = q_clock_mono_ms();
    bool has_logged = false;

    if (size < 0) {
        return q_set_error_errno(error, errno, "cannot read the size of '%s'", path);
    }
    for (uint64_t at = from, end = (uint64_t)size; at < end;) {
        uint64_t length = MIN(STEP_BYTES, end - at);

        if (takes_signals && !check_not_stopped(error)) {
            return false;
        }
        if (thread_guard.check != nullptr && !thread_guard.check(thread_guard.data, error)) {
            return false;
        }
        if (!step(fd, at, length)) {
            return q_set_error_errno(error, errno, "cannot zero '%s'", path);
        }
        at += length;
        if (q_clock_mono_ms() - logged_ms >= PROGRESS_MS || (has_logged && at == end)) {
            log_progress(at - from, end - from);
            logged_ms = q_clock_mono_ms();
            has_logged = true;
        }
    }
    return fdatasync(fd) == 0 || q_set_error_errno(error, errno, "cannot flush '%s'", path);
}

/* A task or command that is stopped frees its space first. Daemons zero in other threads. */
static bool
zero_by(ZeroStep step, const char *path, uint64_t from, GError **error)
{
    bool takes_signals = gettid() == getpid();
    int fd = open(path, O_RDWR | O_CLOEXEC);

    if (fd < 0) {
        return q_set_error_errno(error, errno, "cannot open '%s' to zero it", path);
    }
    if (takes_signals) {
        q_stop_hold();
    }
    bool done = run_steps(fd, path, from, step, takes_signals, error);
    if (takes_signals) {
        done = done && check_not_stopped(error);
        q_stop_release();
    }
    close(fd);
    return done;
}

bool
storage_zero_device(const char *path, uint64_t offset_bytes, GError **error)
{
    return zero_by(zero_range, path, offset_bytes, error);
}

bool
storage_zero_thin_device(const char *path, uint64_t offset_bytes, GError **error)
{
    return zero_by(zero_thin_range, path, offset_bytes, error);
}
