#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "guest/core/volumes.h"
#include "guest/fault/disk_ids.h"
#include "guest/fault/table.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "storage/core/iscsi_text.h"
#include "storage/node/deadline.h"
#include "storage/node/disk_fault_record.h"
#include "storage/node/san_device.h"
#include "storage/node/scsi_disk.h"
#include "storage/plugins/iscsi.h"
#include "sys/file.h"
#include "sys/paths.h"

/*
 * A target can give the number of a LUN to another disk. No initiator notices that, so the node
 * compares WWIDs (D2).
 *
 * Where QEMU is the initiator, a start compares with the WWID in the volume's name, or else with
 * the one in the cluster (disk_ids.h). A running QEMU is compared with the WWIDs that it has
 * opened, which are in DISK_MARK_IDENTITIES. The kernel's devices keep the WWID of their scan.
 */

constexpr int VERIFY_MS = 5000;
constexpr int QMP_MS = 3000;

/* ------------------------------------------------------------------ which VMs use LUNs */

/* Takes over the files of a QEMU that 0.5.0 has started. */
static void
adopt_run_files(uint32_t vmid, bool is_running)
{
    static const char *const names[DISK_MARKS] = {
        [DISK_MARK_PAUSED] = "lun-pause",
        [DISK_MARK_UNSTABLE] = "lun-user",
        [DISK_MARK_IDENTITIES] = "luns",
    };
    g_autofree char *fault = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.lun-fault", vmid);
    g_autofree char *text = is_running ? q_file_read_or_empty(fault) : g_strdup("");

    for (DiskMark mark = 0; mark < DISK_MARKS; mark++) {
        g_autofree char *before = g_strdup_printf(Q_GUEST_RUN_DIR "/%u.%s", vmid, names[mark]);
        g_autofree char *now = disk_mark_path(vmid, mark);

        if (!is_running || rename(before, now) != 0) {
            unlink(before);
        }
    }
    if (*text != '\0') {
        disk_fault_record_set(&(DiskFault){ .vmid = vmid,
                                            .kind = (char *)"lun",
                                            .text = text,
                                            .field = (char *)"lun-fault",
                                            .blocks = DISK_USE_RUN | DISK_USE_COPY
                                                      | DISK_USE_MIGRATION | DISK_USE_BACKUP,
                                            .is_home = true });
    }
    unlink(fault);
}

static void
mark_unstable(uint32_t vmid)
{
    if (!disk_mark_is_set(vmid, DISK_MARK_UNSTABLE)) {
        disk_mark_set(vmid, DISK_MARK_UNSTABLE, "");
    }
}

bool
lun_is_used(uint32_t vmid)
{
    g_auto(SanDevices) devices = { .only_finds = true };
    GuestProcess process;

    if (disk_mark_is_set(vmid, DISK_MARK_UNSTABLE)) {
        return true;
    }
    adopt_run_files(vmid, true);
    if (guest_process(vmid, &process)) {
        san_devices_verify(process.pid, &devices);
    }
    if (devices.has_luns) {
        mark_unstable(vmid);
    }
    return disk_mark_is_set(vmid, DISK_MARK_UNSTABLE);
}

/* ------------------------------------------------------------------ the expected WWIDs */

/* (transfer full) (nullable): the volume of @key, unless that is an unused disk */
static char *
attached_volume(const GuestSection *section, const char *key)
{
    const GuestKey *row = guest_key_find(key, nullptr);

    return row != nullptr && q_is_word_of("ide sata scsi virtio efidisk tpmstate", row->name)
               ? guest_volume_of(section, key)
               : nullptr;
}

/* (transfer full) (nullable): likewise, if that is a LUN for which QEMU is the initiator */
static char *
direct_lun(DiskProbe *probe, const GuestSection *section, const char *key)
{
    g_autofree char *volume = attached_volume(section, key);
    StorageSet *set = volume != nullptr ? disk_probe_storages(probe) : nullptr;

    return set != nullptr && iscsi_volume_is_direct(set, volume) ? g_steal_pointer(&volume)
                                                                 : nullptr;
}

static char *
named_wwid(const char *volume)
{
    return iscsi_text_volume_wwid(strchr(volume, ':') + 1);
}

/* (transfer full): opened_key() -> WWID */
static JsonObject *
read_opened(uint32_t vmid)
{
    g_autofree char *path = disk_mark_path(vmid, DISK_MARK_IDENTITIES);
    g_autofree char *text = q_file_read_or_empty(path);
    JsonObject *opened = *text != '\0' ? q_json_parse_object(text, -1, nullptr) : nullptr;

    return opened != nullptr ? opened : json_object_new();
}

/* (transfer full). QEMU stays with its target if the storage's ID is given to another. */
static char *
opened_key(StorageSet *set, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = storage_set_section(set, id, nullptr);

    return g_strjoin(" ", volume, q_section_get(section, "portal", ""),
                     q_section_get(section, "target", ""), nullptr);
}

static bool
is_key_of(const char *key, const char *volume)
{
    return g_str_has_prefix(key, volume) && (key[strlen(volume)] == ' ' || !key[strlen(volume)]);
}

/* Returns: (transfer full) (nullable): the first member of @wwids that stands for @volume */
static char *
find_key(JsonObject *wwids, const char *volume)
{
    g_autoptr(GList) keys = json_object_get_members(wwids);

    for (const GList *key = keys; key != nullptr; key = key->next) {
        if (is_key_of(key->data, volume)) {
            return g_strdup(key->data);
        }
    }
    return nullptr;
}

static bool
section_has(const GuestSection *section, const char *wwid_key)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *volume = attached_volume(section, keys->pdata[i]);

        if (volume != nullptr && is_key_of(wwid_key, volume)) {
            return true;
        }
    }
    return false;
}

/* A LUN may change while it is detached. A faulty line detaches nothing (D3). */
static bool
is_detached(DiskProbe *probe, const char *wwid_key)
{
    const GuestFile *file = disk_probe_file(probe);

    if (file == nullptr) {
        return probe->is_gone;
    }
    return !section_has(disk_probe_section(probe), wwid_key)
           && !section_has(guest_config_pending(file->config), wwid_key)
           && (guest_config_warnings(file->config)->len == 0
               || strstr(file->text,
                         strchr(wwid_key, ':') != nullptr ? strchr(wwid_key, ':') + 1 : wwid_key)
                      == nullptr);
}

static void
store(const GuestCall *call, const char *volume, const char *wwid)
{
    g_autoptr(GError) error = nullptr;

    if (!disk_ids_set(call->cfs, call->vmid, volume, wwid, &error)) {
        guest_say(call, "WARN: VM %u: cannot update the WWID of '%s': %s", call->vmid, volume,
                  error->message);
    }
}

/* The cluster keeps the WWID of a detached LUN, because its line may be put back. */
static void
forget_detached(DiskProbe *probe, JsonObject *stored, JsonObject *opened)
{
    g_autoptr(GList) volumes = json_object_get_members(stored);
    g_autoptr(GList) keys = json_object_get_members(opened);

    for (const GList *volume = volumes; volume != nullptr; volume = volume->next) {
        if (disk_probe_file(probe) == nullptr && probe->is_gone) {
            store(probe->call, volume->data, nullptr);
            json_object_remove_member(stored, volume->data);
        }
    }
    for (const GList *key = keys; key != nullptr; key = key->next) {
        g_autofree char *volume = g_strndup(key->data, strcspn(key->data, " "));

        if (is_detached(probe, volume)) {
            json_object_remove_member(opened, key->data);
        }
    }
}

/* The disk that a LUN is when the VM first gets it is the VM's own.
 * @opened: (nullable): QEMU has opened @volume */
static void
learn_wwid(DiskProbe *probe, const char *volume, JsonObject *stored, JsonObject *opened)
{
    g_autofree char *named = named_wwid(volume);
    g_autofree char *known_key = opened != nullptr ? find_key(opened, volume) : nullptr;
    const char *expected = named != nullptr ? named : q_json_string(stored, volume, nullptr);
    const char *wwid = known_key != nullptr ? q_json_string(opened, known_key, nullptr) : expected;
    g_autoptr(GError) error = nullptr;
    g_autoptr(GPtrArray) current =
        wwid == nullptr ? iscsi_volume_current_wwids(probe->set, volume, &error) : nullptr;

    if (error != nullptr) {
        guest_say(probe->call, "a renumbering of '%s' will not be noticed: %s", volume,
                  error->message);
    }
    wwid = current != nullptr && current->len > 0 ? current->pdata[0] : wwid;
    if (wwid != nullptr && expected == nullptr) {
        store(probe->call, volume, wwid);
    }
    if (opened != nullptr && known_key == nullptr) {
        g_autofree char *key = opened_key(probe->set, volume);

        q_json_set_optional(opened, key, wwid);
    }
}

static void
learn_section(DiskProbe *probe, const GuestSection *section, JsonObject *stored, JsonObject *opened)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *volume = direct_lun(probe, section, keys->pdata[i]);

        if (volume != nullptr) {
            learn_wwid(probe, volume, stored, opened);
        }
    }
}

void
lun_follow(DiskProbe *probe, bool has_changed)
{
    const GuestCall *call = probe->call;
    bool is_launched = probe->section != nullptr && probe->use == DISK_USE_RUN;

    if (probe->is_running) {
        lun_is_used(call->vmid);
    } else {
        adopt_run_files(call->vmid, false);
    }
    g_autoptr(JsonObject) readable = disk_ids_read(call->cfs, call->vmid, nullptr);
    g_autoptr(JsonObject) stored = readable ? json_object_ref(readable) : json_object_new();
    g_autoptr(JsonObject) opened = read_opened(call->vmid);
    bool had_opened = json_object_get_size(opened) > 0;

    forget_detached(probe, stored, opened);
    if (has_changed && disk_probe_section(probe) != nullptr
        && (is_launched || disk_probe_is_home(probe))) {
        learn_section(probe, probe->section, stored, probe->is_running ? opened : nullptr);
        if (probe->file != nullptr) {
            learn_section(probe, guest_config_pending(probe->file->config), stored, nullptr);
        }
    }
    if (probe->is_running && (had_opened || json_object_get_size(opened) > 0)) {
        g_autofree char *text = q_json_object_text(opened, Q_JSON_COMPACT);

        disk_mark_set(call->vmid, DISK_MARK_IDENTITIES, text);
        mark_unstable(call->vmid);
    }
}

/* ------------------------------------------------------------------ QEMU's initiator */

/* (transfer full): the command that gives the VM the disk @found as its drive @key */
static char *
accept_command(DiskProbe *probe, const char *key, const char *volume, const char *found)
{
    g_autofree char *named = named_wwid(volume);

    if (named == nullptr) {
        return g_strdup_printf("qm disk accept %u %s %s", probe->call->vmid, key, found);
    }
    g_autoptr(GString) drive = g_string_new(guest_get(probe->section, key));
    g_string_replace(drive, named, found, 1);
    g_autofree char *word = g_shell_quote(drive->str);
    return g_strdup_printf("qm set %u --%s %s", probe->call->vmid, key, word);
}

static DiskVerdict
report_other_disk(DiskProbe *probe, const char *key, const char *volume, const char *wwid,
                  const char *found, DiskFault *fault)
{
    g_autofree char *command = accept_command(probe, key, volume, found);
    g_autofree char *named = named_wwid(volume);
    g_auto(GStrv) parts = g_strsplit(strchr(volume, ':'), ".", 4);
    g_autofree char *subject = named != nullptr
                                   ? g_strdup_printf("%s: LUN %s", key, parts[2])
                                   : g_strdup_printf("the LUN of %s (%s)", key, volume);

    fault->drive = g_strdup(key);
    fault->text = g_strdup_printf(
        "%s is another disk now, with WWID %s instead of %s. Map the VM's disk to that LUN again, "
        "or attach the disk by its new name. To use the other disk%s, run: %s",
        subject, found, wwid, probe->is_running ? " after a stop and start" : "", command);
    return DISK_FAULTY;
}

/* A device is "scsi0", or "/machine/peripheral/virtio0/virtio-backend". */
static bool
may_have_failed_request(uint32_t vmid, const char *key)
{
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, nullptr);
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-block", nullptr, QMP_MS, nullptr);
    JsonArray *rows = q_json_rows(answer);

    for (guint i = 0; rows != nullptr && i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_auto(GStrv) names = g_strsplit(q_json_string(row, "qdev", ""), "/", -1);

        if (g_strv_contains((const char *const *)names, key)) {
            return !g_str_equal(q_json_string(row, "io-status", "ok"), "ok");
        }
    }
    return rows == nullptr;
}

/* The cluster learns the WWID of a QEMU that 0.5.0 has started. It also returns to that WWID if the
 * VM's own disk is back after the other one was accepted. */
static void
share_opened(DiskProbe *probe, const char *volume, const char *wwid, bool is_confirmed)
{
    const GuestCall *call = probe->call;
    g_autofree char *named = named_wwid(volume);
    g_autoptr(JsonObject) stored = named == nullptr && probe->use == 0
                                       ? disk_ids_read(call->cfs, call->vmid, nullptr)
                                       : nullptr;

    if (stored != nullptr && (is_confirmed || !json_object_has_member(stored, volume))
        && g_strcmp0(q_json_string(stored, volume, nullptr), wwid) != 0) {
        store(call, volume, wwid);
    }
}

static DiskVerdict
compare_opened(DiskProbe *probe, const char *key, const char *volume, DiskFault *fault)
{
    g_autoptr(JsonObject) opened = read_opened(probe->call->vmid);
    g_autofree char *name = opened_key(probe->set, volume);
    const char *wwid = q_json_string(opened, name, nullptr);
    g_autoptr(GError) error = nullptr;

    if (wwid == nullptr) {
        return DISK_SOUND;
    }
    g_autoptr(GPtrArray) current = iscsi_volume_current_wwids(probe->set, volume, &error);
    share_opened(probe, volume, wwid, scsi_wwids_contain(current, wwid));
    if (current != nullptr) {
        return current->len == 0 || scsi_wwids_contain(current, wwid)
                   ? DISK_SOUND
                   : report_other_disk(probe, key, volume, wwid, current->pdata[0], fault);
    }
    /* If a request to the LUN has failed, a renumbering may be under way, and QEMU would repeat the
     * request at once. Otherwise only the node's new login may have failed. */
    if ((probe->use & DISK_USE_RUN) == 0 || !may_have_failed_request(probe->call->vmid, key)) {
        return DISK_UNKNOWN;
    }
    fault->text = g_strdup_printf("%s: %s", key, error->message);
    return DISK_UNSAFE;
}

/* A copy of the stopped VM finds out by itself whether it needs a LUN that does not respond. */
static DiskVerdict
report_unidentified(DiskProbe *probe, const char *key, const char *why, DiskFault *fault)
{
    /* The pre-start hook may map the LUN, so HA must not wait for that without a start. */
    if (guest_get(probe->section, "hookscript") != nullptr) {
        fault->text = g_strdup_printf("%s: %s", key, why);
        return probe->use == DISK_USE_START ? DISK_UNSAFE : DISK_SOUND;
    }
    fault->drive = g_strdup(key);
    fault->text = g_strdup_printf("%s: %s", key, why);
    fault->blocks = DISK_USE_START;
    g_free(fault->remedy);
    fault->remedy = g_strdup("Make the disk available again, or detach it from the VM.");
    return DISK_FAULTY;
}

static DiskVerdict
compare_stored(DiskProbe *probe, const char *key, const char *volume, DiskFault *fault)
{
    g_autoptr(GError) error = nullptr;
    g_autofree char *named = named_wwid(volume);
    g_autoptr(JsonObject) stored =
        named == nullptr ? disk_ids_read(probe->call->cfs, probe->call->vmid, &error) : nullptr;
    const char *wwid = stored != nullptr ? q_json_string(stored, volume, nullptr) : named;
    g_autoptr(GPtrArray) current =
        wwid != nullptr ? iscsi_volume_current_wwids(probe->set, volume, &error) : nullptr;

    if (error != nullptr) {
        return report_unidentified(probe, key, error->message, fault);
    }
    if (wwid == nullptr || scsi_wwids_contain(current, wwid)) {
        return DISK_SOUND;
    }
    fault->blocks &= ~DISK_USE_RUN; /* no QEMU has opened the other disk */
    return report_other_disk(probe, key, volume, wwid,
                             current->len > 0 ? current->pdata[0] : "none", fault);
}

/* How much a verdict weighs against those on the VM's other LUNs. */
static int
weight(DiskVerdict verdict, const DiskFault *fault)
{
    static const int weights[] = {
        [DISK_SOUND] = 0, [DISK_UNKNOWN] = 1, [DISK_UNSAFE] = 2, [DISK_FAULTY] = 3
    };

    return weights[verdict] + (verdict == DISK_FAULTY && fault->blocks != DISK_USE_START);
}

DiskVerdict
lun_detect(DiskProbe *probe, DiskFault *fault)
{
    if (!probe->is_running) {
        adopt_run_files(probe->call->vmid, false);
    } else if (!lun_is_used(probe->call->vmid)) {
        return DISK_SOUND;
    }
    const GuestSection *section = disk_probe_section(probe);
    if (section == nullptr || disk_probe_storages(probe) == nullptr) {
        fault->text = g_strdup("cannot read its configuration or that of the storages");
        return probe->use == DISK_USE_START ? DISK_UNSAFE : DISK_UNKNOWN;
    }
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(JsonObject) blank = disk_fault_json(fault);
    DiskVerdict worst = DISK_SOUND;

    for (guint i = 0; i < keys->len && (worst != DISK_FAULTY || !probe->is_running); i++) {
        g_autofree char *volume = direct_lun(probe, section, keys->pdata[i]);

        if (volume == nullptr) {
            continue;
        }
        g_autoptr(DiskFault) found = disk_fault_from_json(blank);
        g_clear_pointer(&found->text, g_free);
        DiskVerdict verdict = (probe->is_running ? compare_opened : compare_stored)(
            probe, keys->pdata[i], volume, found);
        if (weight(verdict, found) > weight(worst, fault)) {
            DiskFault replaced = *fault;

            *fault = *found;
            *found = replaced;
            worst = verdict;
        }
    }
    return worst;
}

/* ------------------------------------------------------------------ the kernel's initiator */

typedef struct {
    GuestProcess process;
    SanDevices devices;
} Verification;

static void
verify(gpointer data)
{
    Verification *verification = data;

    san_devices_verify(verification->process.pid, &verification->devices);
}

static void
verification_free(gpointer data)
{
    san_devices_clear(&((Verification *)data)->devices);
    g_free(data);
}

/* Removes the paths that lead to other disks. Only the watcher can wait for a silent target.
 * Returns: false if that has not ended in time */
static bool
verify_devices(const DiskProbe *probe, SanDevices *devices)
{
    static GMutex scan_lock;
    Verification *verification = g_new0(Verification, 1);
    bool has_process = guest_process(probe->call->vmid, &verification->process);

    if (has_process && probe->use == 0) {
        verify(verification);
    } else if (has_process && !storage_within(VERIFY_MS, verify, verification, verification_free)) {
        devices->is_silent = true;
        return false;
    }
    *devices = verification->devices;
    g_free(verification);
    if (devices->needs_scan && probe->use == 0 && g_mutex_trylock(&scan_lock)) {
        san_scan();
        g_mutex_unlock(&scan_lock);
    }
    return true;
}

DiskVerdict
lun_device_detect(DiskProbe *probe, DiskFault *fault)
{
    g_auto(SanDevices) devices = { 0 };

    if (!probe->is_running || !lun_is_used(probe->call->vmid)) {
        return DISK_SOUND;
    }
    bool is_verified = verify_devices(probe, &devices);
    g_autofree char *status = devices.is_silent && (probe->use & DISK_USE_RUN) != 0
                                  ? guest_qmp_status(probe->call->vmid, nullptr)
                                  : nullptr;

    /* The failed request would wait for the target, and go to whichever disk that returns with. */
    if (g_strcmp0(status, "io-error") == 0) {
        fault->text = g_strdup("cannot identify a LUN: its target does not respond");
        return DISK_UNSAFE;
    }
    /* Another process may have removed a stale path first, so a removal counts for the node. */
    if (probe->since_ms != 0 && scsi_disk_last_removal_ms() > probe->since_ms) {
        fault->text = g_strdup("a LUN was renumbered meanwhile, so the copy may have data of "
                               "another disk: try again");
        return DISK_UNSAFE;
    }
    if (devices.gone == nullptr) {
        return is_verified ? DISK_SOUND : DISK_UNKNOWN;
    }
    fault->blocks = 0; /* the device only returns errors, and the guest may have a mirror of it */
    fault->text = g_strdup_printf("its device %s was removed, or its LUN is another disk now: stop "
                                  "the VM and start it again",
                                  devices.gone);
    return DISK_FAULTY;
}
