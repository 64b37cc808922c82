#include "guest/device/devices.h"
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "cfs/client/queries.h"
#include "guest/core/mapping.h"
#include "guest/device/pci.h"
#include "guest/device/pci_device.h"
#include "sys/file.h"
#include "sys/kernel_files.h"

#define USB "/sys/bus/usb/devices/"
#define HUGE_PAGES "/sys/kernel/mm/hugepages/hugepages-"
#define ID_BYTES 64

/* ------------------------------------------------------------------ mappings */

static char *
read_mappings(const char *file, gpointer cfs, GError **error)
{
    char *text = cfs_read_or_empty(cfs, file, NULL, error);

    return text;
}

GHashTable *
guest_devices_mapped(CfsClient *cfs, const GuestSection *section, const char *node, GError **error)
{
    return guest_mappings_find(section, node, read_mappings, cfs, error);
}

static const char *
host_of(const QPropertyString *device, const GuestMapped *mapped)
{
    return mapped != NULL   ? mapped->place
           : device != NULL ? q_property_get(device, "host", "")
                            : "";
}

/* "0x1234" is written too. */
static const char *
digits(const char *id)
{
    return g_str_has_prefix(id, "0x") ? id + 2 : id;
}

/* (transfer full): "8086:1234", from two files of a device's @folder */
static char *
read_id(const char *folder, const char *vendor_file, const char *product_file)
{
    g_autofree char *vendor_path = g_build_filename(folder, vendor_file, NULL);
    g_autofree char *product_path = g_build_filename(folder, product_file, NULL);
    g_autofree char *vendor = q_file_read(vendor_path, ID_BYTES, NULL, NULL);
    g_autofree char *product = q_file_read(product_path, ID_BYTES, NULL, NULL);

    return vendor != NULL && product != NULL
               ? g_strdup_printf("%s:%s", digits(g_strchomp(vendor)), digits(g_strchomp(product)))
               : g_strdup("unknown");
}

/* Addresses change when cards are added: the guest must not get the host's disk controller. */
static bool
check_id(const char *key, const GuestMapped *mapped, const char *found, GError **error)
{
    return mapped == NULL || mapped->id == NULL || g_ascii_strcasecmp(mapped->id, found) == 0
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "%s: its mapping expects device %s, but at '%s' this node has %s: "
                          "correct it in /etc/pve/mapping",
                          key, mapped->id, mapped->place, found);
}

/* ------------------------------------------------------------------ PCI */

GHashTable *
guest_devices_pci(const GuestSection *section, GHashTable *mapped)
{
    GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);

    for (int n = 0; n < 16; n++) {
        g_autofree char *key = g_strdup_printf("hostpci%d", n);
        g_autoptr(QPropertyString) pci = guest_get_properties(section, key, NULL);
        g_auto(GStrv) devices = g_strsplit(host_of(pci, g_hash_table_lookup(mapped, key)), ";", -1);

        for (int i = 0; devices[i] != NULL; i++) {
            g_auto(GStrv) addresses = pci_device_addresses("", devices[i]);
            g_autofree char *functions = g_strjoinv(";", addresses);

            if (strchr(devices[i], '.') == NULL && strchr(functions, '.') != NULL) {
                g_hash_table_replace(found, g_strdup(devices[i]), g_steal_pointer(&functions));
            }
        }
    }
    return found;
}

/* ------------------------------------------------------------------ USB */

static bool
has_usb(const char *vendor, const char *product)
{
    g_autoptr(GDir) devices = g_dir_open(USB, 0, NULL);
    g_autofree char *wanted = g_strdup_printf("%s:%s", digits(vendor), digits(product));

    for (const char *name; devices != NULL && (name = g_dir_read_name(devices)) != NULL;) {
        g_autofree char *folder = g_strconcat(USB, name, NULL);
        g_autofree char *id = read_id(folder, "idVendor", "idProduct");

        if (g_ascii_strcasecmp(id, wanted) == 0) {
            return true;
        }
    }
    return false;
}

static bool
check_usb(const char *key, const QPropertyString *usb, const GuestMapped *mapped, GError **error)
{
    const char *host = host_of(usb, mapped);
    g_auto(GStrv) parts = g_strsplit(host, ":", 2);
    g_autofree char *folder = g_strconcat(USB, host, NULL);
    bool by_id = g_strv_length(parts) == 2;

    if (*host == '\0' || g_ascii_strcasecmp(host, "spice") == 0) {
        return true;
    }
    if (by_id ? !has_usb(parts[0], parts[1]) : access(folder, F_OK) < 0) {
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "%s: this node has no USB device '%s': see lsusb", key, host);
    }
    g_autofree char *id = read_id(folder, "idVendor", "idProduct");
    return by_id || check_id(key, mapped, id, error);
}

/* ------------------------------------------------------------------ huge pages */

static int64_t
read_pages(const char *pool, const char *name)
{
    g_autofree char *path = g_build_filename(pool, name, NULL);
    g_autofree char *text = q_file_read(path, ID_BYTES, NULL, NULL);

    return text != NULL ? g_ascii_strtoll(text, NULL, 10) : 0;
}

static bool
write_pages(const char *pool, const char *name, int64_t pages, GError **error)
{
    g_autofree char *path = g_build_filename(pool, name, NULL);
    g_autofree char *text = g_strdup_printf("%" G_GINT64_FORMAT, pages);

    return q_sysfs_write(path, text, error) || q_prefix_error(error, "hugepages: ");
}

static int64_t
missing_pages(const char *pool, int64_t wanted)
{
    return wanted - read_pages(pool, "free_hugepages") + read_pages(pool, "resv_hugepages");
}

bool
guest_huge_pages_ready(const GuestSection *section, int64_t mib, GError **error)
{
    const char *kind = guest_get(section, "hugepages");
    int page_mib = g_strcmp0(kind, "1024") == 0 ? 1024 : 2;
    int64_t wanted = (mib + page_mib - 1) / page_mib;
    g_autofree char *pool = g_strdup_printf(HUGE_PAGES "%dkB", page_mib * 1024);
    int64_t missing = kind != NULL ? missing_pages(pool, wanted) : 0;

    if (missing <= 0) {
        return true;
    }
    if (access(pool, F_OK) < 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "hugepages: this node has no pages of %d MiB", page_mib);
    }
    if (page_mib == 2 && !guest_get_bool(section, "keephugepages", false)) {
        int64_t limit = read_pages(pool, "surplus_hugepages") + missing;

        return limit <= read_pages(pool, "nr_overcommit_hugepages")
               || write_pages(pool, "nr_overcommit_hugepages", limit, error);
    }
    int64_t before = read_pages(pool, "nr_hugepages");
    if (!write_pages(pool, "nr_hugepages", before + missing, error)) {
        return false;
    }
    if (missing_pages(pool, wanted) > 0) {
        write_pages(pool, "nr_hugepages", before, NULL);
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "hugepages: this node cannot allocate %" G_GINT64_FORMAT
                           " more pages of %d MiB: reserve them on its kernel command line",
                           missing, page_mib);
    }
    return true;
}

/* ------------------------------------------------------------------ all of them */

typedef bool (*PciCheck)(const char *root, const char *key, const QPropertyString *pci,
                         const GuestMapped *mapped, GError **error);

static bool
check_every_pci(const char *root, const char *key, const QPropertyString *pci,
                const GuestMapped *mapped, GError **error)
{
    for (; mapped != NULL; mapped = mapped->next) {
        GuestMapped one = *mapped;

        one.next = NULL;
        if (!guest_pci_check(root, key, pci, &one, error)) {
            return false;
        }
    }
    return true;
}

static bool
check_key(const GuestSection *section, const char *key, const GuestMapped *mapped,
          PciCheck check_pci, GError **error)
{
    const GuestKey *row = guest_key_find(key, NULL);
    const QPropertyRow *rows = row != NULL ? row->properties : NULL;
    g_autoptr(QPropertyString) device = rows == guest_hostpci_rows || rows == guest_usb_rows
                                            ? guest_get_properties(section, key, NULL)
                                            : NULL;

    if (device != NULL) {
        return rows == guest_usb_rows ? check_usb(key, device, mapped, error)
                                      : check_pci("", key, device, mapped, error);
    }
    return mapped == NULL || g_file_test(mapped->place, G_FILE_TEST_IS_DIR)
           || q_set_error(error, Q_ERROR_NOT_FOUND,
                          "%s: this node has no directory '%s': create it, or correct "
                          "/etc/pve/mapping/directory.cfg",
                          key, mapped->place);
}

static bool
check_keys(CfsClient *cfs, const GuestSection *section, const char *only, PciCheck check_pci,
           GError **error)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(GHashTable) mapped = guest_devices_mapped(cfs, section, cfs_client_node(cfs), error);

    for (guint i = 0; mapped != NULL && i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if ((only == NULL || strcmp(key, only) == 0)
            && !check_key(section, key, g_hash_table_lookup(mapped, key), check_pci, error)) {
            return false;
        }
    }
    return mapped != NULL;
}

bool
guest_devices_ready(CfsClient *cfs, const GuestSection *section, const char *only, GError **error)
{
    return check_keys(cfs, section, only, guest_pci_check, error);
}

bool
guest_devices_free(CfsClient *cfs, const GuestSection *section, GError **error)
{
    return check_keys(cfs, section, NULL, guest_pci_check_free, error);
}

bool
guest_devices_check_mappings(CfsClient *cfs, const GuestSection *section, GError **error)
{
    return check_keys(cfs, section, NULL, check_every_pci, error);
}
