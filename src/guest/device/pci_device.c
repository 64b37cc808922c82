#include "guest/device/pci_device.h"
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "sys/file.h"
#include "sys/process.h"

#define BUS "/sys/bus/pci"

enum { MODPROBE_MS = 60000, FUNCTIONS = 8 };

static char *
device_path(const char *root, const char *address, const char *name)
{
    return g_strconcat(root, BUS "/devices/", address, "/", name, NULL);
}

static char *
read_attribute(const char *root, const char *address, const char *name)
{
    g_autofree char *path = device_path(root, address, name);

    return g_strchomp(q_file_read_or_empty(path));
}

/* The last component of a link's target; "" if there is no such link. */
static char *
read_link_name(const char *root, const char *address, const char *name)
{
    g_autofree char *path = device_path(root, address, name);
    g_autofree char *target = g_file_read_link(path, NULL);

    return target != NULL ? g_path_get_basename(target) : g_strdup("");
}

static bool
exists(const char *root, const char *address)
{
    g_autofree char *path = device_path(root, address, "");

    return access(path, F_OK) == 0;
}

char **
pci_device_addresses(const char *root, const char *list)
{
    g_autofree char *lower = g_ascii_strdown(list, -1);
    g_auto(GStrv) devices = g_strsplit(lower, ";", -1);
    g_autoptr(GStrvBuilder) all = g_strv_builder_new();

    for (char **device = devices; *device != NULL; device++) {
        bool has_domain = strchr(*device, ':') != strrchr(*device, ':');
        g_autofree char *address = g_strconcat(has_domain ? "" : "0000:", *device, NULL);
        bool found = false;

        for (int n = 0; n < FUNCTIONS && strchr(address, '.') == NULL; n++) {
            g_autofree char *function = g_strdup_printf("%s.%d", address, n);

            if (exists(root, function)) {
                g_strv_builder_add(all, function);
                found = true;
            }
        }
        if (!found && **device != '\0') {
            g_strv_builder_add(all, address);
        }
    }
    return g_strv_builder_end(all);
}

int
pci_device_group(const char *root, const char *address)
{
    g_autofree char *name = read_link_name(root, address, "iommu_group");

    return *name != '\0' ? (int)g_ascii_strtoll(name, NULL, 10) : -1;
}

char *
pci_device_driver(const char *root, const char *address)
{
    return read_link_name(root, address, "driver");
}

char *
pci_device_override(const char *root, const char *address)
{
    g_autofree char *text = read_attribute(root, address, "driver_override");

    return g_strdup(strcmp(text, "(null)") != 0 ? text : "");
}

/* ------------------------------------------------------------------ checks */

/* "8086:1234" */
static char *
read_id(const char *root, const char *address, const char *vendor_file, const char *device_file)
{
    g_autofree char *vendor = read_attribute(root, address, vendor_file);
    g_autofree char *device = read_attribute(root, address, device_file);

    return g_str_has_prefix(vendor, "0x") && g_str_has_prefix(device, "0x")
               ? g_strconcat(vendor + 2, ":", device + 2, NULL)
               : g_strdup("unknown");
}

/* Addresses change when cards are added: the VM must not get the host's disk controller. */
static bool
check_expected(const char *what, const char *expected, const char *found, const char *address,
               GError **error)
{
    return expected == NULL || g_ascii_strcasecmp(expected, found) == 0
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "its mapping expects %s %s, but at '%s' this node has %s: correct it in "
                          "/etc/pve/mapping",
                          what, expected, address, found);
}

bool
pci_device_check(const char *root, const char *address, const GuestMapped *mapped, GError **error)
{
    if (!exists(root, address)) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "this node has no PCI device '%s': see lspci -D", address);
    }
    g_autofree char *id = read_id(root, address, "vendor", "device");
    g_autofree char *subsystem = read_id(root, address, "subsystem_vendor", "subsystem_device");
    g_autofree char *group = read_link_name(root, address, "iommu_group");

    if (mapped != NULL
        && (!check_expected("device", mapped->id, id, address, error)
            || !check_expected("subsystem-id", mapped->subsystem_id, subsystem, address, error))) {
        return false;
    }
    if (*group == '\0') {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "cannot pass '%s' through: the IOMMU is off: enable VT-d or AMD-Vi in "
                           "the firmware, and intel_iommu=on on the kernel command line",
                           address);
    }
    return mapped == NULL
           || check_expected("iommugroup", mapped->iommu_group, group, address, error);
}

GPtrArray *
pci_device_group_blockers(const char *root, int group)
{
    g_autofree char *path = g_strdup_printf("%s/sys/kernel/iommu_groups/%d/devices", root, group);
    GPtrArray *devices = q_dir_names(path, "*:*:*.?");

    for (guint i = devices->len; i-- > 0;) {
        g_autofree char *driver = pci_device_driver(root, devices->pdata[i]);
        g_autofree char *class = read_attribute(root, devices->pdata[i], "class");
        bool is_bridge = g_str_has_prefix(class, "0x0604"); /* vfio-pci does not take those */

        if (*driver == '\0' || is_bridge || strstr(driver, "vfio") != NULL
            || strcmp(driver, "pci-stub") == 0) {
            g_ptr_array_remove_index(devices, i);
        }
    }
    return devices;
}

bool
pci_device_group_is_open(const char *root, int group)
{
    g_autofree char *path = g_strdup_printf("%s/dev/vfio/%d", root, group);
    int fd = open(path, O_RDWR | O_CLOEXEC);

    if (fd < 0) {
        return errno == EBUSY;
    }
    close(fd);
    return false;
}

static bool
interface_is_up(const char *path)
{
    g_autofree char *file = g_strconcat(path, "/flags", NULL);
    g_autofree char *flags = q_file_read_or_empty(file);

    return (g_ascii_strtoull(flags, NULL, 16) & IFF_UP) != 0;
}

/* (transfer full) (nullable): a device of @class whose sysfs path leads through @address */
static char *
find_child(const char *root, const char *class, const char *address, bool (*filter)(const char *))
{
    g_autofree char *directory = g_strconcat(root, "/sys/class/", class, NULL);
    g_autofree char *component = g_strconcat("/", address, "/", NULL);
    g_autoptr(GPtrArray) names = q_dir_names(directory, "*");

    for (guint i = 0; i < names->len; i++) {
        g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
        g_autofree char *target = g_file_read_link(path, NULL);

        if (target != NULL && strstr(target, component) != NULL
            && (filter == NULL || filter(path))) {
            return g_strdup(names->pdata[i]);
        }
    }
    return NULL;
}

char *
pci_device_host_use(const char *root, const char *address)
{
    g_autofree char *disk = find_child(root, "block", address, NULL);
    g_autofree char *interface = find_child(root, "net", address, interface_is_up);

    if (disk != NULL) {
        return g_strconcat("disk ", disk, NULL);
    }
    return interface != NULL ? g_strconcat("network interface ", interface, NULL) : NULL;
}

/* ------------------------------------------------------------------ drivers */

bool
pci_device_load_vfio(const char *root, GError **error)
{
    const char *const argv[] = { "/sbin/modprobe", PCI_VFIO_DRIVER, NULL };
    g_autofree char *driver = g_strconcat(root, BUS "/drivers/" PCI_VFIO_DRIVER, NULL);

    return access(driver, F_OK) == 0
           || q_run_ok(argv, &(QRunOptions){ .timeout_ms = MODPROBE_MS }, NULL, error)
           || q_prefix_error(error, "cannot load the kernel module " PCI_VFIO_DRIVER ": ");
}

static bool
write_line(const char *path, const char *text, GError **error)
{
    g_autofree char *line = g_strconcat(text, "\n", NULL);
    int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    bool done = fd >= 0 && write(fd, line, strlen(line)) == (ssize_t)strlen(line);
    int reason = errno;

    if (fd >= 0) {
        close(fd);
    }
    return done || q_set_error_errno(error, reason, "%s", path);
}

bool
pci_device_rebind(const char *root, const char *address, const char *driver, const char *override,
                  GError **error)
{
    g_autofree char *present = pci_device_driver(root, address);
    g_autofree char *override_path = device_path(root, address, "driver_override");
    g_autofree char *unbind = device_path(root, address, "driver/unbind");
    g_autofree char *bind = g_strconcat(root, BUS "/drivers/", driver, "/bind", NULL);

    if (strcmp(present, driver) == 0) {
        return write_line(override_path, override, error);
    }
    /* A driver binds only if no override names another. Unlike drivers_probe, bind reports why it
     * failed. */
    return write_line(override_path, driver, error)
           && (*present == '\0' || write_line(unbind, address, error))
           && (*driver == '\0' || write_line(bind, address, error))
           && write_line(override_path, override, error);
}
