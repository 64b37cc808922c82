#include "storage/core/disk_fault.h"
#include <string.h>
#include "base/json_fields.h"

#define STATUS_MEMBER "disk-faults"

/* A status key holds 32 KiB, and also lists the paused VMs. */
constexpr size_t FULL_TEXTS_BYTES = 10000;
constexpr size_t PUBLISHED_BYTES_MAX = 22000;

static const QJsonField fields[] = {
    Q_JSON_FIELD(DiskFault, vmid, "vmid", Q_FIELD_ID),
    Q_JSON_FIELD(DiskFault, kind, "kind", Q_FIELD_TEXT),
    Q_JSON_FIELD(DiskFault, drive, "drive", Q_FIELD_STRING),
    Q_JSON_FIELD(DiskFault, text, "text", Q_FIELD_STRING),
    Q_JSON_FIELD(DiskFault, remedy, "remedy", Q_FIELD_STRING),
    Q_JSON_FIELD(DiskFault, field, "field", Q_FIELD_STRING),
    Q_JSON_FIELD(DiskFault, blocks, "blocks", Q_FIELD_ID),
    Q_JSON_FIELD(DiskFault, is_home, "home", Q_FIELD_BOOL),
    { 0 },
};

void
disk_fault_free(DiskFault *fault)
{
    q_json_fields_free(fields, fault);
}

GPtrArray *
disk_faults_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)disk_fault_free);
}

JsonObject *
disk_fault_json(const DiskFault *fault)
{
    return q_json_fields_write(fields, fault);
}

DiskFault *
disk_fault_from_json(JsonObject *object)
{
    g_autoptr(DiskFault) fault = g_new0(DiskFault, 1);

    q_json_fields_read(fields, object, fault);
    if (fault->text == nullptr) {
        fault->text = g_strdup_printf("a disk has the fault '%s', which its node's log describes",
                                      fault->kind);
    }
    return fault->vmid != 0 ? g_steal_pointer(&fault) : nullptr;
}

/* 0.5.0 has the members "corrupt", {VMID: drive}, and "luns", {VMID: text}. */
static void
publish_for_0_5(const DiskFault *fault, JsonObject *status)
{
    g_autofree char *vmid = g_strdup_printf("%u", fault->vmid);

    if (g_str_equal(fault->kind, DISK_FAULT_CORRUPT)) {
        q_json_set_optional(q_json_object(status, "corrupt"), vmid, fault->drive);
    } else if (fault->field != nullptr) {
        q_json_set_optional(q_json_object(status, "luns"), vmid, fault->text);
    }
}

static void
parse_of_0_5(JsonObject *by_vmid, bool is_corrupt, GPtrArray *faults)
{
    g_autoptr(GList) vmids = by_vmid != nullptr ? json_object_get_members(by_vmid) : nullptr;

    for (const GList *vmid = vmids; vmid != nullptr; vmid = vmid->next) {
        const char *value = q_json_string(by_vmid, vmid->data, "");
        DiskFault *fault = g_new(DiskFault, 1);

        *fault = (DiskFault){
            .vmid = (uint32_t)g_ascii_strtoull(vmid->data, nullptr, 10),
            .kind = g_strdup(is_corrupt ? DISK_FAULT_CORRUPT : "lun"),
            .drive = is_corrupt ? g_strdup(value) : nullptr,
            .text = g_strdup(is_corrupt ? "QEMU has marked a disk as corrupt" : value),
            .field = is_corrupt ? nullptr : g_strdup("lun-fault"),
            .blocks = is_corrupt ? DISK_USE_MIGRATION | DISK_USE_RECOVERY : 0,
            .is_home = true,
        };
        g_ptr_array_add(faults, fault);
    }
}

void
disk_faults_publish(const GPtrArray *faults, JsonObject *status)
{
    JsonArray *rows = json_array_new();
    size_t bytes = 0;

    json_object_set_array_member(status, STATUS_MEMBER, rows);
    json_object_set_object_member(status, "corrupt", json_object_new());
    json_object_set_object_member(status, "luns", json_object_new());
    for (guint i = 0; i < faults->len && bytes < PUBLISHED_BYTES_MAX; i++) {
        DiskFault fault = *(const DiskFault *)faults->pdata[i];

        if (bytes > FULL_TEXTS_BYTES) {
            fault.text = fault.remedy = nullptr;
        }
        JsonObject *row = disk_fault_json(&fault);
        g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);

        bytes += strlen(text) + (fault.text != nullptr ? strlen(fault.text) : 0);
        json_array_add_object_element(rows, row);
        publish_for_0_5(&fault, status);
    }
}

GPtrArray *
disk_faults_parse(JsonObject *status)
{
    g_autoptr(GPtrArray) rows = q_json_objects(status, STATUS_MEMBER);
    GPtrArray *faults = disk_faults_new();

    if (status != nullptr && !json_object_has_member(status, STATUS_MEMBER)) {
        parse_of_0_5(q_json_object(status, "corrupt"), true, faults);
        parse_of_0_5(q_json_object(status, "luns"), false, faults);
    }
    for (guint i = 0; i < rows->len; i++) {
        DiskFault *fault = disk_fault_from_json(rows->pdata[i]);

        if (fault != nullptr) {
            g_ptr_array_add(faults, fault);
        }
    }
    return faults;
}
