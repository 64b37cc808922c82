#include "guest/device/hook.h"
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "guest/config/file.h"
#include "storage/storage.h"
#include "sys/process.h"

#define HOOK_MS 600000
#define AFTER_MS 60000 /* the next look at this node's guests waits for it */
#define GIVEN_UP_MS 5  /* until a script is ended that nobody waits for any more */

/* The kernel would look for an interpreter whose name ends with '\r', or see no script at all, and
 * say that there is no such file. */
static bool
is_from_windows(const char *path)
{
    char head[256] = "";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = fd >= 0 ? read(fd, head, sizeof head - 1) : 0;

    if (fd >= 0) {
        close(fd);
    }
    head[MAX(length, 0)] = '\0';
    head[strcspn(head, "\n")] = '\0';
    return g_str_has_prefix(head, "\xef\xbb\xbf#!")
           || (g_str_has_prefix(head, "#!") && g_str_has_suffix(head, "\r"));
}

char *
guest_hook_path(StorageSet *set, const char *volume, GError **error)
{
    g_autofree char *content = NULL;
    g_autofree char *path = storage_path(set, volume, NULL, NULL, &content, error);

    if (path == NULL) {
        return NULL;
    }
    if (strcmp(content, "snippets") != 0) {
        q_set_error(error, Q_ERROR_INVALID,
                    "'%s' is not a snippet: expected STORAGE:snippets/NAME, on a storage with that "
                    "content type",
                    volume);
        return NULL;
    }
    if (access(path, X_OK) < 0) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' does not exist or is not executable: %s", volume,
                    path);
        return NULL;
    }
    if (is_from_windows(path)) {
        q_set_error(error, Q_ERROR_INVALID,
                    "'%s' has Windows line endings, so its interpreter is not found: dos2unix %s",
                    volume, path);
        return NULL;
    }
    return g_steal_pointer(&path);
}

/* @source: (nullable): node that the guest is still on, or has just come from */
static char *
find_script(const GuestCall *call, const char *source, GError **error)
{
    GuestFile *here = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autoptr(GuestFile) file = here != NULL || source == NULL
                                    ? here
                                    : guest_file_read(call->cfs, source, call->vmid, NULL);
    const char *volume =
        file != NULL ? guest_get(guest_config_main(file->config), "hookscript") : NULL;
    g_autoptr(StorageSet) set = volume != NULL ? storage_set_read(call->cfs, error) : NULL;

    return set != NULL ? guest_hook_path(set, volume, error) : NULL;
}

bool
guest_hook(const GuestCall *call, const char *phase, GError **error)
{
    return guest_hook_arriving(call, NULL, phase, NULL, error);
}

static bool
goes_on(const char *out, gpointer given_up)
{
    return !g_atomic_int_get((const int *)given_up);
}

bool
guest_hook_arriving(const GuestCall *call, const char *source, const char *phase,
                    const int *given_up, GError **error)
{
    g_autoptr(GError) failed = NULL;
    g_autofree char *script = call->cfs != NULL ? find_script(call, source, &failed) : NULL;
    g_autofree char *vmid = g_strdup_printf("%u", call->vmid);
    g_autofree char *from = g_strdup_printf("PVE_MIGRATED_FROM=%s", source);
    g_autofree char *out = NULL;
    const char *const argv[] = { script, vmid, phase, NULL };
    const char *const env[] = { from, NULL };
    QRunOptions options = {
        .timeout_ms = strcmp(phase, "post-stop") == 0 ? AFTER_MS : HOOK_MS,
        .env = source != NULL ? env : NULL,
        .tick = given_up != NULL ? goes_on : NULL,
        .tick_ms = GIVEN_UP_MS,
        .data = (gpointer)given_up,
    };

    if (script == NULL && failed == NULL) {
        return true;
    }
    if (script != NULL && q_run_ok(argv, &options, &out, &failed)) {
        if (*g_strchomp(out) != '\0') {
            guest_say(call, "%s", out);
        }
        return true;
    }
    if (strcmp(phase, "pre-start") == 0) {
        return q_wrap_error(error, failed, Q_ERROR_IO, "hookscript error for %u on %s: %s",
                            call->vmid, phase, failed->message);
    }
    guest_say(call, "WARN: hookscript error for %u on %s: %s", call->vmid, phase, failed->message);
    return true;
}
