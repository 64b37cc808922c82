#include "guest/core/schema.h"
#include <string.h>
#include "base/property_check.h"

#define ROOT_ONLY NULL
#define OS_TYPES "other wxp w2k w2k3 w2k8 wvista win7 win8 win10 win11 l24 l26 solaris"
#define KEYMAPS                                                                                    \
    "de de-ch da en-gb en-us es fi fr fr-be fr-ca fr-ch hu is it ja lt mk nl no pl pt pt-br sv "   \
    "sl tr"
#define DNS_NAME                                                                                   \
    "(?=.{1,253}$)[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?(\\.[A-Za-z0-9]([A-Za-z0-9-]{0,61}["  \
    "A-Za-z0-9])?)*"
#define UUID "[a-fA-F0-9]{8}(?:-[a-fA-F0-9]{4}){3}-[a-fA-F0-9]{12}"
#define TAG "[A-Za-z0-9_][A-Za-z0-9_\\-+.]*"
#define STORAGE_ID "[A-Za-z][A-Za-z0-9\\-_.]*[A-Za-z0-9]"
#define ADDRESS "(\\d+(\\.\\d+){3}|[0-9a-fA-F]*:[0-9a-fA-F:.]+)"
#define ADDRESSES ADDRESS "([ ,;]+" ADDRESS ")*"
#define DATE "now|\\d{4}-\\d{1,2}-\\d{1,2}(T\\d{1,2}:\\d{1,2}:\\d{1,2})?"

/* clang-format off */
const GuestKey guest_keys[] = {
    /* name         count  type              properties           apply                 effect  privilege */
    { "acpi",          0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .standard = "1", .doc = "ACPI." },
    { "affinity",      0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true, ROOT_ONLY, .pattern = "\\d+(-\\d+)?(,\\d+(-\\d+)?)*", .doc = "Host CPUs that the VM's threads may use: 0,5,8-11." },
    { "agent",         0, GUEST_PROPERTIES, guest_agent_rows,    GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .doc = "Guest agent." },
    { "allow-ksm",     0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Memory", .standard = "1", .doc = "Pages may be merged with those of other VMs." },
    { "amd-sev",       0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  false, ROOT_ONLY, .doc = "Confidential VM (AMD)." },
    { "arch",          0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  ROOT_ONLY, .words = "x86_64 aarch64", .doc = "Architecture; aarch64 is emulated." },
    { "args",          0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  ROOT_ONLY, .max_length = 65536, .doc = "Additional QEMU arguments, split as by a shell." },
    { "audio",         1, GUEST_PROPERTIES, guest_audio_rows,    GUEST_APPLY_PENDING,  true, "VM.Config.HWType", .doc = "Sound card." },
    { "autostart",     0, GUEST_BOOL,       NULL,                GUEST_APPLY_NOW,      false, "VM.Config.Options", .standard = "0", .doc = "Ignored." },
    { "balloon",       0, GUEST_INT,        NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Memory", .max = 4194304, .doc = "Lower bound of memory in MiB; 0: no balloon." },
    { "bios",          0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .words = "seabios ovmf", .standard = "seabios", .doc = "Firmware." },
    { "boot",          0, GUEST_PROPERTIES, guest_boot_rows,     GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .doc = "Boot order." },
    { "bootdisk",      0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .pattern = "(ide|sata|scsi|virtio)\\d+", .doc = "Deprecated: disk of the legacy boot order." },
    { "cicustom",      0, GUEST_PROPERTIES, guest_cicustom_rows, GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .doc = "Cloud-init: files in place of the generated ones." },
    { "cipassword",    0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .doc = "Cloud-init: password." },
    { "citype",        0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .words = "configdrive2 nocloud opennebula", .doc = "Cloud-init: format." },
    { "ciupgrade",     0, GUEST_BOOL,       NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .standard = "1", .doc = "Cloud-init: upgrade packages." },
    { "ciuser",        0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .doc = "Cloud-init: user." },
    { "confine",       0, GUEST_BOOL,       NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .doc = "0: QEMU runs as root from its next start or migration, as some args need. Only root can set that. Unset, the VM is confined." },
    { "cores",         0, GUEST_INT,        NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.CPU", .min = 1, .max = 8192, .standard = "1", .doc = "Cores per socket." },
    { "cpu",           0, GUEST_PROPERTIES, guest_cpu_rows,      GUEST_APPLY_PENDING,  true,  "VM.Config.CPU", .doc = "CPU model." },
    { "cpulimit",      0, GUEST_NUMBER,     NULL,                GUEST_APPLY_PENDING,  true, "VM.Config.CPU", .min = 0, .max = 128, .standard = "0", .doc = "Limit in CPUs." },
    { "cpuunits",      0, GUEST_INT,        NULL,                GUEST_APPLY_PENDING,  true, "VM.Config.CPU", .min = 1, .max = 262144, .standard = "100", .doc = "CPU weight relative to other VMs." },
    { "description",   0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .max_length = 8192, .doc = "Free-form description." },
    { "digest",        0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Not stored in the configuration." },
    { "efidisk",       1, GUEST_PROPERTIES, guest_efidisk_rows,  GUEST_APPLY_PENDING,  true, "VM.Config.Disk", .doc = "Disk for the EFI variables." },
    { "freeze",        0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.PowerMgmt", .doc = "Start with the CPUs paused." },
    { "hookscript",    0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, ROOT_ONLY, .doc = "Hook script that runs at start and stop." },
    { "hostpci",      16, GUEST_PROPERTIES, guest_hostpci_rows,  GUEST_APPLY_PENDING,  true, "VM.Config.HWType", .doc = "Host PCI device." },
    { "hotplug",       0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.HWType", .pattern = "[01]|(network|disk|cpu|memory|usb|cloudinit)(,(network|disk|cpu|memory|usb|cloudinit))*", .standard = "network,disk,usb", .doc = "Device types that can be hot-plugged: network, disk, cpu, memory, usb, cloudinit; 0: none." },
    { "hugepages",     0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true, ROOT_ONLY, .words = "any 2 1024", .doc = "Huge pages." },
    { "ide",           4, GUEST_PROPERTIES, guest_disk_rows,     GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .doc = "IDE disk or CD." },
    { "intel-tdx",     0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  false, ROOT_ONLY, .doc = "Confidential VM (Intel)." },
    { "ipconfig",     32, GUEST_PROPERTIES, guest_ipconfig_rows, GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .doc = "Cloud-init: address." },
    { "ivshmem",       0, GUEST_PROPERTIES, guest_ivshmem_rows,  GUEST_APPLY_PENDING,  true, ROOT_ONLY, .doc = "Memory shared between VMs." },
    { "keephugepages", 0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  ROOT_ONLY, .standard = "0", .doc = "Keep huge pages after stop." },
    { "keyboard",      0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .words = KEYMAPS, .doc = "Keyboard layout of VNC." },
    { "kvm",           0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .standard = "1", .doc = "Hardware virtualization; 0: emulation." },
    { "localtime",     0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .doc = "Set the real-time clock to local time." },
    { "lock",          0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true,  ROOT_ONLY, .words = "backup clone create migrate rollback snapshot snapshot-delete suspending suspended", .doc = "Lock of the operation in progress." },
    { "machine",       0, GUEST_PROPERTIES, guest_machine_rows,  GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .doc = "Machine type." },
    { "memory",        0, GUEST_PROPERTIES, guest_memory_rows,   GUEST_APPLY_PENDING,  true,  "VM.Config.Memory", .standard = "512", .doc = "Memory in MiB." },
    { "meta",          0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "QEMU version and time of creation." },
    { "migrate_downtime", 0, GUEST_NUMBER,  NULL,                GUEST_APPLY_NOW,      false, "VM.Config.Options", .max = 1e6, .standard = "0.1", .doc = "Seconds of downtime allowed in migration." },
    { "migrate_speed", 0, GUEST_INT,        NULL,                GUEST_APPLY_NOW,      false, "VM.Config.Options", .max = 1e9, .standard = "0", .doc = "MiB/s in migration; 0: no limit." },
    { "name",          0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .pattern = DNS_NAME, .doc = "Name: letters, digits and hyphens, parts joined by dots." },
    { "nameserver",    0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .pattern = ADDRESSES, .doc = "Cloud-init: addresses of DNS servers." },
    { "net",          32, GUEST_PROPERTIES, guest_net_rows,      GUEST_APPLY_PENDING,  true,  "VM.Config.Network", .doc = "Network device: its model, bridge, VLAN tag and other properties." },
    { "numa",          0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.CPU", .standard = "0", .doc = "NUMA." },
    { "numa",          8, GUEST_PROPERTIES, guest_numa_rows,     GUEST_APPLY_PENDING,  true, "VM.Config.CPU", .doc = "NUMA node." },
    { "onboot",        0, GUEST_BOOL,       NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .standard = "0", .doc = "Start the VM when the node boots." },
    { "ostype",        0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .words = OS_TYPES, .standard = "other", .doc = "Operating system." },
    { "parallel",      3, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true, ROOT_ONLY, .pattern = "/dev/parport\\d+|/dev/usb/lp\\d+", .doc = "Parallel port: /dev/parport0 or /dev/usb/lp0." },
    { "parent",        0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Parent snapshot." },
    { "protection",    0, GUEST_BOOL,       NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .standard = "0", .doc = "Neither the VM nor its disks can be removed." },
    { "reboot",        0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .standard = "1", .doc = "Allow reboots; with 0 the VM stops instead." },
    { "restoring-from", 0, GUEST_STRING,    NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: the storage that a live restore reads." },
    { "rng",           1, GUEST_PROPERTIES, guest_rng_rows,      GUEST_APPLY_PENDING,  true, "VM.Config.HWType", .doc = "Random number generator." },
    { "running-nets-host-mtu", 0, GUEST_STRING, NULL,            GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: part of a saved state." },
    { "running-padded", 0, GUEST_BOOL,      NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: part of a saved state." },
    { "runningcpu",    0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: part of a saved state." },
    { "runningmachine", 0, GUEST_STRING,    NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: part of a saved state." },
    { "sata",          6, GUEST_PROPERTIES, guest_disk_rows,     GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .doc = "SATA disk or CD." },
    { "scsi",         31, GUEST_PROPERTIES, guest_disk_rows,     GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .doc = "SCSI disk or CD." },
    { "scsihw",        0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .words = "lsi lsi53c810 virtio-scsi-pci virtio-scsi-single megasas pvscsi", .standard = "lsi", .doc = "SCSI controller." },
    { "searchdomain",  0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .doc = "Cloud-init: DNS domain." },
    { "serial",        4, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .pattern = "/dev(?!.*/\\.\\.(/|$))/.+|socket", .doc = "Serial port: socket, or a device of the host." },
    { "shares",        0, GUEST_INT,        NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Memory", .min = 0, .max = 50000, .standard = "1000", .doc = "Weight of automatic ballooning." },
    { "smbios1",       0, GUEST_PROPERTIES, guest_smbios_rows,   GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .max_length = 512, .doc = "SMBIOS fields." },
    { "snapstate",     0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Internal: state of a snapshot that is being created or deleted." },
    { "snaptime",      0, GUEST_INT,        NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Time of the snapshot." },
    { "sockets",       0, GUEST_INT,        NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.CPU", .min = 1, .max = 64, .standard = "1", .doc = "CPU sockets." },
    { "spice_enhancements", 0, GUEST_PROPERTIES, guest_spice_rows, GUEST_APPLY_PENDING, false, ROOT_ONLY, .doc = "SPICE." },
    { "sshkeys",       0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Cloudinit|VM.Config.Network", .max_length = 65536, .doc = "Cloud-init: public keys, percent-encoded." },
    { "startdate",     0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .pattern = DATE, .standard = "now", .doc = "Date of the clock at start: now, 2026-02-27 or 2026-02-27T21:07:30." },
    { "startup",       0, GUEST_PROPERTIES, guest_startup_rows,  GUEST_APPLY_NOW,      true,  "VM.Config.Options", .doc = "Order and delays of start and shutdown." },
    { "tablet",        0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .standard = "1", .doc = "USB tablet as pointer." },
    { "tags",          0, GUEST_STRING,     NULL,                GUEST_APPLY_NOW,      true,  "VM.Config.Options", .pattern = "(?i)(" TAG ")?([,; ]+(" TAG "))*[,; ]*", .doc = "Tags: letters, digits and _-+., separated by semicolons." },
    { "tdf",           0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .standard = "0", .doc = "Correct time drift." },
    { "template",      0, GUEST_BOOL,       NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.Options", .standard = "0", .doc = "The VM is a template, and cannot start." },
    { "tpmstate",      1, GUEST_PROPERTIES, guest_tpm_rows,      GUEST_APPLY_PENDING,  true, "VM.Config.Disk", .doc = "State of the TPM." },
    { "unused",      256, GUEST_PROPERTIES, guest_unused_rows,   GUEST_APPLY_NOW,      true,  "VM.Config.Disk", .doc = "Volume that is owned but not attached." },
    { "usb",          14, GUEST_PROPERTIES, guest_usb_rows,      GUEST_APPLY_PENDING,  true, "VM.Config.HWType", .doc = "USB device." },
    { "vcpus",         0, GUEST_INT,        NULL,                GUEST_APPLY_PENDING,  true,  "VM.Config.CPU", .min = 1, .max = 8192, .doc = "CPUs that are plugged in at start." },
    { "vga",           0, GUEST_PROPERTIES, guest_vga_rows,      GUEST_APPLY_PENDING,  true,  "VM.Config.HWType", .doc = "Display." },
    { "virtio",       16, GUEST_PROPERTIES, guest_disk_rows,     GUEST_APPLY_PENDING,  true,  "VM.Config.Disk", .doc = "virtio disk." },
    { "virtiofs",     10, GUEST_PROPERTIES, guest_virtiofs_rows, GUEST_APPLY_PENDING,  true, "VM.Config.Disk", .doc = "Directory of the host, by its name in /etc/pve/mapping/directory.cfg." },
    { "vmgenid",       0, GUEST_STRING,     NULL,                GUEST_APPLY_PENDING,  true,  ROOT_ONLY, .pattern = UUID "|[01]", .doc = "VM generation ID; 1 generates one, 0 disables it." },
    { "vmstate",       0, GUEST_STRING,     NULL,                GUEST_APPLY_INTERNAL, true,  ROOT_ONLY, .doc = "Volume of a saved state." },
    { "vmstatestorage", 0, GUEST_STRING,    NULL,                GUEST_APPLY_NOW,      true, "VM.Config.Disk", .pattern = STORAGE_ID, .doc = "Storage for saved states." },
    { "watchdog",      0, GUEST_PROPERTIES, guest_watchdog_rows, GUEST_APPLY_PENDING,  true, "VM.Config.HWType", .doc = "Watchdog of the VM." },
    { NULL },
};
/* clang-format on */

bool
guest_key_is_disk(const GuestKey *key)
{
    return key->properties == guest_disk_rows;
}

const GuestKey *
guest_key_find(const char *name, int *index)
{
    size_t length = strlen(name);

    /* "smbios1" is a key of its own, so whole names come first. */
    for (const GuestKey *key = guest_keys; key->name != NULL; key++) {
        if (key->count == 0 && strcmp(key->name, name) == 0) {
            if (index != NULL) {
                *index = 0;
            }
            return key;
        }
    }
    while (length > 0 && g_ascii_isdigit(name[length - 1])) {
        length--;
    }
    const char *digits = name + length;
    guint64 number;
    if (*digits == '\0' || (digits[0] == '0' && digits[1] != '\0')
        || !g_ascii_string_to_unsigned(digits, 10, 0, 1000, &number, NULL)) {
        return NULL;
    }
    for (const GuestKey *key = guest_keys; key->name != NULL; key++) {
        if (number < (guint64)key->count && strlen(key->name) == length
            && strncmp(key->name, name, length) == 0) {
            if (index != NULL) {
                *index = number;
            }
            return key;
        }
    }
    return NULL;
}

/* ------------------------------------------------------------------ checking */

/* Options that only some kinds of drives have. */
static bool
check_bus(const QPropertyString *drive, const char *bus, GError **error)
{
    static const struct {
        const char *option, *buses;
    } only[] = {
        { "iothread", "scsi virtio" }, { "model", "ide" },      { "product", "scsi" },
        { "queues", "scsi" },          { "ro", "scsi virtio" }, { "scsiblock", "scsi" },
        { "ssd", "ide sata scsi" },    { "vendor", "scsi" },    { "wwn", "ide sata scsi" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(only); i++) {
        if (q_property_get(drive, only[i].option, NULL) != NULL
            && !q_is_word_of(only[i].buses, bus)) {
            return q_set_error(
                error, Q_ERROR_INVALID,
                "%s: property is not defined in schema and the schema does not allow "
                "additional properties (of %s, only of: %s)",
                only[i].option, bus, only[i].buses);
        }
    }
    return true;
}

/* What cannot be said by a row: limits that need each other, drives that contradict themselves. */
static bool
check_drive(const QPropertyString *drive, bool is_virtio, GError **error)
{
    static const char *const limits[] = {
        "mbps", "mbps_rd", "mbps_wr", "iops", "iops_rd", "iops_wr"
    };
    bool cdrom = g_strcmp0(q_property_get(drive, "media", NULL), "cdrom") == 0;

    for (size_t i = 0; i < G_N_ELEMENTS(limits); i++) {
        g_autofree char *max = g_strconcat(limits[i], "_max", NULL);
        g_autofree char *length = g_strdup_printf(
            "%s%s_max_length", g_str_has_prefix(limits[i], "mbps") ? "bps" : "iops", limits[i] + 4);

        if (q_property_get(drive, max, NULL) != NULL
            && q_property_get(drive, limits[i], NULL) == NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' requires '%s'", max, limits[i]);
        }
        if (q_property_get(drive, length, NULL) != NULL
            && q_property_get(drive, max, NULL) == NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "'%s' requires '%s'", length, max);
        }
    }
    for (int i = 0; i < 6; i += 3) {
        if (q_property_get(drive, limits[i], NULL) != NULL
            && (q_property_get(drive, limits[i + 1], NULL) != NULL
                || q_property_get(drive, limits[i + 2], NULL) != NULL)) {
            return q_set_error(error, Q_ERROR_INVALID,
                               "'%s' cannot be combined with separate limits for reads or writes",
                               limits[i]);
        }
    }
    if (cdrom && is_virtio) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "a CD-ROM drive cannot be on virtio: use ide, sata or scsi");
    }
    if (cdrom
        && (q_property_get(drive, "format", NULL) != NULL
            || q_property_get(drive, "snapshot", NULL) != NULL)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "a CD-ROM drive cannot have 'format' or 'snapshot'");
    }
    return true;
}

/* A gateway without a fixed address would be dropped without a word. */
static bool
check_gateway(const QPropertyString *string, const char *gateway, const char *address,
              GError **error)
{
    const char *given = q_property_get(string, address, "");

    return q_property_get(string, gateway, NULL) == NULL || strchr(given, '/') != NULL
           || q_set_error(error, Q_ERROR_INVALID, "%s: needs a fixed address: %s=ADDRESS/BITS",
                          gateway, address);
}

static bool
check_properties(const GuestKey *key, const QPropertyString *string, QPropertyCheck check,
                 GError **error)
{
    if (key->properties == guest_ipconfig_rows && check == Q_PROPERTY_STRICT) {
        return check_gateway(string, "gw", "ip", error)
               && check_gateway(string, "gw6", "ip6", error);
    }
    if ((key->properties == guest_hostpci_rows || key->properties == guest_usb_rows)
        && check == Q_PROPERTY_STRICT
        && (q_property_get(string, "host", NULL) == NULL)
               == (q_property_get(string, "mapping", NULL) == NULL)) {
        return q_set_error(error, Q_ERROR_INVALID, "exactly one of 'host' and 'mapping' is needed");
    }
    if (guest_key_is_disk(key) && check == Q_PROPERTY_STRICT
        && q_property_bool(string, "snapshot", false)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "snapshot=1 would lose all writes at stop; take a snapshot instead");
    }
    if (guest_key_is_disk(key)) {
        return check_drive(string, strcmp(key->name, "virtio") == 0, error)
               && (check != Q_PROPERTY_STRICT || check_bus(string, key->name, error));
    }
    if (key->properties == guest_boot_rows) {
        const char *order = q_property_get(string, "order", "");

        return (strstr(order, "efidisk") == NULL && strstr(order, "tpmstate") == NULL)
               || q_set_error(error, Q_ERROR_INVALID, "'%s' is not bootable", order);
    }
    return true;
}

char *
guest_key_check(const GuestKey *key, const char *value, QPropertyCheck check, GError **error)
{
    static const QPropertyType types[GUEST_PROPERTIES + 1] = { [GUEST_BOOL] = Q_PROPERTY_BOOL,
                                                               [GUEST_INT] = Q_PROPERTY_INT,
                                                               [GUEST_NUMBER] = Q_PROPERTY_NUMBER,
                                                               [GUEST_STRING] = Q_PROPERTY_STRING,
                                                               [GUEST_PROPERTIES] =
                                                                   Q_PROPERTY_STRING };
    const QPropertyRow row = { key->name,           types[key->type],
                               .words = key->words, .pattern = key->pattern,
                               .min = key->min,     .max = key->max,
                               .doc = key->doc };

    if (key->type == GUEST_PROPERTIES) {
        g_autoptr(QPropertyString) string =
            q_property_string_parse(key->properties, value, check, error);

        if (string == NULL || !check_properties(key, string, check, error)) {
            return NULL;
        }
    }
    g_autofree char *checked = q_property_check(&row, value, check, error);
    if (checked == NULL) {
        return NULL;
    }
    /* A row would count bytes. */
    if (check == Q_PROPERTY_STRICT && key->max_length > 0
        && g_utf8_strlen(value, -1) > key->max_length) {
        q_set_error(error, Q_ERROR_INVALID, "value may only be %d characters long",
                    key->max_length);
        return NULL;
    }
    return key->type == GUEST_INT
               ? g_strdup_printf("%" G_GINT64_FORMAT, g_ascii_strtoll(value, NULL, 10))
               : g_steal_pointer(&checked);
}
