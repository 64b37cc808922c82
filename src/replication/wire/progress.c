#include "replication/wire/progress.h"
#include "guest/core/migration.h"
#include "guest/core/volumes.h"
#include "sys/clock.h"

enum { SAY_EACH_MS = 5000 };

struct ReplicationProgress {
    char *name;
    int64_t began_ms, said_ms;
    void (*say)(const char *line, gpointer data);
    gpointer data;
};

ReplicationProgress *
replication_progress_new(const GuestConfig *config, const char *volid,
                         void (*say)(const char *line, gpointer data), gpointer data)
{
    ReplicationProgress *progress = g_new0(ReplicationProgress, 1);
    g_autofree char *use = guest_volume_use(config, volid);
    bool is_attached = use != NULL && guest_key_find(use, NULL) != NULL;

    progress->name = is_attached ? g_strconcat("drive-", use, NULL) : g_strdup(volid);
    progress->began_ms = progress->said_ms = q_clock_mono_ms();
    progress->say = say;
    progress->data = data;
    return progress;
}

void
replication_progress_tell(ReplicationProgress *progress, uint64_t done_bytes, uint64_t all_bytes)
{
    bool ready = done_bytes == all_bytes;

    if (progress == NULL || (!ready && q_clock_mono_ms() - progress->said_ms < SAY_EACH_MS)) {
        return;
    }
    progress->said_ms = q_clock_mono_ms();
    g_autofree char *done = migration_size_text(done_bytes);
    g_autofree char *all = migration_size_text(all_bytes);
    g_autofree char *line = g_strdup_printf(
        "%s: transferred %s of %s (%.2f%%) in %ds%s", progress->name, done, all,
        ready ? 100.0 : 100.0 * done_bytes / all_bytes,
        (int)((progress->said_ms - progress->began_ms) / 1000), ready ? ", ready" : "");
    progress->say(line, progress->data);
}

void
replication_progress_free(ReplicationProgress *progress)
{
    if (progress != NULL) {
        g_free(progress->name);
        g_free(progress);
    }
}
