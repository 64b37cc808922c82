#include <string.h>
#include "guest/fault/table.h"
#include "guest/core/line_faults.h"
#include "guest/qemu/qmp.h"
#include "sys/wait.h"

/* D3: a disk whose line was deleted, or cut off with the end of the file, is still the VM's. */

constexpr int HOTPLUG_MS = 3000; /* between QEMU's new device and its line in the file */
constexpr int HOTPLUG_POLL_MS = 100;

#define DISK_DEVICES "child<(virtio-blk.*|ide-hd|scsi-(hd|block))>"

/* Unlike query-block, this asks no storage server.
 * Returns: (transfer full) (nullable) (element-type utf8): the keys of QEMU's disks */
static GPtrArray *
running_disks(uint32_t vmid)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_CONNECT_MS, nullptr);
    g_autoptr(JsonNode) answer =
        qmp != nullptr
            ? qmp_command(qmp, "qom-list", q_json_with_string("path", "/machine/peripheral"),
                          QMP_COMMAND_MS, nullptr)
            : nullptr;
    JsonArray *rows = q_json_rows(answer);

    if (rows == nullptr) {
        return nullptr;
    }
    GPtrArray *keys = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        const char *id = q_json_string(row, "name", "");
        const GuestKey *key = guest_key_find(id, nullptr);

        if (key != nullptr && guest_key_is_disk(key)
            && q_matches(DISK_DEVICES, q_json_string(row, "type", ""))) {
            g_ptr_array_add(keys, g_strdup(id));
        }
    }
    return keys;
}

/* (nullable) */
static const char *
first_unlisted(const GuestConfig *config, const GPtrArray *keys)
{
    const GuestSection *section = guest_config_main(config);
    const char *args = guest_get(section, "args");

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *id = g_strconcat("id=", keys->pdata[i], nullptr);

        if (guest_get(section, keys->pdata[i]) == nullptr
            && (args == nullptr || strstr(args, id) == nullptr)) {
            return keys->pdata[i];
        }
    }
    return nullptr;
}

/* The file is read after QEMU's list, because a hot-plug changes it last. */
static DiskVerdict
compare_with_qemu(const DiskProbe *probe, DiskFault *fault)
{
    const GuestCall *call = probe->call;
    g_autoptr(GPtrArray) keys = running_disks(call->vmid);
    QWait wait = q_wait_begin(HOTPLUG_MS, HOTPLUG_POLL_MS);

    while (keys != nullptr) {
        g_autoptr(GuestFile) file = guest_file_read(call->cfs, nullptr, call->vmid, nullptr);

        if (file == nullptr) {
            break;
        }
        const char *key = first_unlisted(file->config, keys);
        if (key == nullptr) {
            return DISK_SOUND;
        }
        if (guest_get(guest_config_pending(file->config), key) == nullptr
            || !q_wait_pause(&wait, nullptr)) {
            fault->drive = g_strdup(key);
            fault->text = g_strdup_printf(
                "it runs with the disk %s, which its configuration lacks. Revert the change that "
                "removed that line, which this command lists: pvecm history qemu-server/%u.conf",
                key, call->vmid);
            fault->blocks &= ~(DISK_USE_PREPARATION | DISK_USE_START);
            return DISK_FAULTY;
        }
    }
    return DISK_UNKNOWN;
}

DiskVerdict
unlisted_disk_detect(DiskProbe *probe, DiskFault *fault)
{
    const GuestFile *file = probe->since_ms == 0 ? disk_probe_file(probe) : nullptr;

    if (file == nullptr) {
        return DISK_UNKNOWN;
    }
    if (guest_config_fault(file->config) != nullptr
        && guest_config_fault(file->config)->is_attached) {
        return DISK_SOUND; /* the row before this one names the line */
    }
    return probe->is_running ? compare_with_qemu(probe, fault) : DISK_SOUND;
}
