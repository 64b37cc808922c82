#include "api/nodes/hardware.h"
#include <string.h>
#include "api/index.h"
#include "base/sorted.h"
#include "guest/device/pci_device.h"
#include "sys/file.h"

/* Source: the kernel's Documentation/ABI/testing/sysfs-bus-pci and stable/sysfs-bus-usb. */
#define PCI_DEVICES "/sys/bus/pci/devices"
#define USB_DEVICES "/sys/bus/usb/devices"
#define PCI_IDS "/usr/share/misc/pci.ids"

enum { ATTRIBUTE_MAX_BYTES = 4096, PCI_IDS_MAX_BYTES = 16 * 1024 * 1024 };

typedef struct {
    char *node;
    char **skipped;
    bool verbose;
} HardwareArgs;

static GPtrArray *
sorted_names(const char *directory)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDir) dir = g_dir_open(directory, 0, NULL);
    const char *name;

    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        g_ptr_array_add(names, g_strdup(name));
    }
    g_ptr_array_sort(names, q_strcmp_ptr);
    return names;
}

/* (transfer full) (nullable). A USB device chooses its own strings, so they may be any bytes. */
static char *
attribute(const char *directory, const char *device, const char *name)
{
    g_autofree char *path = g_build_filename(directory, device, name, NULL);
    g_autofree char *text = q_file_read(path, ATTRIBUTE_MAX_BYTES, NULL, NULL);

    return text != NULL ? g_utf8_make_valid(g_strstrip(text), -1) : NULL;
}

/* @names: a member, and its attribute if that has another name */
static void
put_attributes(JsonObject *row, const char *directory, const char *device,
               const char *const (*names)[2])
{
    for (int i = 0; names[i][0] != NULL; i++) {
        g_autofree char *text = attribute(directory, device, names[i][names[i][1] != NULL]);

        q_json_set_optional(row, names[i][0], text);
    }
}

/* ------------------------------------------------------------------ PCI */

/* pci.ids has lines "VENDOR  name", each followed by lines "<tab>DEVICE  name". */
static void
put_pci_names(JsonObject *row, const char *ids)
{
    const char *vendor = q_json_string(row, "vendor", "0x") + strlen("0x");
    const char *device = q_json_string(row, "device", "0x") + strlen("0x");
    g_autofree char *vendor_line = g_strdup_printf("\n%s  ", vendor);
    g_autofree char *device_line = g_strdup_printf("\n\t%s  ", device);
    const char *line = strstr(ids, vendor_line);

    if (line == NULL) {
        return;
    }
    line += strlen(vendor_line);
    g_autofree char *vendor_name = g_utf8_make_valid(line, (gssize)strcspn(line, "\n"));
    json_object_set_string_member(row, "vendor_name", vendor_name);
    while ((line = strchr(line + 1, '\n')) != NULL && (line[1] == '\t' || line[1] == '#')) {
        if (g_str_has_prefix(line, device_line)) {
            line += strlen(device_line);
            g_autofree char *name = g_utf8_make_valid(line, (gssize)strcspn(line, "\n"));
            json_object_set_string_member(row, "device_name", name);
            return;
        }
    }
}

static bool
is_skipped(const char *class, char **prefixes)
{
    for (char **prefix = prefixes; prefix != NULL && *prefix != NULL; prefix++) {
        if (g_str_has_prefix(class + strlen("0x"), *prefix)) {
            return true;
        }
    }
    return false;
}

static JsonNode *
pci_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const attributes[][2] = {
        { "class" }, { "vendor" }, { "device" }, { "subsystem_vendor" }, { "subsystem_device" },
        { NULL }
    };
    const HardwareArgs *args = data;
    g_autoptr(GPtrArray) names = sorted_names(PCI_DEVICES);
    g_autofree char *ids =
        args->verbose ? q_file_read(PCI_IDS, PCI_IDS_MAX_BYTES, NULL, NULL) : NULL;
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        const char *address = names->pdata[i];
        g_autoptr(JsonObject) row = q_json_with_string("id", address);

        put_attributes(row, PCI_DEVICES, address, attributes);
        if (is_skipped(q_json_string(row, "class", "0x"), args->skipped)) {
            continue;
        }
        json_object_set_int_member(row, "iommugroup", pci_device_group("", address));
        if (ids != NULL) {
            put_pci_names(row, ids);
        }
        json_array_add_object_element(rows, g_steal_pointer(&row));
    }
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ USB */

static int64_t
usb_number(const char *device, const char *name, guint base)
{
    g_autofree char *text = attribute(USB_DEVICES, device, name);

    return text != NULL ? g_ascii_strtoll(text, NULL, base) : 0;
}

/* @path: the ports from the root hub on, "1.4"; "0" for the root hub */
static void
put_usb_place(JsonObject *row, const char *path)
{
    g_auto(GStrv) ports = g_strsplit(path, ".", -1);
    guint level = strcmp(path, "0") != 0 ? g_strv_length(ports) : 0;

    json_object_set_int_member(row, "level", level);
    json_object_set_int_member(row, "port",
                               level > 0 ? g_ascii_strtoll(ports[level - 1], NULL, 10) - 1 : 0);
    q_json_set_optional(row, "usbpath", level > 0 ? path : NULL);
}

static JsonNode *
usb_run(ApiCall *call, const void *data, GError **error)
{
    static const char *const attributes[][2] = { { "vendid", "idVendor" },
                                                 { "prodid", "idProduct" },
                                                 { "speed" },
                                                 { "manufacturer" },
                                                 { "product" },
                                                 { "serial" },
                                                 { NULL } };
    g_autoptr(GPtrArray) names = sorted_names(USB_DEVICES);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < names->len; i++) {
        const char *device = names->pdata[i];
        g_autofree char *path = attribute(USB_DEVICES, device, "devpath");

        if (path == NULL) { /* an interface of a device */
            continue;
        }
        JsonObject *row = q_json_with_int("busnum", usb_number(device, "busnum", 10));
        json_object_set_int_member(row, "devnum", usb_number(device, "devnum", 10));
        json_object_set_int_member(row, "class", usb_number(device, "bDeviceClass", 16));
        put_usb_place(row, path);
        put_attributes(row, USB_DEVICES, device, attributes);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

/* ------------------------------------------------------------------ the rows */

/* clang-format off */
#define PARAM_NODE API_PARAM(HardwareArgs, node, API_NODE, .doc = "Node name.")
static const ApiParam node_params[] = { PARAM_NODE, { 0 } };
static const ApiParam pci_params[] = {
    PARAM_NODE,
    API_PARAM(HardwareArgs, skipped, API_LIST, API_NAME("pci-class-blacklist"), .optional = true, .def = "05;06;0b",
              .doc = "Classes to leave out; by default memory controllers, bridges and processors."),
    API_PARAM(HardwareArgs, verbose, API_BOOLEAN, .optional = true, .def = "1", .doc = "Add the names from the package pci.ids."),
    { 0 },
};

static const ApiColumn index_columns[] = { { "type", API_STRING, .doc = "Bus." }, { 0 } };
static const ApiColumn pci_columns[] = {
    { "id",               API_STRING,  .doc = "Address." },
    { "class",            API_STRING,  .doc = "Class." },
    { "vendor",           API_STRING,  .doc = "Vendor ID." },
    { "device",           API_STRING,  .doc = "Device ID." },
    { "iommugroup",       API_INTEGER, .doc = "IOMMU group; -1: none." },
    { "subsystem_vendor", API_STRING,  .optional = true, .doc = "Subsystem vendor ID." },
    { "subsystem_device", API_STRING,  .optional = true, .doc = "Subsystem device ID." },
    { "vendor_name",      API_STRING,  .optional = true, .doc = "Name of the vendor." },
    { "device_name",      API_STRING,  .optional = true, .doc = "Name of the device." },
    { 0 },
};
static const ApiColumn usb_columns[] = {
    { "busnum",       API_INTEGER, .doc = "Bus." },
    { "devnum",       API_INTEGER, .doc = "Number on the bus." },
    { "class",        API_INTEGER, .doc = "Class; 9 is a hub." },
    { "level",        API_INTEGER, .doc = "Number of hubs above it." },
    { "port",         API_INTEGER, .doc = "Port of its hub, from 0." },
    { "vendid",       API_STRING,  .doc = "Vendor ID." },
    { "prodid",       API_STRING,  .doc = "Product ID." },
    { "speed",        API_STRING,  .doc = "Mbit/s." },
    { "usbpath",      API_STRING,  .optional = true, .doc = "Ports from the root hub on." },
    { "manufacturer", API_STRING,  .optional = true, .doc = "Name of the vendor." },
    { "product",      API_STRING,  .optional = true, .doc = "Name of the product." },
    { "serial",       API_STRING,  .optional = true, .doc = "Serial number." },
    { 0 },
};

const ApiMethod *const api_nodes_hardware_methods[] = {
    &(const ApiMethod){ API_INDEX("/nodes/{node}/hardware", index_columns), .doc = "Buses whose devices can be listed.",
        .params = node_params, .access = "all" },
    &(const ApiMethod){ .verb = API_GET, .path = "/nodes/{node}/hardware/pci", .doc = "List the PCI devices of a node.",
        .params = pci_params, .returns = API_ROWS, .columns = pci_columns, .access = "any(/, Sys.Audit, Sys.Modify)",
        .on_node = "node", .as_root = true, .run = pci_run },
    &(const ApiMethod){ .verb = API_GET, .path = "/nodes/{node}/hardware/usb", .doc = "List the USB devices of a node.",
        .params = node_params, .returns = API_ROWS, .columns = usb_columns, .access = "perm(/, Sys.Modify)",
        .on_node = "node", .as_root = true, .run = usb_run },
    NULL,
};
/* clang-format on */
