#include "guest/config/down.h"
#include <string.h>
#include <unistd.h>
#include "base/section_config.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "guest/config/file.h"
#include "guest/core/drive.h"
#include "guest/qemu/kill_mark.h"
#include "guest/qemu/process.h"
#include "notify/notify.h"
#include "notify/store.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/volume_id.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/process.h"
#include "sys/system_disk.h"

#define DOWN_DIR "priv/vm-down"
#define STOPPED_DIR Q_STATE_DIR "/stopped" /* a file for each VM, with the ID of the run */

/* An older node would not remove the record, and would deliver a silent event. */
constexpr int DOWN_CLUSTER_VERSION = 6;
constexpr int64_t JUST_RETURNED_MS = 30 * 1000; /* a node removes its old run records at once */

/* ------------------------------------------------------------------ events */

static NotifyEvent *
event_new(const char *type, uint32_t vmid, const char *node, const char *title, const char *advice)
{
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autofree char *body = g_strdup_printf("%s.\n%s\n", title, advice);
    NotifyEvent *event = notify_event_new(type, node, NOTIFY_ERROR, title, body);

    notify_event_set_field(event, "vmid", id);
    return event;
}

NotifyEvent *
guest_down_crash_event(uint32_t vmid, const char *cause)
{
    g_autofree char *node = q_node_name();
    g_autofree char *title =
        g_strdup_printf("QEMU of VM %u on node '%s' ended unexpectedly: %s", vmid, node, cause);

    return event_new(
        "vm-crashed", vmid, node, title,
        "HA restarts the VM if it is an HA resource. The node's kernel log may have details.");
}

void
guest_down_submit(CfsClient *cfs, NotifyEvent *event)
{
    g_autoptr(GError) error = nullptr;

    if ((notify_event_field(event, "silent") == nullptr
         || (cfs != nullptr && cluster_version_at_least(cfs, DOWN_CLUSTER_VERSION)))
        && !notify_submit(event, &error)) {
        q_warn("%s", error->message);
    }
    notify_event_free(event);
}

static bool
has_only_shared_disks(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(cfs, vmid, nullptr);
    g_autoptr(GuestFile) file =
        node != nullptr ? guest_file_read(cfs, node, vmid, nullptr) : nullptr;
    g_autoptr(GPtrArray) images =
        file != nullptr ? guest_images(guest_config_main(file->config)) : nullptr;
    g_autofree char *text = cfs_read(cfs, "storage.cfg", nullptr, nullptr, nullptr);
    g_autoptr(StorageConfig) storages = storage_config_parse(text);

    for (guint i = 0; images != nullptr && i < images->len; i++) {
        g_autoptr(VolumeId) id =
            volume_id_parse(((const GuestImage *)images->pdata[i])->volume, nullptr);
        const QSection *storage =
            id != nullptr ? storage_config_find(storages, volume_id_storage(id), nullptr) : nullptr;

        if (storage == nullptr || !storage_section_is_shared(storage)) {
            return false;
        }
    }
    return images != nullptr;
}

/* Whether the `node-down` notification of this failure has named the VM. */
static bool
is_notified(CfsClient *cfs, const char *vmid, const char *node)
{
    g_autoptr(NotifyLedger) ledger = notify_ledger_read(cfs, nullptr, nullptr);

    for (guint i = ledger != nullptr ? ledger->entries->len : 0; i-- > 0;) {
        const NotifyEvent *event = ((const NotifyEntry *)ledger->entries->pdata[i])->event;
        g_auto(GStrv) vms = q_split_list(notify_event_field(event, "vms") ?: "");

        if (g_strcmp0(notify_event_field(event, "type"), "node-down") == 0
            && g_strcmp0(notify_event_field(event, "hostname"), node) == 0) {
            return g_strv_contains((const char *const *)vms, vmid)
                   && (g_strcmp0(notify_event_field(event, "state"), "end") != 0
                       || q_clock_wall_ms() - event->time_ms < JUST_RETURNED_MS);
        }
    }
    return false;
}

/* A node that is back within seconds, or a whole cluster, fails without any other record. Only an
 * administrator or HA takes a VM from another node, and both know of the failure. */
static NotifyEvent *
node_event(CfsClient *cfs, uint32_t vmid, const char *node)
{
    g_autofree char *title = g_strdup_printf("VM %u went down with %s", vmid, node);
    NotifyEvent *event = event_new("vm-down", vmid, node, title,
                                   "The node is back. HA or 'onboot' may start the VM. For the VMs "
                                   "that stay down, run: pvecm verdict");
    bool is_here = g_str_equal(node, cfs_client_node(cfs));

    notify_event_set_field(event, "cause", GUEST_DOWN_WITH_NODE);
    notify_event_set_field(event, "shared", has_only_shared_disks(cfs, vmid) ? "1" : nullptr);
    if (!is_here || is_notified(cfs, notify_event_field(event, "vmid"), node)) {
        notify_event_set_field(event, "silent", "1");
    }
    return event;
}

/* ------------------------------------------------------------------ the record */

static bool
is_recordable(CfsClient *cfs, uint32_t vmid)
{
    g_auto(GuestHa) ha = {};

    return !(guest_ha_read(cfs, vmid, &ha, nullptr) && ha.managed)
           && cluster_version_at_least(cfs, DOWN_CLUSTER_VERSION);
}

static void
write_record(CfsClient *cfs, uint32_t vmid, const char *node, const char *cause)
{
    g_autoptr(GError) error = nullptr;
    g_autoptr(JsonObject) record = q_json_with_int("time", q_clock_wall_s());
    json_object_set_string_member(record, "node", node);
    json_object_set_string_member(record, "cause", cause);
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);
    g_autofree char *path = g_strdup_printf(DOWN_DIR "/%u", vmid);
    cfs_try_mkdir(cfs, DOWN_DIR);
    if (!cfs_write(cfs, path, text, CFS_ANY, &error)) {
        q_warn("cannot record that VM %u is down, so the verdict will not name it: %s", vmid,
               error->message);
    }
}

void
guest_down_keep_stop(uint32_t vmid, const char *start_id)
{
    g_autofree char *path = g_strdup_printf(STOPPED_DIR "/%u", vmid);

    Q_BEST_EFFORT(q_system_disk_check(path, nullptr) && q_file_make_dir(STOPPED_DIR, 0700, nullptr)
                  && q_file_write_atomic(path, start_id, strlen(start_id), 0600, nullptr));
}

static bool
take_stop(uint32_t vmid, const char *start_id)
{
    g_autofree char *path = g_strdup_printf(STOPPED_DIR "/%u", vmid);
    g_autofree char *stopped =
        q_system_disk_check(path, nullptr) ? q_file_read_or_empty(path) : nullptr;

    return g_strcmp0(stopped, start_id) == 0 && unlink(path) == 0;
}

void
guest_down_note_end(CfsClient *cfs, uint32_t vmid, const char *node, const char *start_id,
                    bool is_dead)
{
    if (is_dead && cluster_version_at_least(cfs, DOWN_CLUSTER_VERSION)
        && !take_stop(vmid, start_id)) {
        if (is_recordable(cfs, vmid)) {
            write_record(cfs, vmid, node, GUEST_DOWN_WITH_NODE);
        }
        guest_down_submit(cfs, node_event(cfs, vmid, node));
    }
    if (is_dead || !is_recordable(cfs, vmid)) {
        return;
    }
    GuestEnd end = guest_end_notice(vmid);
    if (end != GUEST_END_REQUESTED) {
        write_record(cfs, vmid, node, GUEST_DOWN_CRASHED);
    }
    if (end == GUEST_END_UNNOTICED) {
        NotifyEvent *event =
            guest_down_crash_event(vmid, "it crashed or was killed at an unknown time");

        notify_event_set_field(event, "late", "1");
        guest_down_submit(cfs, event);
    }
}

void
guest_down_note_start(CfsClient *cfs, uint32_t vmid, const char *failure)
{
    const char *node = cfs_client_node(cfs);

    if (guest_running(vmid)) {
        guest_down_forget(cfs, vmid); /* another task has started it */
        return;
    }
    if (!is_recordable(cfs, vmid)) {
        return;
    }
    write_record(cfs, vmid, node, GUEST_DOWN_NOT_STARTED);
    if (failure != nullptr) {
        g_autofree char *title =
            g_strdup_printf("VM %u did not start on %s: %s", vmid, node, failure);
        g_autofree char *advice =
            g_strdup_printf("Remove that cause, then run on %s: qm start %u", node, vmid);
        NotifyEvent *event = event_new("vm-down", vmid, node, title, advice);

        notify_event_set_field(event, "cause", GUEST_DOWN_NOT_STARTED);
        guest_down_submit(cfs, event);
    }
}

void
guest_down_forget(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(DOWN_DIR "/%u", vmid);
    g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(GError) error = nullptr;

    if (text == nullptr) {
        return;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_remove(txn, path);
    if (!cfs_txn_commit(cfs, txn, nullptr, &error)) {
        q_warn("VM %u stays recorded as down until its next start or stop: %s", vmid,
               error->message);
    }
}

JsonObject *
guest_down_list(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = nullptr;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, DOWN_DIR, &cause);

    if (entries == nullptr && cause->code != Q_ERROR_NOT_FOUND) {
        q_propagate_error(error, &cause);
        return nullptr;
    }
    JsonObject *records = json_object_new();
    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const char *vmid = ((const CfsEntry *)entries->pdata[i])->name;
        g_autofree char *path = g_strconcat(DOWN_DIR "/", vmid, nullptr);
        g_autofree char *text = cfs_read(cfs, path, nullptr, nullptr, nullptr);

        if (text != nullptr) {
            json_object_set_object_member(
                records, vmid, q_json_parse_object(text, -1, nullptr) ?: json_object_new());
        }
    }
    return records;
}
