#include "guest/core/ovf.h"
#include <string.h>
#include "base/property_string.h"
#include "guest/core/schema.h"

/* Values of ResourceType in CIM_ResourceAllocationSettingData. */
enum { TYPE_CPU = 3, TYPE_MEMORY = 4, TYPE_IDE = 5, TYPE_NIC = 10, TYPE_DISK = 17, TYPE_SATA = 20 };
enum { TYPE_VIRTUAL_DISK = 31, ELEMENTS_MAX = 10000, NAME_MAX_LENGTH = 63 };

/* The elements that matter, each as a table of its attributes and the texts of its children.
 * Namespace prefixes are dropped. The element's own name is stored under "". */
typedef struct {
    GPtrArray *elements;
    GHashTable *current;
} Reader;

static const char *
local_name(const char *name)
{
    return strchr(name, ':') != NULL ? strchr(name, ':') + 1 : name;
}

static const char *
field(GHashTable *element, const char *name)
{
    const char *value = element != NULL ? g_hash_table_lookup(element, name) : NULL;

    return value != NULL ? value : "";
}

static int64_t
number(GHashTable *element, const char *name)
{
    return CLAMP(g_ascii_strtoll(field(element, name), NULL, 10), 0, G_MAXINT64 >> 1);
}

static void
on_start(GMarkupParseContext *context, const char *name, const char **keys, const char **values,
         gpointer data, GError **error)
{
    Reader *reader = data;
    const char *kind = local_name(name);

    kind = q_is_word_of("StorageItem EthernetPortItem", kind) ? "Item" : kind;
    if (!q_is_word_of("File Disk VirtualSystem OperatingSystemSection Item Config Firmware",
                      kind)) {
        return;
    }
    if (reader->elements->len == ELEMENTS_MAX) {
        q_set_error(error, Q_ERROR_INVALID, "more than %d elements", ELEMENTS_MAX);
        return;
    }
    GHashTable *element = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_hash_table_insert(element, g_strdup(""), g_strdup(kind));
    for (size_t i = 0; keys[i] != NULL; i++) {
        g_hash_table_insert(element, g_strdup(local_name(keys[i])), g_strdup(values[i]));
    }
    g_ptr_array_add(reader->elements, element);
    reader->current = strcmp(kind, "Config") != 0 ? element : reader->current;
}

static void
on_text(GMarkupParseContext *context, const char *text, gsize length, gpointer data, GError **error)
{
    Reader *reader = data;
    const char *name = local_name(g_markup_parse_context_get_element(context));

    if (reader->current != NULL && !g_hash_table_contains(reader->current, name)) {
        g_hash_table_insert(reader->current, g_strdup(name), g_strstrip(g_strndup(text, length)));
    }
}

/* (nullable): the first element of @kind whose @name is @value */
static GHashTable *
find(const GPtrArray *elements, const char *kind, const char *name, const char *value)
{
    for (guint i = 0; i < elements->len; i++) {
        if (strcmp(field(elements->pdata[i], ""), kind) == 0
            && strcmp(field(elements->pdata[i], name), value) == 0) {
            return elements->pdata[i];
        }
    }
    return NULL;
}

static bool
has_disk(const OvfMachine *machine, const char *key)
{
    for (guint i = 0; i < machine->disks->len; i++) {
        if (strcmp(((OvfDisk *)machine->disks->pdata[i])->key, key) == 0) {
            return true;
        }
    }
    return false;
}

/* (transfer full) (nullable): the disk's own address if that is free, else the first free one */
static char *
free_key(const OvfMachine *machine, const char *bus, int64_t address)
{
    for (int64_t n = -1;; n++) {
        g_autofree char *key = g_strdup_printf("%s%" G_GINT64_FORMAT, bus, n < 0 ? address : n);
        bool exists = guest_key_find(key, NULL) != NULL;

        if (exists && !has_disk(machine, key)) {
            return g_steal_pointer(&key);
        }
        if (!exists && n >= 0) {
            return NULL;
        }
    }
}

static bool
add_disk(OvfMachine *machine, const GPtrArray *elements, GHashTable *item, GError **error)
{
    const char *resource = field(item, "HostResource"); /* "ovf:/disk/vmdisk1" */
    const char *id = strrchr(resource, '/') != NULL ? strrchr(resource, '/') + 1 : resource;
    GHashTable *disk = find(elements, "Disk", "diskId", id);
    GHashTable *file = find(elements, "File", "id", disk != NULL ? field(disk, "fileRef") : id);
    const char *href = field(file, "href");
    int64_t controller =
        number(find(elements, "Item", "InstanceID", field(item, "Parent")), "ResourceType");
    const char *bus = controller == TYPE_IDE ? "ide" : controller == TYPE_SATA ? "sata" : "scsi";

    if (*href == '\0') {
        return q_set_error(error, Q_ERROR_INVALID, "disk '%s' has no file", id);
    }
    /* Commas would start another option of the drive. */
    if (q_matches("(?s)/.*|(.*/)?\\.\\.(/.*)?|.*[,:\\x00-\\x1f].*", href)) {
        return q_set_error(error, Q_ERROR_INVALID,
                           "the file of disk '%s' must be a plain relative path", id);
    }
    if (!q_matches("|identity", field(file, "compression")) || *field(file, "chunkSize") != '\0') {
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "'%s' is compressed or split: unpack it and use qm disk import", href);
    }
    char *key = free_key(machine, bus, number(item, "AddressOnParent"));
    if (key == NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "too many %s disks", bus);
    }
    OvfDisk *added = g_new0(OvfDisk, 1);
    *added = (OvfDisk){ key, g_strdup(href) };
    g_ptr_array_add(machine->disks, added);
    return true;
}

/* AllocationUnits is "byte * 2^20", "MegaBytes" or the like. */
static int64_t
memory_mib(GHashTable *item)
{
    enum { KIB = 10, MIB = 20, GIB = 30 };
    const char *units = field(item, "AllocationUnits");
    const char *power = strchr(units, '^');
    int64_t quantity = number(item, "VirtualQuantity");
    int64_t shift = power != NULL                    ? g_ascii_strtoll(power + 1, NULL, 10)
                    : q_matches("(?i)g.*", units)    ? GIB
                    : q_matches("(?i)k.*", units)    ? KIB
                    : q_matches("(?i)bytes?", units) ? 0
                                                     : MIB;

    shift = CLAMP(shift, 0, GIB + KIB);
    return shift >= MIB ? MIN(quantity, G_MAXINT32) << (shift - MIB) : quantity >> (MIB - shift);
}

static const char *
nic_model(GHashTable *item)
{
    static const char *const models[] = { "e1000e", "vmxnet3", "virtio", "pcnet" };
    g_autofree char *type = g_ascii_strdown(field(item, "ResourceSubType"), -1);

    for (size_t i = 0; i < G_N_ELEMENTS(models); i++) {
        if (g_str_has_prefix(type, models[i])) {
            return models[i];
        }
    }
    return "e1000";
}

static bool
add_item(OvfMachine *machine, const GPtrArray *elements, GHashTable *item, GError **error)
{
    switch (number(item, "ResourceType")) {
    case TYPE_CPU:
        machine->cores = number(item, "VirtualQuantity");
        return true;
    case TYPE_MEMORY:
        machine->memory_mib = memory_mib(item);
        return true;
    case TYPE_NIC:
        g_ptr_array_add(machine->nics, (gpointer)nic_model(item));
        return true;
    case TYPE_DISK:
    case TYPE_VIRTUAL_DISK:
        return add_disk(machine, elements, item, error);
    default:
        return true;
    }
}

static const char *
os_type(GHashTable *section)
{
    static const char *const types[][2] = {
        { "win(dows)?_?(11|2019srvNext|2022|2025)", "win11" },
        { "win(dows)?_?(9|10|2016|2019)", "win10" },
        { "win(dows)?_?(8|2012)", "win8" },
        { "win(dows)?_?(7|2008)", "win7" },
        { "linux|ubuntu|debian|centos|rhel|redhat|sles|suse|fedora|oracle|photon", "l26" },
    };
    const char *name = field(section, *field(section, "osType") != '\0' ? "osType" : "OSType");

    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        if (g_regex_match_simple(types[i][0], name, G_REGEX_CASELESS, 0)) {
            return types[i][1];
        }
    }
    return NULL;
}

/* (transfer full) (nullable): "My VM (1)" becomes "My-VM-1" */
static char *
dns_name(const char *text)
{
    g_autoptr(GString) name = g_string_new(NULL);
    bool separated = false;

    for (; *text != '\0' && name->len < NAME_MAX_LENGTH - 1; text++) {
        if (g_ascii_isalnum(*text)) {
            g_string_append(name, !separated ? "" : text[-1] == '.' ? "." : "-");
            g_string_append_c(name, *text);
        }
        separated = !g_ascii_isalnum(*text) && name->len > 0;
    }
    return name->len > 0 ? g_strdup(name->str) : NULL;
}

static void
disk_free(gpointer data)
{
    OvfDisk *disk = data;

    g_free(disk->key);
    g_free(disk->file);
    g_free(disk);
}

void
ovf_machine_free(OvfMachine *machine)
{
    if (machine != NULL) {
        g_free(machine->name);
        g_ptr_array_unref(machine->disks);
        g_ptr_array_unref(machine->nics);
        g_free(machine);
    }
}

static OvfMachine *
read_machine(const GPtrArray *elements, GError **error)
{
    g_autoptr(OvfMachine) machine = g_new0(OvfMachine, 1);
    GHashTable *system = NULL;

    machine->disks = g_ptr_array_new_with_free_func(disk_free);
    machine->nics = g_ptr_array_new();
    for (guint i = 0; i < elements->len; i++) {
        GHashTable *element = elements->pdata[i];
        const char *kind = field(element, "");

        if (strcmp(kind, "VirtualSystem") == 0 && system != NULL) {
            q_set_error(error, Q_ERROR_UNSUPPORTED, "the manifest describes several VMs");
            return NULL;
        }
        system = strcmp(kind, "VirtualSystem") == 0 ? element : system;
        if (strcmp(kind, "Item") == 0 && !add_item(machine, elements, element, error)) {
            return NULL;
        }
    }
    if (system == NULL) {
        q_set_error(error, Q_ERROR_INVALID, "the manifest has no VirtualSystem");
        return NULL;
    }
    machine->name = dns_name(field(system, *field(system, "Name") != '\0' ? "Name" : "id"));
    machine->ostype =
        os_type(find(elements, "OperatingSystemSection", "", "OperatingSystemSection"));
    machine->uefi = strcmp(field(find(elements, "Config", "key", "firmware"), "value"), "efi") == 0
                    || find(elements, "Firmware", "type", "EFI") != NULL;
    return g_steal_pointer(&machine);
}

OvfMachine *
ovf_parse(const char *text, GError **error)
{
    static const GMarkupParser parser = { .start_element = on_start, .text = on_text };
    g_autoptr(GPtrArray) elements =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_hash_table_unref);
    Reader reader = { .elements = elements };
    g_autoptr(GMarkupParseContext) context = g_markup_parse_context_new(&parser, 0, &reader, NULL);
    g_autoptr(GError) cause = NULL;

    if (!g_markup_parse_context_parse(context, text, -1, &cause)
        || !g_markup_parse_context_end_parse(context, &cause)) {
        q_wrap_error(error, cause, Q_ERROR_INVALID, "the manifest is not valid XML: %s",
                     cause->message);
        return NULL;
    }
    return read_machine(elements, error);
}
