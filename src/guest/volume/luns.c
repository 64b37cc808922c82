#include "guest/volume/luns.h"
#include <string.h>
#include "guest/config/file.h"
#include "guest/core/volumes.h"
#include "guest/qemu/process.h"
#include "guest/qemu/qmp.h"
#include "storage/deadline.h"
#include "storage/iscsi.h"
#include "storage/lun_fault.h"
#include "storage/san_device.h"
#include "storage/scsi_disk.h"
#include "sys/file.h"
#include "sys/paths.h"

#define RECORD_FILE Q_GUEST_RUN_DIR "/%u.luns" /* JSON: record_key() -> WWID */

enum { VERIFY_MS = 5000, QMP_MS = 3000 };

/* (transfer full) (nullable) */
static JsonObject *
read_record(uint32_t vmid)
{
    g_autofree char *path = g_strdup_printf(RECORD_FILE, vmid);
    g_autofree char *text = q_file_read_or_empty(path);

    return *text != '\0' ? q_json_parse_object(text, -1, NULL) : NULL;
}

/* (transfer full) (nullable): the volume of @key, if QEMU has it open */
static char *
attached_volume(const GuestSection *section, const char *key)
{
    return q_matches("(ide|sata|scsi|virtio|efidisk|tpmstate)\\d+", key)
               ? guest_volume_of(section, key)
               : NULL;
}

/* (transfer full). QEMU stays with its target if the storage's ID is given to another. */
static char *
record_key(StorageSet *set, const char *volume)
{
    g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
    const QSection *section = storage_set_section(set, id, NULL);

    return section != NULL ? g_strjoin(" ", volume, q_section_get(section, "portal", ""),
                                       q_section_get(section, "target", ""), NULL)
                           : g_strdup(volume);
}

static void
find_devices(uint32_t vmid)
{
    g_auto(SanDevices) devices = { .only_finds = true };
    GuestProcess process;

    if (guest_process(vmid, &process)) {
        san_devices_verify(process.pid, &devices);
    }
    if (devices.has_luns) {
        lun_fault_note_possible(vmid);
    }
}

/* @known: (nullable): the earlier record, whose LUNs QEMU has kept open */
static void
add_lun(const GuestCall *call, StorageSet *set, const char *volume, JsonObject *known,
        JsonObject *record)
{
    g_autofree char *name = record_key(set, volume);
    const char *wwid = known != NULL ? q_json_string(known, name, NULL) : NULL;
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) wwids = wwid == NULL ? iscsi_volume_wwids(set, volume, &error) : NULL;

    if (error != NULL) {
        guest_say(call, "a renumbering of '%s' will not be noticed: %s", volume, error->message);
    }
    q_json_set_optional(record, name, wwids != NULL && wwids->len > 0 ? wwids->pdata[0] : wwid);
}

void
guest_luns_record(const GuestCall *call, const GuestSection *section)
{
    g_autofree char *path = g_strdup_printf(RECORD_FILE, call->vmid);
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, NULL);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(JsonObject) known = read_record(call->vmid), record = json_object_new();
    g_autoptr(GError) error = NULL;

    find_devices(call->vmid);
    for (guint i = 0; set != NULL && i < keys->len; i++) {
        g_autofree char *volume = attached_volume(section, keys->pdata[i]);

        if (volume != NULL && iscsi_volume_is_direct(set, volume)) {
            add_lun(call, set, volume, known, record);
        }
    }
    if (set == NULL || (known == NULL && json_object_get_size(record) == 0)) {
        return;
    }
    lun_fault_note_possible(call->vmid);
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);
    if (!g_file_set_contents(path, text, -1, &error)) {
        guest_say(call, "a renumbered LUN will not be noticed: %s", error->message);
    }
}

/* @reason: (out): set if the LUN of @key is another disk */
static bool
compare_lun(StorageSet *set, const GuestSection *section, const char *key, JsonObject *record,
            char **reason, GError **error)
{
    g_autofree char *volume = attached_volume(section, key);
    g_autofree char *name = volume != NULL ? record_key(set, volume) : NULL;
    const char *wwid = name != NULL ? q_json_string(record, name, NULL) : NULL;

    if (wwid == NULL) {
        return true;
    }
    g_autoptr(GPtrArray) current = iscsi_volume_current_wwids(set, volume, error);
    if (current == NULL) {
        return q_prefix_error(error, "%s: ", key);
    }
    if (current->len > 0 && !scsi_wwids_contain(current, wwid)) {
        *reason = g_strdup_printf(
            "the LUN of %s (%s) is another disk now, with WWID %s instead of %s: map the VM's disk "
            "to that LUN again, or stop the VM and give it the disk's new name",
            key, volume, (char *)current->pdata[0], wwid);
    }
    return true;
}

/* Returns: whether all were identified */
static bool
compare_luns(const GuestCall *call, JsonObject *record, char **reason, JsonObject *unknown)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autoptr(StorageSet) set = file != NULL ? storage_set_read(call->cfs, NULL) : NULL;
    bool is_complete = true;

    if (set == NULL) {
        return false;
    }
    const GuestSection *section = guest_config_main(file->config);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    for (guint i = 0; *reason == NULL && i < keys->len; i++) {
        g_autoptr(GError) error = NULL;

        is_complete &= compare_lun(set, section, keys->pdata[i], record, reason, &error);
        if (error != NULL && unknown != NULL) {
            json_object_set_string_member(unknown, keys->pdata[i], error->message);
        }
    }
    return is_complete;
}

void
guest_luns_compare(const GuestCall *call, JsonObject *unknown)
{
    g_autoptr(JsonObject) record = read_record(call->vmid);
    g_autofree char *reason = NULL;

    if (record == NULL || compare_luns(call, record, &reason, unknown) || reason != NULL) {
        lun_fault_note(call->vmid, reason);
    }
}

char *
guest_luns_explain_gone(const char *device)
{
    return g_strdup_printf("its device %s was removed, or its LUN is another disk now: stop the VM "
                           "and start it again",
                           device);
}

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

/* A device that is gone only returns errors, and the guest may have a mirror of it.
 * Returns: whether all LUNs have responded */
static bool
verify_devices(const GuestCall *call)
{
    Verification *verification = g_new0(Verification, 1);

    if (guest_process(call->vmid, &verification->process)
        && !storage_within(VERIFY_MS, verify, verification, verification_free)) {
        return false;
    }
    if (verification->devices.gone != NULL) {
        g_autofree char *text = guest_luns_explain_gone(verification->devices.gone);

        guest_say(call, "WARN: VM %u: %s", call->vmid, text);
    }
    bool have_responded = !verification->devices.is_silent;
    verification_free(verification);
    return have_responded;
}

/* The failed request would wait for the target, and go to whichever disk that returns with. */
static bool
check_devices(const GuestCall *call, GError **error)
{
    g_autofree char *status = !verify_devices(call) ? guest_qmp_status(call->vmid, NULL) : NULL;

    return g_strcmp0(status, "io-error") != 0
           || q_set_error(error, Q_ERROR_IO,
                          "cannot identify a LUN of VM %u: its target does not respond",
                          call->vmid);
}

/* A device is "scsi0", or "/machine/peripheral/virtio0/virtio-backend". */
static bool
has_failed_request(JsonArray *rows, const char *key)
{
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);
        g_auto(GStrv) names = g_strsplit(q_json_string(row, "qdev", ""), "/", -1);

        if (g_strv_contains((const char *const *)names, key)) {
            return !g_str_equal(q_json_string(row, "io-status", "ok"), "ok");
        }
    }
    return false;
}

/* If a request to such a LUN has failed, a renumbering may be under way, and QEMU would repeat the
 * request at once. Otherwise only the node's new login may have failed. */
static bool
check_unknown(uint32_t vmid, JsonObject *unknown, GError **error)
{
    g_autoptr(GList) keys = json_object_get_members(unknown);

    if (keys == NULL) {
        return true;
    }
    g_autoptr(Qmp) qmp = qmp_connect(vmid, QMP_MS, NULL);
    g_autoptr(JsonNode) answer = qmp_command(qmp, "query-block", NULL, QMP_MS, NULL);
    JsonArray *rows = q_json_rows(answer);

    for (const GList *key = keys; key != NULL; key = key->next) {
        if (rows == NULL || has_failed_request(rows, key->data)) {
            return q_set_error(error, Q_ERROR_IO, "%s", q_json_string(unknown, key->data, ""));
        }
    }
    return true;
}

bool
guest_luns_check(const GuestCall *call, GError **error)
{
    g_autoptr(JsonObject) unknown = json_object_new();

    if (!check_devices(call, error)) {
        return false;
    }
    guest_luns_compare(call, unknown);
    return lun_fault_check(call->vmid, error) && check_unknown(call->vmid, unknown, error);
}

/* Another process may have removed a stale path first, so a removal counts for the whole node. */
bool
guest_luns_confirm(const GuestCall *call, int64_t since_ms, GError **error)
{
    if (!lun_fault_is_possible(call->vmid)) {
        return true;
    }
    verify_devices(call);
    guest_luns_compare(call, NULL);
    return lun_fault_check(call->vmid, error)
           && (MAX(lun_fault_last_ms(call->vmid), scsi_disk_last_removal_ms()) <= since_ms
               || q_set_error(error, Q_ERROR_IO,
                              "a LUN was renumbered meanwhile, so VM %u may have read another "
                              "disk: try again",
                              call->vmid));
}
