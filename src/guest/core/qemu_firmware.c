#include <string.h>
#include "base/json.h"
#include "guest/core/block_address.h"
#include "guest/core/qemu_priv.h"

/* UEFI firmware (OVMF) in flash memory of its own, and the TPM that it measures into. */

#define OVMF "/usr/share/OVMF/"
#define AAVMF "/usr/share/AAVMF/"
#define SMALL_VARS_BYTES 131072
#define AAVMF_BYTES (64 << 20)

void
guest_firmware_files(const GuestSection *section, bool q35, GuestFirmware *firmware)
{
    g_autoptr(QPropertyString) disk = guest_get_properties(section, "efidisk0", NULL);
    bool small = disk != NULL && strcmp(q_property_get(disk, "efitype", "2m"), "2m") == 0;
    bool keys = disk != NULL && q_property_bool(disk, "pre-enrolled-keys", false);

    if (guest_is_arm(section)) {
        *firmware =
            (GuestFirmware){ .code = AAVMF "AAVMF_CODE.fd",
                             .vars = keys ? AAVMF "AAVMF_VARS.ms.fd" : AAVMF "AAVMF_VARS.fd",
                             .vars_bytes = AAVMF_BYTES };
        return;
    }
    /* Secure boot guards its variables by system management mode, which only q35 has. */
    firmware->secure = !small && q35;
    firmware->code = small              ? OVMF "OVMF_CODE.fd"
                     : firmware->secure ? OVMF "OVMF_CODE_4M.secboot.fd"
                                        : OVMF "OVMF_CODE_4M.fd";
    firmware->vars = small  ? (keys ? OVMF "OVMF_VARS.ms.fd" : OVMF "OVMF_VARS.fd")
                     : keys ? OVMF "OVMF_VARS_4M.ms.fd"
                            : OVMF "OVMF_VARS_4M.fd";
    firmware->vars_bytes = small ? SMALL_VARS_BYTES : 540672;
}

static JsonObject *
flash_image(const char *node, const char *path, const char *format, bool writes, int64_t bytes,
            GError **error)
{
    g_autoptr(JsonObject) file = json_object_new();

    if (!guest_block_address(file, path, error)) {
        return NULL;
    }
    JsonObject *top = json_object_new();
    json_object_set_boolean_member(file, "read-only", !writes);
    json_object_set_string_member(top, "driver", format);
    json_object_set_string_member(top, "node-name", node);
    json_object_set_boolean_member(top, "read-only", !writes);
    json_object_set_object_member(top, "file", g_steal_pointer(&file));
    if (writes && strcmp(format, "raw") == 0) {
        json_object_set_int_member(top, "size", bytes); /* a volume may be larger than the flash */
    }
    return top;
}

/* @node: (transfer full) */
static void
add_node(QemuBuild *build, JsonObject *node)
{
    g_autofree char *text = q_json_object_text(node, Q_JSON_COMPACT);

    qemu_add(build, "-blockdev", "%s", text);
    json_object_unref(node);
}

/* Below a throttle like any disk, though without limits: that keeps its name when the image moves.
 */
static bool
add_variables(QemuBuild *build, const char *path, const char *format, bool shared, int64_t bytes,
              GError **error)
{
    JsonObject *image = flash_image("format-efidisk0", path, format, true, bytes, error);

    if (image == NULL) {
        return q_prefix_error(error, "efidisk0: ");
    }
    if (shared) {
        guest_block_disable_locks(json_object_get_object_member(image, "file"));
    }
    JsonObject *top = json_object_new();
    qemu_add(build, "-object", "throttle-group,id=throttle-drive-efidisk0");
    json_object_set_string_member(top, "driver", "throttle");
    json_object_set_string_member(top, "node-name", "drive-efidisk0");
    json_object_set_string_member(top, "throttle-group", "throttle-drive-efidisk0");
    json_object_set_object_member(top, "file", image);
    add_node(build, top);
    return true;
}

static bool
add_ovmf(QemuBuild *build, GError **error)
{
    const GuestVolume *vars = g_hash_table_lookup(build->host->volumes, "efidisk0");
    GuestFirmware firmware;

    guest_firmware_files(build->section, build->machine.q35, &firmware);
    if (guest_get(build->section, "efidisk0") != NULL && vars == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "efidisk0: the volume is not known");
    }
    if (firmware.vars_bytes == SMALL_VARS_BYTES) {
        qemu_note(build, "efidisk0 needs the 2 MB firmware " OVMF "OVMF_CODE.fd, which Debian 13 "
                         "does not ship: replace it by a disk with efitype=4m before that upgrade");
    }
    add_node(build, flash_image("pflash0", firmware.code, "raw", false, 0, NULL));
    g_autofree char *lost = g_strdup_printf("%s/%u.efivars", build->host->run_dir, build->vmid);
    if (vars == NULL) {
        qemu_note(build, "WARN: no efidisk0: EFI variables are lost when the VM stops");
        build->command->lost_vars = firmware.vars;
    }
    if (!add_variables(build, vars != NULL ? vars->path : lost, vars != NULL ? vars->format : "raw",
                       vars != NULL && vars->shared, firmware.vars_bytes, error)) {
        return false;
    }
    qemu_machine_option(build, "pflash0=pflash0");
    qemu_machine_option(build, "pflash1=drive-efidisk0");
    if (firmware.secure) {
        qemu_machine_option(build, "smm=on");
        qemu_add(build, "-global", "driver=cfi.pflash01,property=secure,value=on");
    }
    return true;
}

static bool
add_tpm(QemuBuild *build, GError **error)
{
    g_autoptr(QPropertyString) tpm = guest_get_properties(build->section, "tpmstate0", error);
    const GuestVolume *state = g_hash_table_lookup(build->host->volumes, "tpmstate0");

    if (tpm == NULL) {
        return guest_get(build->section, "tpmstate0") == NULL;
    }
    if (state == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "tpmstate0: the volume is not known");
    }
    qemu_add(build, "-chardev", "socket,id=tpmchar,path=%s/%u.swtpm", build->host->run_dir,
             build->vmid);
    qemu_add(build, "-tpmdev", "emulator,id=tpmdev,chardev=tpmchar");
    qemu_add(build, "-device", "%s,tpmdev=tpmdev",
             build->machine.arm ? "tpm-tis-device" : "tpm-tis");
    build->command->tpm_state = g_strdup(state->path);
    build->command->tpm_format = g_strdup(state->format);
    build->command->tpm_old = strcmp(q_property_get(tpm, "version", "v1.2"), "v1.2") == 0;
    return true;
}

bool
qemu_add_firmware(QemuBuild *build, GError **error)
{
    return (!guest_has_uefi(build->section) || add_ovmf(build, error)) && add_tpm(build, error);
}
