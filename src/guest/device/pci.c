#include "guest/device/pci.h"
#include <string.h>
#include <unistd.h>
#include "base/json.h"
#include "guest/device/pci_device.h"
#include "guest/qemu/process.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/process.h"

/*
 * The record of a VM:
 *
 *     pid, ticks    of the start; absent once that is confirmed
 *     places        key -> the chosen `path` of its mapping
 *     groups        IOMMU group -> true
 *     bind          address -> { key, group, driver, override }: what the start binds to vfio-pci,
 *                   and the previous state
 */

enum { DEVICES_MAX = 16, RECORD_BYTES = 1 << 20, LOCK_MS = 60000 };

/* ------------------------------------------------------------------ records */

static char *
record_path(const char *root, uint32_t vmid)
{
    return g_strdup_printf("%s" Q_GUEST_RUN_DIR "/%u.pci", root, vmid);
}

/* (transfer full) (nullable) */
static JsonObject *
read_record(const char *root, uint32_t vmid)
{
    g_autofree char *path = record_path(root, vmid);
    g_autofree char *text = q_file_read(path, RECORD_BYTES, NULL, NULL);

    return text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
}

static bool
write_record(const char *root, uint32_t vmid, JsonObject *record, GError **error)
{
    g_autofree char *path = record_path(root, vmid);
    g_autofree char *text = q_json_object_text(record, Q_JSON_COMPACT);

    return q_file_write_atomic(path, text, strlen(text), 0644, error);
}

/* (transfer container) (element-type utf8): the member names of the object @name in @record */
static GList *
members_of(JsonObject *record, const char *name)
{
    JsonObject *object = record != NULL ? q_json_object(record, name) : NULL;

    return object != NULL ? json_object_get_members(object) : NULL;
}

static QFileLock *
lock_records(const char *root, GError **error)
{
    g_autofree char *directory = g_strconcat(root, Q_GUEST_RUN_DIR, NULL);
    g_autofree char *path = g_strconcat(directory, "/pci.lock", NULL);

    return q_file_make_dir(directory, 0755, error) ? q_file_lock(path, LOCK_MS, error) : NULL;
}

static bool
has_group(JsonObject *record, int group)
{
    g_autofree char *name = g_strdup_printf("%d", group);
    JsonObject *groups = record != NULL ? q_json_object(record, "groups") : NULL;

    return groups != NULL && json_object_has_member(groups, name);
}

static bool
is_in_force(JsonObject *record, uint32_t vmid)
{
    pid_t starter = (pid_t)q_json_int(record, "pid", 0);

    return (starter > 0 && q_process_alive(starter, (uint64_t)q_json_int(record, "ticks", 0)))
           || guest_running(vmid);
}

/* Returns: the VM other than @except that has reserved @group; 0: none */
static uint32_t
group_owner(const char *root, int group, uint32_t except)
{
    g_autofree char *directory = g_strconcat(root, Q_GUEST_RUN_DIR, NULL);
    g_autoptr(GArray) vmids = q_dir_numbers(directory, ".pci");

    for (guint i = 0; i < vmids->len; i++) {
        uint32_t vmid = g_array_index(vmids, uint32_t, i);
        g_autoptr(JsonObject) record = vmid != except ? read_record(root, vmid) : NULL;

        if (has_group(record, group) && is_in_force(record, vmid)) {
            return vmid;
        }
    }
    return 0;
}

/* ------------------------------------------------------------------ choosing a device */

typedef struct {
    const char *root;
    bool must_be_free;

    /* Of a start; otherwise 0 and NULL. */
    uint32_t vmid;
    JsonObject *record;
    GHashTable *chosen; /* the addresses that the VM has so far */
} Choice;

static bool
keeps_driver(const QPropertyString *pci)
{
    return strcmp(q_property_get(pci, "driver", "vfio"), "keep") == 0;
}

/* VFIO takes only whole groups. The other devices lose their drivers, so the host must not need
 * them. */
static bool
check_group(const Choice *choice, char **addresses, const char *address, GError **error)
{
    int group = pci_device_group(choice->root, address);
    g_autoptr(GPtrArray) blockers = pci_device_group_blockers(choice->root, group);

    for (guint i = 0; i < blockers->len; i++) {
        const char *other = blockers->pdata[i];
        bool is_named = g_strv_contains((const char *const *)addresses, other);
        g_autofree char *use = is_named ? NULL : pci_device_host_use(choice->root, other);

        if (use != NULL) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED,
                               "cannot pass '%s' through: its IOMMU group %d also contains '%s', "
                               "which has the host's %s: use another slot, or unbind that device "
                               "from its driver",
                               address, group, other, use);
        }
    }
    return true;
}

static bool
check_free(const Choice *choice, const char *address, GError **error)
{
    int group = pci_device_group(choice->root, address);
    uint32_t owner = group_owner(choice->root, group, choice->vmid);

    if (owner != 0) {
        return q_set_error(error, Q_ERROR_BUSY,
                           "PCI device '%s' (IOMMU group %d) is in use by VM %u", address, group,
                           owner);
    }
    if (choice->record == NULL) {
        return true;
    }
    if (g_hash_table_contains(choice->chosen, address)) {
        return q_set_error(error, Q_ERROR_BUSY, "PCI device '%s' is already assigned to this VM",
                           address);
    }
    /* A VM that an older version started has no record. Only a start, which holds the lock, may
     * open a group: another VM's QEMU could not open it at the same time. */
    return !pci_device_group_is_open(choice->root, group)
           || q_set_error(error, Q_ERROR_BUSY,
                          "PCI device '%s' (IOMMU group %d) is in use by another process", address,
                          group);
}

static bool
check_candidate(const Choice *choice, const QPropertyString *pci, const GuestMapped *mapped,
                GError **error)
{
    g_auto(GStrv) addresses = pci_device_addresses(
        choice->root, mapped != NULL ? mapped->place : q_property_get(pci, "host", ""));

    for (char **address = addresses; *address != NULL; address++) {
        if (!pci_device_check(choice->root, *address, address == addresses ? mapped : NULL, error)
            || (choice->must_be_free && !check_free(choice, *address, error))
            || (!keeps_driver(pci) && !check_group(choice, addresses, *address, error))) {
            return false;
        }
    }
    return true;
}

/* @mapped: (inout) (nullable): advances to the first entry that is usable */
static bool
choose(const Choice *choice, const char *key, const QPropertyString *pci,
       const GuestMapped **mapped, GError **error)
{
    g_autoptr(GString) reasons = g_string_new(NULL);

    for (;; *mapped = (*mapped)->next) {
        g_autoptr(GError) cause = NULL;

        if (check_candidate(choice, pci, *mapped, &cause)) {
            return true;
        }
        g_string_append_printf(reasons, "%s%s", reasons->len > 0 ? "; " : "", cause->message);
        if (*mapped == NULL || (*mapped)->next == NULL) {
            return q_set_error(error, cause->code, "%s: %s", key, reasons->str);
        }
    }
}

bool
guest_pci_check(const char *root, const char *key, const QPropertyString *pci,
                const GuestMapped *mapped, GError **error)
{
    return choose(&(Choice){ .root = root }, key, pci, &mapped, error);
}

bool
guest_pci_check_free(const char *root, const char *key, const QPropertyString *pci,
                     const GuestMapped *mapped, GError **error)
{
    return choose(&(Choice){ .root = root, .must_be_free = true }, key, pci, &mapped, error);
}

/* ------------------------------------------------------------------ a start */

static void
plan_binding(const Choice *choice, const char *key, const char *address)
{
    g_autofree char *driver = pci_device_driver(choice->root, address);
    g_autofree char *override = pci_device_override(choice->root, address);

    if (strcmp(driver, PCI_VFIO_DRIVER) == 0) {
        return;
    }
    JsonObject *entry = q_json_with_string("key", key);
    json_object_set_int_member(entry, "group", pci_device_group(choice->root, address));
    json_object_set_string_member(entry, "driver", driver);
    json_object_set_string_member(entry, "override", override);
    json_object_set_object_member(q_json_object(choice->record, "bind"), address, entry);
}

static bool
reserve_device(const Choice *choice, const char *key, const QPropertyString *pci,
               const GuestMapped *mapped, GError **error)
{
    if (!choose(choice, key, pci, &mapped, error)) {
        return false;
    }
    const char *place = mapped != NULL ? mapped->place : q_property_get(pci, "host", "");
    g_auto(GStrv) addresses = pci_device_addresses(choice->root, place);

    json_object_set_string_member(q_json_object(choice->record, "places"), key, place);
    for (char **address = addresses; *address != NULL; address++) {
        int group = pci_device_group(choice->root, *address);
        g_autofree char *name = g_strdup_printf("%d", group);
        g_autoptr(GPtrArray) bound = pci_device_group_blockers(choice->root, group);

        g_hash_table_add(choice->chosen, g_strdup(*address));
        json_object_set_boolean_member(q_json_object(choice->record, "groups"), name, TRUE);
        g_ptr_array_add(bound, g_strdup(*address));
        for (guint i = 0; !keeps_driver(pci) && i < bound->len; i++) {
            plan_binding(choice, key, bound->pdata[i]);
        }
    }
    return true;
}

/* (transfer full) (element-type utf8): the hostpciN keys; those without a choice come first */
static GPtrArray *
pci_keys(const GuestSection *section, GHashTable *mapped)
{
    GPtrArray *keys = g_ptr_array_new_with_free_func(g_free);

    for (int with_choice = 0; with_choice < 2; with_choice++) {
        for (int n = 0; n < DEVICES_MAX; n++) {
            g_autofree char *key = g_strdup_printf("hostpci%d", n);
            const GuestMapped *entry = g_hash_table_lookup(mapped, key);

            if (guest_get(section, key) != NULL
                && (entry != NULL && entry->next != NULL) == with_choice) {
                g_ptr_array_add(keys, g_steal_pointer(&key));
            }
        }
    }
    return keys;
}

bool
guest_pci_reserve(const char *root, uint32_t vmid, const GuestSection *section, GHashTable *mapped,
                  GError **error)
{
    g_autoptr(GPtrArray) keys = pci_keys(section, mapped);

    guest_pci_release(root, vmid, NULL); /* of an interrupted start; the checks below follow */
    if (keys->len == 0) {
        return true;
    }
    g_autoptr(QFileLock) lock = lock_records(root, error);
    if (lock == NULL) {
        return false;
    }
    g_autoptr(JsonObject) record = q_json_with_int("pid", getpid());
    g_autoptr(GHashTable) chosen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    Choice choice = { root, true, vmid, record, chosen };

    json_object_set_int_member(record, "ticks", (int64_t)q_process_start_ticks(getpid()));
    json_object_set_object_member(record, "places", json_object_new());
    json_object_set_object_member(record, "groups", json_object_new());
    json_object_set_object_member(record, "bind", json_object_new());
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autoptr(QPropertyString) pci = guest_get_properties(section, key, error);

        if (pci == NULL
            || !reserve_device(&choice, key, pci, g_hash_table_lookup(mapped, key), error)) {
            return false;
        }
    }
    return write_record(root, vmid, record, error);
}

void
guest_pci_apply(const char *root, uint32_t vmid, GHashTable *mapped)
{
    g_autoptr(JsonObject) record = read_record(root, vmid);
    g_autoptr(GList) keys = members_of(record, "places");

    for (GList *key = keys; key != NULL; key = key->next) {
        const char *place = q_json_string(q_json_object(record, "places"), key->data, "");
        GuestMapped *first = g_hash_table_lookup(mapped, key->data);
        const GuestMapped *entry = first;

        while (entry != NULL && strcmp(entry->place, place) != 0) {
            entry = entry->next;
        }
        if (entry != NULL) {
            g_free(first->place);
            first->place = g_strdup(place);
        }
    }
}

bool
guest_pci_bind(const char *root, uint32_t vmid, GError **error)
{
    g_autoptr(JsonObject) record = read_record(root, vmid);
    g_autoptr(GList) addresses = members_of(record, "bind");

    for (GList *address = addresses; address != NULL; address = address->next) {
        JsonObject *entry = q_json_object(q_json_object(record, "bind"), address->data);

        if (!pci_device_load_vfio(root, error)
            || !pci_device_rebind(root, address->data, PCI_VFIO_DRIVER, PCI_VFIO_DRIVER, error)) {
            return q_prefix_error(error,
                                  "%s: cannot pass '%s' through: ", q_json_string(entry, "key", ""),
                                  (const char *)address->data);
        }
    }
    return true;
}

void
guest_pci_confirm(const char *root, uint32_t vmid)
{
    g_autoptr(JsonObject) record = read_record(root, vmid);

    if (record != NULL) {
        json_object_remove_member(record, "pid");
        json_object_remove_member(record, "ticks");
        json_object_remove_member(record, "bind");
        write_record(root, vmid, record, NULL); /* else the devices return after the VM's stop */
    }
}

bool
guest_pci_release(const char *root, uint32_t vmid, GError **error)
{
    g_autofree char *path = record_path(root, vmid);
    g_autoptr(JsonObject) record = read_record(root, vmid);
    g_autoptr(GList) addresses = members_of(record, "bind");
    g_autoptr(QFileLock) lock = addresses != NULL ? lock_records(root, error) : NULL;
    bool done = true;

    if (addresses != NULL && lock == NULL) {
        return false;
    }
    for (GList *address = addresses; address != NULL; address = address->next) {
        JsonObject *entry = q_json_object(q_json_object(record, "bind"), address->data);
        int group = (int)q_json_int(entry, "group", -1);

        /* Another VM may have taken the group after an interrupted start. */
        if (group_owner(root, group, vmid) != 0 || pci_device_group_is_open(root, group)) {
            continue;
        }
        if (!pci_device_rebind(root, address->data, q_json_string(entry, "driver", ""),
                               q_json_string(entry, "override", ""), done ? error : NULL)
            && done) {
            done = q_prefix_error(error, "cannot return PCI device '%s' to its driver: ",
                                  (const char *)address->data);
        }
    }
    unlink(path);
    return done;
}
