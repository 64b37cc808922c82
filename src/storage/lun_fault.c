#include "storage/lun_fault.h"
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define FAULT_FILE Q_GUEST_RUN_DIR "/%u.lun-fault"
#define PAUSE_FILE Q_GUEST_RUN_DIR "/%u.lun-pause"
#define USER_FILE Q_GUEST_RUN_DIR "/%u.lun-user" /* the monotonic time in ms of the last fault */

/* @text: (nullable): NULL removes the file */
static void
set_file(const char *path, const char *text)
{
    g_autoptr(GError) error = NULL;

    if (text == NULL) {
        unlink(path);
    } else if (!g_file_set_contents(path, text, -1, &error)) {
        q_warn("%s", error->message);
    }
}

void
lun_fault_note(uint32_t vmid, const char *reason)
{
    g_autofree char *path = g_strdup_printf(FAULT_FILE, vmid);

    set_file(path, reason);
    if (reason != NULL) {
        g_autofree char *user = g_strdup_printf(USER_FILE, vmid);
        g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_mono_ms());

        set_file(user, now);
    }
}

int64_t
lun_fault_last_ms(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(USER_FILE, vmid);
    g_autofree char *text = q_file_read_or_empty(path);

    return g_ascii_strtoll(text, NULL, 10);
}

char *
lun_fault_read(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(FAULT_FILE, vmid);
    g_autofree char *reason = q_file_read_or_empty(path);

    return *reason != '\0' ? g_steal_pointer(&reason) : NULL;
}

bool
lun_fault_check(uint32_t vmid, GError **error)
{
    g_autofree char *reason = lun_fault_read(vmid);

    return reason == NULL || q_set_error(error, Q_ERROR_IO, "%s", reason);
}

void
lun_fault_note_pause(uint32_t vmid, bool is_paused)
{
    g_autofree char *path = g_strdup_printf(PAUSE_FILE, vmid);

    set_file(path, is_paused ? "" : NULL);
}

bool
lun_fault_has_paused(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(PAUSE_FILE, vmid);

    return access(path, F_OK) == 0;
}

void
lun_fault_note_possible(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(USER_FILE, vmid);

    if (access(path, F_OK) != 0) {
        set_file(path, "");
    }
}

bool
lun_fault_is_possible(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(USER_FILE, vmid);

    return access(path, F_OK) == 0;
}
