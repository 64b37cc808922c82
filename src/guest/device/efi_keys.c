#include "guest/device/efi_keys.h"
#include <string.h>
#include <unistd.h>
#include "base/plural.h"
#include "guest/core/efi_vars.h"
#include "guest/core/qemu_args.h"
#include "guest/operation/hold.h"
#include "guest/operation/write.h"
#include "guest/qemu/qmp.h"
#include "storage/activation.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

enum { TOOL_MS = 60000, STORE_MAX_BYTES = 128 << 20 };

/* The value of `ms-cert` that describes @store. */
static const char *
certificate_level(const GByteArray *store)
{
    if (!efi_vars_mention(store, "db", "Microsoft UEFI CA 2023")) {
        return "2011";
    }
    if (!efi_vars_mention(store, "db", "Windows UEFI CA 2023")) {
        return "2023";
    }
    return efi_vars_mention(store, "KEK", "KEK 2K CA 2023") ? "2023k" : "2023w";
}

static GByteArray *
read_store(const char *path, GError **error)
{
    size_t length = 0;
    char *data = q_file_read(path, STORE_MAX_BYTES, &length, error);

    return data != NULL ? g_byte_array_new_take((guint8 *)data, length) : NULL;
}

static bool
run_tool(const char *const *argv, const StorageHandle *input, const StorageHandle *output,
         GError **error)
{
    return storage_handle_run(argv, &(QRunOptions){ .timeout_ms = TOOL_MS, .outlives = true },
                              input, output, NULL, error);
}

/* @copy: a temporary file. Returns: (nullable): the new value of `ms-cert` */
static const char *
enroll_in_image(const GuestCall *call, const StorageHandle *image, const char *format,
                const GByteArray *template, const char *copy, GError **error)
{
    const char *path = storage_handle_address(image);
    g_autoptr(StorageHandle) raw = storage_handle_open(NULL, copy, "raw", NULL);
    const char *const load[] = {
        "qemu-img", "convert", "-f", format, "-O", "raw", path, copy, NULL
    };
    const char *const save[] = { "qemu-img", "convert", "-n", "-t",   "writethrough", "-S", "0",
                                 "-f",       "raw",     "-O", format, copy,           path, NULL };
    g_autoptr(GByteArray) store =
        q_file_write_atomic(copy, "", 0, 0600, error) && run_tool(load, image, raw, error)
            ? read_store(copy, error)
            : NULL;
    int added = store != NULL ? efi_vars_enroll(store, template, error) : -1;

    if (added < 0
        || (added > 0
            && !(q_file_write_atomic(copy, store->data, store->len, 0600, error)
                 && run_tool(save, raw, image, error)))) {
        return NULL;
    }
    guest_say(call, "efidisk0: %d %s added", added,
              q_plural(added, "certificate was", "certificates were"));
    return certificate_level(store);
}

static bool
enroll(const GuestCall *call, GuestFile *file, QPropertyString *disk, GError **error)
{
    GuestSection *section = guest_config_main(file->config);
    const char *volume = q_property_get(disk, "file", "");
    GuestFirmware firmware;

    guest_firmware_files(section, false, &firmware);
    g_autoptr(GByteArray) template = read_store(firmware.vars, error);
    if (template == NULL) {
        return false;
    }
    if (strcmp(certificate_level(template), "2011") == 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "%s lacks Microsoft's certificates of 2023: install a newer firmware "
                           "package (ovmf), or enroll them in the VM's firmware menu",
                           firmware.vars);
    }
    g_autoptr(StorageSet) set = storage_set_read(call->cfs, error);
    g_autoptr(StorageUse) use = set != NULL ? storage_use(set, volume, error) : NULL;
    g_autofree char *format = NULL;
    g_autofree char *path =
        use != NULL ? storage_path(set, volume, &format, NULL, NULL, error) : NULL;
    g_autofree char *copy = qmp_socket_path(call->vmid, "efivars");
    if (path == NULL || !q_file_make_dir(Q_GUEST_RUN_DIR, 0755, error)) {
        return false;
    }
    const char *level =
        enroll_in_image(call, storage_use_handle(use), format, template, copy, error);
    unlink(copy);
    if (level == NULL) {
        return q_prefix_error(error, "'%s': ", volume);
    }
    q_property_set(disk, "ms-cert", level);
    g_autofree char *value = q_property_string_text(disk);
    guest_set(section, "efidisk0", value);
    return guest_file_write(call->cfs, file, error);
}

bool
guest_enroll_efi_keys(const GuestCall *call, GError **error)
{
    g_autoptr(Operation) operation = NULL;
    g_autoptr(GuestFile) file = operation_begin_read(call, OPERATION_EFI_KEYS, &operation, error);

    if (file == NULL || !guest_file_check_lock(file, false, error)) {
        return false;
    }
    const GuestSection *section = guest_config_main(file->config);
    g_autoptr(QPropertyString) disk = guest_get_properties(section, "efidisk0", NULL);
    if (disk == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "VM %u has no EFI disk", call->vmid);
    }
    if (guest_get_bool(section, "template", false)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "VM %u is a template: enroll the keys in a clone", call->vmid);
    }
    if (!q_property_bool(disk, "pre-enrolled-keys", false)) {
        guest_say(call, "VM %u has no pre-enrolled keys: there is nothing to update", call->vmid);
        return true;
    }
    g_autoptr(GuestHold) hold = guest_hold_take(call, error);
    return (hold != NULL && enroll(call, file, disk, error))
           || q_prefix_error(error, "cannot enroll EFI keys of VM %u: ", call->vmid);
}
