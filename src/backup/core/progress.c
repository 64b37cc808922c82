#include "backup/core/progress.h"
#include <inttypes.h>

enum { LINE_MIN_MS = 1000, LINE_MAX_MS = 10000 };

char *
backup_size_text(uint64_t bytes)
{
    static const char *const units[] = { "KiB", "MiB", "GiB", "TiB", "PiB" };
    char number[G_ASCII_DTOSTR_BUF_SIZE];
    double value = (double)bytes / 1024;
    size_t unit = 0;

    if (bytes < 1024) {
        return g_strdup_printf("%" PRIu64 " B", bytes);
    }
    while (value >= 1024 && unit + 1 < G_N_ELEMENTS(units)) {
        value /= 1024;
        unit++;
    }
    return g_strdup_printf("%s %s", g_ascii_formatd(number, sizeof number, "%.1f", value),
                           units[unit]);
}

char *
backup_duration_text(int64_t seconds)
{
    return g_strdup_printf("%02" PRId64 ":%02" PRId64 ":%02" PRId64, seconds / 3600,
                           seconds / 60 % 60, seconds % 60);
}

static char *
short_duration(int64_t seconds)
{
    if (seconds >= 3600) {
        return g_strdup_printf("%" PRId64 "h %" PRId64 "m", seconds / 3600, seconds / 60 % 60);
    }
    return seconds >= 60 ? g_strdup_printf("%" PRId64 "m %" PRId64 "s", seconds / 60, seconds % 60)
                         : g_strdup_printf("%" PRId64 "s", seconds);
}

static unsigned
percent(const BackupProgress *progress, uint64_t bytes)
{
    return (unsigned)(bytes * 100 / progress->total_bytes);
}

static bool
is_due(const BackupProgress *progress, uint64_t done_bytes, int64_t elapsed_ms)
{
    int64_t quiet_ms = elapsed_ms - progress->printed_ms;

    if (progress->printed_bytes >= progress->total_bytes) {
        return false;
    }
    return done_bytes >= progress->total_bytes || quiet_ms >= LINE_MAX_MS
           || (quiet_ms >= LINE_MIN_MS
               && percent(progress, done_bytes) != percent(progress, progress->printed_bytes));
}

char *
backup_progress_line(BackupProgress *progress, uint64_t done_bytes, int64_t now_ms)
{
    int64_t elapsed_ms = MAX(now_ms - progress->started_ms, 1);

    if (!is_due(progress, done_bytes, elapsed_ms)) {
        return NULL;
    }
    /* The rate is the current one. The time left uses the average, which holes disturb less. */
    double rate = (double)(done_bytes - progress->printed_bytes) * 1000
                  / (double)MAX(elapsed_ms - progress->printed_ms, 1);
    double left_s = (double)(progress->total_bytes - done_bytes) * (double)elapsed_ms / 1000
                    / (double)MAX(done_bytes, 1);
    g_autofree char *done = backup_size_text(done_bytes);
    g_autofree char *total = backup_size_text(progress->total_bytes);
    g_autofree char *speed = backup_size_text((uint64_t)rate);
    g_autofree char *elapsed = short_duration(elapsed_ms / 1000);
    g_autofree char *left =
        done_bytes > 0 ? short_duration((int64_t)(left_s + 0.999)) : g_strdup("unknown time");

    progress->printed_ms = elapsed_ms;
    progress->printed_bytes = done_bytes;
    return g_strdup_printf("%3u%% (%s of %s) in %s, %s/s, %s left", percent(progress, done_bytes),
                           done, total, elapsed, speed, left);
}
