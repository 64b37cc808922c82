#include "guest/device/firmware.h"
#include <string.h>
#include "guest/device/tpm.h"
#include "guest/operation/stored.h"
#include "guest/qemu/qmp.h"
#include "guest/volume/import.h"
#include "storage/files/handle.h"
#include "storage/volume_handle.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

#define TPM_BYTES (4 << 20)
#define VARS_MAX (65 << 20)
#define TOOL_MS 60000

bool
guest_firmware_start(const GuestCall *call, const GuestCommand *command, GError **error)
{
    if (command->lost_vars != NULL) {
        g_autofree char *path = qmp_socket_path(call->vmid, "efivars");
        size_t length;
        g_autofree char *vars = q_file_read(command->lost_vars, VARS_MAX, &length, error);

        if (vars == NULL || !q_file_make_dir(Q_GUEST_RUN_DIR, 0755, error)
            || !q_file_write_atomic(path, vars, length, 0600, error)) {
            return q_prefix_error(error, "firmware (package ovmf, or qemu-efi-aarch64): ");
        }
    }
    return command->tpm_state == NULL || guest_tpm_start(call, command, error);
}

/* ------------------------------------------------------------------ their volumes */

static bool
fill_vars(StorageSet *set, const char *volume, const char *vars, GError **error)
{
    return storage_handle_fill(set, volume, vars, &(QRunOptions){ .timeout_ms = TOOL_MS }, error);
}

char *
guest_firmware_prepare(StorageSet *set, const GuestCall *call, const char *arch, const char *key,
                       const char *value, GPtrArray *made, GError **error)
{
    g_autoptr(GuestConfig) config = guest_config_parse(NULL);
    GuestSection *section = guest_config_main(config);
    bool is_tpm = strcmp(key, "tpmstate0") == 0;
    g_autoptr(QPropertyString) options = NULL;
    GuestFirmware firmware;

    guest_set(section, key, value);
    guest_set(section, "arch", arch);
    options = guest_get_properties(section, key, error);
    if (options == NULL) {
        return NULL;
    }
    const char *file = q_property_get(options, "file", "");
    if (!q_matches("[^:/]+:\\d+(\\.\\d+)?", file)) {
        g_autoptr(StorageVolume) there = storage_volume_stat(set, file, error);
        return there != NULL ? g_strdup(value) : NULL;
    }
    /* Debian 13 has no 2 MB firmware. A disk without `efitype` still means that one. */
    if (!is_tpm && !guest_is_arm(section) && q_property_get(options, "efitype", NULL) == NULL
        && q_property_get(options, "import-from", NULL) == NULL) {
        q_property_set(options, "efitype", "4m");
        g_autofree char *typed = q_property_string_text(options);
        guest_set(section, key, typed);
    }
    guest_firmware_files(section, false, &firmware);
    g_autofree char *storage = g_strndup(file, strcspn(file, ":"));
    const char *format = q_property_get(options, "format", is_tpm ? "raw" : NULL);
    const char *source = q_property_get(options, "import-from", NULL);
    /* Sizes are given by firmware and TPM, whatever was asked for. */
    char *volume = source != NULL
                       ? guest_import(call, set, source, storage, format, error)
                       : operation_alloc(call, set, storage, NULL, format,
                                         is_tpm ? TPM_BYTES : firmware.vars_bytes, error);
    if (volume == NULL) {
        return NULL;
    }
    g_ptr_array_add(made, volume);
    if (source == NULL && !is_tpm && !fill_vars(set, volume, firmware.vars, error)) {
        return NULL;
    }
    g_autofree char *size = q_size_text(is_tpm ? TPM_BYTES : firmware.vars_bytes);
    q_property_set(options, "file", volume);
    q_property_set(options, "size", size);
    q_property_set(options, "format", NULL);
    q_property_set(options, "import-from", NULL);
    return q_property_string_text(options);
}
