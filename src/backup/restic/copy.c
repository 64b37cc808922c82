#include "backup/restic/copy.h"
#include <string.h>
#include <unistd.h>
#include "storage/restic/command.h"
#include "storage/restic/shared_lock.h"
#include "sys/clock.h"
#include "sys/stop.h"

enum {
    PACKS_IN_FLIGHT = 8,
    SNAPSHOTS_PER_RUN = 1000, /* keeps the command line short enough */
};

typedef struct {
    const ResticCopy *options;
    guint saved, total;
    size_t read_bytes; /* of restic's output */
    char *packs;       /* (nullable): the last report, such as "40.00%  2 / 5 packs copied" */
    int64_t packs_ms;  /* when that changed */
    int64_t stall_ms;
    bool has_stalled;
} Progress;

static void
read_line(Progress *progress, const char *line)
{
    const char *packs = g_str_has_suffix(line, "packs copied") ? strstr(line, "] ") : NULL;
    g_autofree char *text = NULL;

    if (g_str_has_prefix(line, "snapshot ") && strstr(line, " saved") != NULL) {
        g_clear_pointer(&progress->packs, g_free);
        text = g_strdup_printf("copied backup %u of %u", ++progress->saved, progress->total);
    } else if (packs != NULL && g_strcmp0(packs, progress->packs) != 0) {
        g_free(progress->packs);
        progress->packs = g_strdup(packs);
        progress->packs_ms = q_clock_mono_ms();
        text = g_strdup_printf("backup %u of %u: %s", progress->saved + 1, progress->total,
                               packs + strlen("] "));
    } else if (packs != NULL) { /* q_run() counts a repeated report as progress */
        progress->has_stalled = q_clock_mono_ms() - progress->packs_ms > progress->stall_ms;
    }
    if (text != NULL) {
        progress->options->say(text, progress->options->data);
    }
}

static bool
read_output(const char *out, gpointer data)
{
    Progress *progress = data;

    for (const char *end; (end = strchr(out + progress->read_bytes, '\n')) != NULL;) {
        const char *start = out + progress->read_bytes;
        g_autofree char *line = g_strndup(start, (size_t)(end - start));

        progress->read_bytes += strlen(line) + 1;
        read_line(progress, g_strstrip(line));
    }
    return !progress->has_stalled;
}

static char **
command_words(const ResticCopy *options, const GPtrArray *snapshots, guint first)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_autofree char *limit = g_strdup_printf("%" G_GINT64_FORMAT, MIN(options->kib_s, G_MAXINT32));

    /* --no-lock concerns only the source. */
    g_strv_builder_add_many(words, "copy", "--no-lock", "--option=s3.bucket-lookup=path",
                            "--pack-size=32", "--limit-upload", limit, NULL);
    for (guint i = first; i < MIN(snapshots->len, first + SNAPSHOTS_PER_RUN); i++) {
        g_strv_builder_add(words,
                           restic_id_text(&((ResticSnapshot *)snapshots->pdata[i])->id).text);
    }
    return g_strv_builder_end(words);
}

bool
restic_copy(const ResticCopy *options, const ResticRepository *source,
            const ResticRepository *target, const GPtrArray *snapshots, GError **error)
{
    g_auto(GStrv) env = restic_command_copy_env(source->store, source->name, target->store, error);
    int64_t limited_ms =
        options->kib_s > 0 ? PACKS_IN_FLIGHT * (RESTIC_PACK_BYTES / 1024) * 1000LL / options->kib_s
                           : 0;
    Progress progress = { options, .total = snapshots->len,
                          .stall_ms = RESTIC_STALL_MS + limited_ms };
    g_autoptr(GError) cause = NULL;

    if (env == NULL) {
        return false;
    }
    env = g_environ_setenv(env, "RESTIC_PROGRESS_FPS", "0.2", TRUE);
    QRunOptions run = { .env = (const char *const *)env, .tick = read_output, .data = &progress };
    q_stop_hold();
    for (guint first = 0; cause == NULL && first < snapshots->len; first += SNAPSHOTS_PER_RUN) {
        g_auto(GStrv) words = command_words(options, snapshots, first);

        progress.read_bytes = 0;
        restic_command_run(target->store, target->name, (const char *const *)words, &run, &cause);
    }
    if (cause != NULL) { /* taking a lock removes that of a restic that was killed */
        restic_lock_release(restic_lock_take(target, getpid(), NULL));
    } else if (q_stop_take()) {
        q_set_error(&cause, Q_ERROR_BUSY, "interrupted by signal");
    }
    q_stop_release();
    g_free(progress.packs);
    if (progress.has_stalled) {
        return q_set_error(error, Q_ERROR_TIMEOUT, "no pack was copied for %d minutes",
                           (int)(progress.stall_ms / 60000));
    }
    return cause == NULL || q_propagate_error(error, &cause);
}
