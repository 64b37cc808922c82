#include "storage/node/disk_fault_record.h"
#include <string.h>
#include <unistd.h>
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define FAULTS_DIR Q_RUN_DIR "/disk-faults" /* VMID.KIND.json */

/* @text: (nullable): NULL removes the file */
static void
set_file(const char *path, const char *text)
{
    g_autoptr(GError) error = nullptr;

    if (text == nullptr) {
        unlink(path);
    } else if (!g_file_set_contents(path, text, -1, &error)) {
        q_warn("%s", error->message);
    }
}

static char *
fault_path(uint32_t vmid, const char *kind)
{
    return g_strdup_printf(FAULTS_DIR "/%u.%s.json", vmid, kind);
}

static DiskFault *
read_fault(const char *path)
{
    g_autofree char *text = q_file_read_or_empty(path);
    g_autoptr(JsonObject) object = *text != '\0' ? q_json_parse_object(text, -1, nullptr) : nullptr;

    return object != nullptr ? disk_fault_from_json(object) : nullptr;
}

GPtrArray *
disk_fault_record_list(uint32_t vmid)
{
    g_autofree char *pattern = vmid != 0 ? g_strdup_printf("%u.*.json", vmid) : g_strdup("*.json");
    g_autoptr(GPtrArray) names = q_dir_names(FAULTS_DIR, pattern);
    GPtrArray *faults = disk_faults_new();

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(FAULTS_DIR, names->pdata[i], nullptr);
        DiskFault *fault = read_fault(path);

        if (fault != nullptr) {
            g_ptr_array_add(faults, fault);
        }
    }
    return faults;
}

DiskFault *
disk_fault_record_get(uint32_t vmid, const char *kind)
{
    g_autofree char *path = fault_path(vmid, kind);

    return read_fault(path);
}

void
disk_fault_record_set(const DiskFault *fault)
{
    g_autofree char *path = fault_path(fault->vmid, fault->kind);
    g_autoptr(JsonObject) object = disk_fault_json(fault);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);

    q_file_make_dir(FAULTS_DIR, 0755, nullptr); /* the write reports a failure */
    set_file(path, text);
    if ((fault->blocks & DISK_USE_RUN) != 0) {
        g_autofree char *now = g_strdup_printf("%" G_GINT64_FORMAT, q_clock_mono_ms());

        disk_mark_set(fault->vmid, DISK_MARK_UNSTABLE, now);
    }
}

void
disk_fault_record_clear(uint32_t vmid, const char *kind)
{
    g_autofree char *path = fault_path(vmid, kind);

    unlink(path);
}

bool
disk_fault_record_blocks(uint32_t vmid, DiskUse use)
{
    g_autoptr(GPtrArray) faults = disk_fault_record_list(vmid);

    for (guint i = 0; i < faults->len; i++) {
        if ((((const DiskFault *)faults->pdata[i])->blocks & use) != 0) {
            return true;
        }
    }
    return false;
}

void
disk_fault_record_end_run(uint32_t vmid)
{
    g_autoptr(GPtrArray) faults = disk_fault_record_list(vmid);

    for (guint i = 0; i < faults->len; i++) {
        const DiskFault *fault = faults->pdata[i];

        if ((fault->blocks & DISK_USE_START) == 0) {
            disk_fault_record_clear(vmid, fault->kind);
        }
    }
    for (DiskMark mark = 0; mark < DISK_MARKS; mark++) {
        disk_mark_set(vmid, mark, nullptr);
    }
}

char *
disk_mark_path(uint32_t vmid, DiskMark mark)
{
    static const char *const names[DISK_MARKS] = { "paused", "unstable", "identities" };

    return g_strdup_printf(Q_GUEST_RUN_DIR "/%u.disks-%s", vmid, names[mark]);
}

void
disk_mark_set(uint32_t vmid, DiskMark mark, const char *text)
{
    g_autofree char *path = disk_mark_path(vmid, mark);

    set_file(path, text);
}

bool
disk_mark_is_set(uint32_t vmid, DiskMark mark)
{
    g_autofree char *path = disk_mark_path(vmid, mark);

    return access(path, F_OK) == 0;
}

int64_t
disk_fault_record_last_ms(uint32_t vmid)
{
    g_autofree char *path = disk_mark_path(vmid, DISK_MARK_UNSTABLE);
    g_autofree char *text = q_file_read_or_empty(path);

    return g_ascii_strtoll(text, nullptr, 10);
}
