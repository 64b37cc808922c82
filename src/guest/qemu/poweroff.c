#include "guest/qemu/poweroff.h"
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "guest/qemu/process.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

/*
 * Each record is the target of a symbolic link, which needs no free block in /run:
 *   VMID.request   START_TICKS:DEADLINE, in ms of CLOCK_BOOTTIME
 *   VMID.off       guest:START_ID or request:START_ID
 */
#define RECORD_DIR Q_RUN_DIR "/poweroff"
#define ON_REQUEST "request:"

enum { LATE_MS = 10 * 60 * 1000 }; /* a slow guest may obey a request after its timeout */

static char *
record_path(uint32_t vmid, const char *kind)
{
    return g_strdup_printf(RECORD_DIR "/%u.%s", vmid, kind);
}

static char *
read_record(uint32_t vmid, const char *kind)
{
    g_autofree char *path = record_path(vmid, kind);

    return g_file_read_link(path, NULL);
}

static void
write_record(uint32_t vmid, const char *kind, const char *text)
{
    g_autofree char *path = record_path(vmid, kind);

    g_mkdir_with_parents(RECORD_DIR, 0755);
    unlink(path);
    if (symlink(text, path) != 0) {
        q_warn("VM %u: cannot create '%s', continuing without it: %s", vmid, path,
               g_strerror(errno));
    }
}

void
guest_poweroff_request(uint32_t vmid, const GuestProcess *process, int timeout_s)
{
    g_autofree char *text =
        g_strdup_printf("%" G_GUINT64_FORMAT ":%" G_GINT64_FORMAT, process->start_ticks,
                        q_clock_boot_ms() + (int64_t)timeout_s * 1000);

    write_record(vmid, "request", text);
}

static bool
is_requested(uint32_t vmid, const GuestProcess *process, int64_t late_ms)
{
    g_autofree char *text = read_record(vmid, "request");
    char *rest = NULL;

    return text != NULL && g_ascii_strtoull(text, &rest, 10) == process->start_ticks && *rest == ':'
           && q_clock_boot_ms() < g_ascii_strtoll(rest + 1, NULL, 10) + late_ms;
}

bool
guest_poweroff_is_awaited(uint32_t vmid, const GuestProcess *process)
{
    return is_requested(vmid, process, 0);
}

void
guest_poweroff_record(uint32_t vmid, const GuestProcess *process)
{
    g_autofree char *start_id = guest_process_start_id(process->pid);
    g_autofree char *text =
        g_strconcat(is_requested(vmid, process, LATE_MS) ? ON_REQUEST : "guest:", start_id, NULL);

    write_record(vmid, "off", text);
}

GArray *
guest_poweroff_vmids(void)
{
    return q_dir_numbers(RECORD_DIR, ".off");
}

char *
guest_poweroff_read(uint32_t vmid, bool *requested)
{
    g_autofree char *text = read_record(vmid, "off");
    const char *colon = text != NULL ? strchr(text, ':') : NULL;

    if (colon == NULL) {
        return NULL;
    }
    *requested = g_str_has_prefix(text, ON_REQUEST);
    return g_strdup(colon + 1);
}

void
guest_poweroff_forget(uint32_t vmid)
{
    g_autofree char *path = record_path(vmid, "off");

    unlink(path);
}
