#include "guest/device/hook.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/file.h"
#include "guest/device/hook_script.h"
#include "storage/storage.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define HOOK_MS 600000
#define GIVEN_UP_MS 5 /* until a script is ended that nobody waits for any more */

static bool defers_post_stop;

/* @source: (nullable): node that the guest is still on, or has just come from */
static HookScript *
find_script(const GuestCall *call, const char *source, GError **error)
{
    GuestFile *here = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autoptr(GuestFile) file = here != NULL || source == NULL
                                    ? here
                                    : guest_file_read(call->cfs, source, call->vmid, NULL);
    const char *volume =
        file != NULL ? guest_get(guest_config_main(file->config), "hookscript") : NULL;
    g_autoptr(StorageSet) set = volume != NULL ? storage_set_read(call->cfs, error) : NULL;

    return set != NULL && (volume[0] != '/' || hook_script_check(set, volume, error))
               ? hook_script_open(call->cfs, set, volume, error)
               : NULL;
}

bool
guest_hook(const GuestCall *call, const char *phase, GError **error)
{
    return guest_hook_arriving(call, NULL, phase, NULL, error);
}

/* This file exists while the post-start hook runs, and holds the monotonic time at which it began.
 * Its removal cancels the hook. Unlike a signal, that cannot hit another step of the start. */
static char *
post_start_path(uint32_t vmid)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.post-start", vmid);
}

/* Returns: (transfer full) (nullable): the file; without it the hook cannot be cancelled */
static char *
announce_post_start(uint32_t vmid)
{
    g_autofree char *path = post_start_path(vmid);
    g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_mono_ms());

    return q_file_write_atomic(path, now, strlen(now), 0600, NULL) ? g_steal_pointer(&path) : NULL;
}

bool
guest_hook_cancel_post_start(uint32_t vmid, int64_t limit_ms)
{
    enum { MAX_BYTES = 32 };
    g_autofree char *path = post_start_path(vmid);
    g_autofree char *began = q_file_read(path, MAX_BYTES, NULL, NULL);

    return began != NULL && q_clock_mono_ms() - g_ascii_strtoll(began, NULL, 10) >= limit_ms
           && unlink(path) == 0;
}

typedef struct {
    const int *given_up;    /* (nullable) */
    const char *post_start; /* (nullable): from announce_post_start() */
} Cancellation;

static bool
goes_on(const char *out, gpointer data)
{
    const Cancellation *cancellation = data;

    return (cancellation->given_up == NULL || !g_atomic_int_get(cancellation->given_up))
           && (cancellation->post_start == NULL || access(cancellation->post_start, F_OK) == 0);
}

bool
guest_hook_arriving(const GuestCall *call, const char *source, const char *phase,
                    const int *given_up, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autoptr(HookScript) script = call->cfs != NULL ? find_script(call, source, &failed) : NULL;
    g_autofree char *vmid = g_strdup_printf("%u", call->vmid);
    g_autofree char *from = g_strdup_printf("PVE_MIGRATED_FROM=%s", source);
    g_autofree char *out = NULL;
    const char *const argv[] = { script != NULL ? hook_script_path(script) : NULL, vmid, phase,
                                 NULL };
    const char *const env[] = { from, NULL };
    g_autofree char *post_start =
        script != NULL && strcmp(phase, "post-start") == 0 ? announce_post_start(call->vmid) : NULL;
    Cancellation cancellation = { given_up, post_start };
    QRunOptions options = {
        .timeout_ms = strcmp(phase, "post-stop") == 0 ? GUEST_POST_STOP_MS : HOOK_MS,
        .env = source != NULL ? env : NULL,
        .tick = given_up != NULL || post_start != NULL ? goes_on : NULL,
        .tick_ms = given_up != NULL ? GIVEN_UP_MS : 0,
        .data = &cancellation,
    };

    if (script == NULL && failed == NULL) {
        return true;
    }
    bool succeeded = script != NULL && q_run_ok(argv, &options, &out, &failed);
    if (post_start != NULL) {
        unlink(post_start);
    }
    if (succeeded) {
        if (*g_strchomp(out) != '\0') {
            guest_say(call, "%s", out);
        }
        return true;
    }
    if (script != NULL) {
        hook_script_explain(script, &failed);
    }
    if (strcmp(phase, "pre-start") == 0) {
        return q_wrap_error(error, failed, Q_ERROR_IO, "hookscript error for %u on %s: %s",
                            call->vmid, phase, failed->message);
    }
    guest_say(call, "WARN: hookscript error for %u on %s: %s", call->vmid, phase, failed->message);
    return true;
}

static char *
marker_path(uint32_t vmid)
{
    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u" GUEST_HOOK_MARKER, vmid);
}

static bool
create_marker(const GuestCall *call)
{
    g_autofree char *path = marker_path(call->vmid);
    int fd = q_file_make_dir(Q_GUEST_RUN_DIR, 0755, NULL)
                 ? open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600)
                 : -1;

    if (fd < 0) {
        guest_say(call, "WARN: cannot create '%s', so a crash may skip the post-stop hook: %s",
                  path, g_strerror(errno));
        return false;
    }
    close(fd);
    return true;
}

void
guest_hook_begin_run(const GuestCall *call)
{
    create_marker(call);
}

bool
guest_hook_post_stop_is_due(uint32_t vmid)
{
    g_autofree char *path = marker_path(vmid);

    return access(path, F_OK) == 0;
}

void
guest_hook_defer_post_stop(void)
{
    defers_post_stop = true;
}

void
guest_hook_run_post_stop(const GuestCall *call)
{
    g_autofree char *path = marker_path(call->vmid);

    guest_hook(call, "post-stop", NULL);
    unlink(path);
}

static bool
has_script(const GuestCall *call)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);

    return file != NULL && guest_get(guest_config_main(file->config), "hookscript") != NULL;
}

void
guest_hook_end_run(const GuestCall *call, bool removed_record)
{
    bool is_marked =
        guest_hook_post_stop_is_due(call->vmid) || (removed_record && create_marker(call));

    if (is_marked && defers_post_stop && has_script(call)) {
        return;
    }
    if (is_marked || removed_record) {
        guest_hook_run_post_stop(call);
    }
}
