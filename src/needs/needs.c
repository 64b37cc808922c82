#include <string.h>
#include "guest/core/cpu_model.h"
#include "guest/core/mapping.h"
#include "guest/core/restore_lock.h"
#include "needs/needs_priv.h"
#include "guest/core/qemu_args.h"
#include "guest/core/shell_split.h"
#include "guest/core/volumes.h"

/* From a configuration to its requirements. */

enum { ANY_QEMU = 9999 };

static void
need_free(gpointer data)
{
    Need *need = data;

    g_free(need->key);
    g_free(need->volume);
    g_free(need->storage);
    g_free(need->resource);
    g_free(need->tag);
    g_free(need->snapshot);
    g_free(need->bridge);
    g_free(need);
}

/* @resource_kind: (nullable) */
static Need *
add_need(GPtrArray *all, NeedKind kind, const char *key, const char *resource_kind,
         const char *subject)
{
    Need *need = g_new0(Need, 1);

    need->kind = kind;
    need->key = g_strdup(key);
    need->resource = resource_kind != NULL ? g_strconcat(resource_kind, " ", subject, NULL) : NULL;
    g_ptr_array_add(all, need);
    return need;
}

static Need *
add_volume(GPtrArray *all, NeedKind kind, const char *key, const char *resource_kind,
           const char *volume)
{
    const char *colon = volume[0] != '/' ? strchr(volume, ':') : NULL;
    Need *need = add_need(all, kind, key, volume[0] == '/' ? "file" : resource_kind, volume);

    need->volume = g_strdup(volume);
    need->storage = colon != NULL ? g_strndup(volume, (gsize)(colon - volume)) : NULL;
    return need;
}

/* ------------------------------------------------------------------ volumes */

static Need *
add_disk(GPtrArray *all, uint32_t vmid, const char *key, const char *volume)
{
    Need *need = add_volume(all, NEED_DISK, key, "volume", volume);

    need->owned = guest_volume_is_owned(volume, vmid);
    need->tag = guest_replica_tag(volume);
    need->replicate = true;
    need->is_written = true;
    return need;
}

static void
add_drive(GPtrArray *all, uint32_t vmid, const GuestDrive *drive)
{
    const char *file = guest_drive_file(drive);
    Need *need = NULL;

    if (guest_drive_is_empty(drive)) {
        if (strcmp(file, "cdrom") == 0) {
            add_volume(all, NEED_HOST_CDROM, drive->id, NULL, file);
        }
        return;
    }
    if (strstr(file, "cloudinit") != NULL && guest_drive_is_cloudinit(drive)) {
        need = add_volume(all, NEED_CLOUDINIT, drive->id, NULL, file);
        need->is_written = true;
    } else if (drive->cdrom) {
        need = add_volume(all, NEED_MEDIUM, drive->id, "iso", file);
    } else {
        need = add_disk(all, vmid, drive->id, file);
        if (file[0] != '/' && q_property_bool(drive->options, "ro", false)) {
            g_free(need->resource);
            need->resource = g_strconcat("readonly-volume ", file, NULL);
            need->is_written = false;
        }
        need->replicate = q_property_bool(drive->options, "replicate", true);
    }
    need->shared = q_property_bool(drive->options, "shared", false);
}

/* Returns: false: @key names no volume. @invalid: (inout): keeps the first error */
static bool
add_volume_of_key(GPtrArray *all, uint32_t vmid, const GuestSection *section, const char *key,
                  char **invalid)
{
    const GuestKey *row = guest_key_find(key, NULL);
    const QPropertyRow *rows = row != NULL ? row->properties : NULL;
    bool is_disk = rows == guest_efidisk_rows || rows == guest_tpm_rows;

    if (row != NULL && guest_key_is_disk(row)) {
        g_autoptr(GError) error = NULL;
        g_autoptr(GuestDrive) drive = guest_drive_parse(key, guest_get(section, key), &error);

        if (drive != NULL) {
            add_drive(all, vmid, drive);
        } else if (*invalid == NULL) {
            *invalid = g_strdup(error->message);
        }
        return true;
    }
    g_autofree char *volume = is_disk || rows == guest_unused_rows ? guest_volume_of(section, key)
                              : strcmp(key, "vmstate") == 0 ? g_strdup(guest_get(section, key))
                                                            : NULL;
    if (volume != NULL && is_disk) {
        add_disk(all, vmid, key, volume);
    } else if (volume != NULL) {
        add_volume(all, NEED_KEPT, key, NULL, volume)->owned = guest_volume_is_owned(volume, vmid);
    }
    return volume != NULL;
}

/* Snippets are read only to write a cloud-init drive. */
static void
add_cloudinit(GPtrArray *all, const GuestSection *section)
{
    static const char *const names[] = { "user", "network", "meta", "vendor" };
    const Need *drive = NULL;

    for (guint i = 0; i < all->len; i++) {
        const Need *need = all->pdata[i];
        drive = need->kind == NEED_CLOUDINIT ? need : drive;
    }
    if (drive == NULL) {
        return;
    }
    g_autoptr(QPropertyString) custom = guest_get_properties(section, "cicustom", NULL);
    add_need(all, NEED_SNIPPET, drive->key, "program", "genisoimage");
    for (size_t i = 0; custom != NULL && i < G_N_ELEMENTS(names); i++) {
        const char *volume = q_property_get(custom, names[i], NULL);

        if (volume != NULL) {
            add_volume(all, NEED_SNIPPET, "cicustom", "snippet", volume);
        }
    }
}

/* ------------------------------------------------------------------ the host */

static bool
is_local_device(const char *key, const char *value)
{
    if (g_str_has_prefix(key, "hostpci") || g_str_has_prefix(key, "parallel")
        || g_str_has_prefix(key, "virtiofs") || strcmp(key, "ivshmem") == 0) {
        return true;
    }
    if (g_str_has_prefix(key, "usb")) {
        return !q_matches("(?i)(.*,)?(host=)?spice(,.*)?", value);
    }
    return g_str_has_prefix(key, "serial") && strcmp(value, "socket") != 0;
}

GPtrArray *
guest_local_devices(const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    GPtrArray *local = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < keys->len; i++) {
        if (is_local_device(keys->pdata[i], guest_get(section, keys->pdata[i]))) {
            g_ptr_array_add(local, g_strdup(keys->pdata[i]));
        }
    }
    return local;
}

static void
add_network(GPtrArray *all, const GuestSection *section, const char *key)
{
    g_autoptr(QPropertyString) net = guest_get_properties(section, key, NULL);
    const char *bridge = net != NULL ? q_property_get(net, "bridge", NULL) : NULL;

    if (bridge == NULL) {
        return;
    }
    /* Only a VirtIO NIC has an MTU, and 1 means that of the bridge. */
    int64_t mtu =
        strcmp(q_property_get(net, "model", ""), "virtio") == 0 ? q_property_int(net, "mtu", 0) : 0;
    g_autofree char *subject =
        mtu > 1 ? g_strdup_printf("%s %" G_GINT64_FORMAT, bridge, mtu) : g_strdup(bridge);
    Need *need = add_need(all, NEED_HOST, key, "bridge", subject);
    need->bridge = q_property_bool(net, "link_down", false) ? NULL : g_strdup(bridge);
    if (q_property_get(net, "tag", NULL) != NULL || q_property_get(net, "trunks", NULL) != NULL) {
        add_need(all, NEED_HOST, key, "tags", bridge);
    }
    if (q_property_bool(net, "firewall", false)) {
        add_need(all, NEED_FIREWALL, key, NULL, NULL)->resource = g_strdup(GUEST_FIREWALL_RESOURCE);
    }
}

/* Only files that QEMU cannot start without. */
static void
add_files_of_args(GPtrArray *all, const char *args)
{
    g_autoptr(GPtrArray) words = guest_shell_split(args, NULL);

    for (guint i = 1; words != NULL && i < words->len; i++) {
        const char *option = words->pdata[i - 1], *word = words->pdata[i];
        g_auto(GStrv) parts = g_strsplit(word, ",", -1);

        if (q_is_word_of("-kernel -initrd -dtb -bios -cdrom", option)
            && q_matches("/[^ ,]+", word)) {
            add_need(all, NEED_HOST, "args", "file", word);
        }
        for (char **part = parts; *part != NULL && strstr(word, ",,") == NULL; part++) {
            if ((q_is_word_of("-fw_cfg -acpitable -smbios -drive -device", option)
                 && q_matches("(rom)?file=/[^:]+", *part))
                || (q_is_word_of("-virtfs -fsdev", option) && g_str_has_prefix(*part, "path=/"))) {
                add_need(all, NEED_HOST, "args", "file", strchr(*part, '=') + 1);
            }
        }
    }
}

static void
add_backing_files(GPtrArray *all)
{
    for (guint i = 0, count = all->len; i < count; i++) {
        const Need *need = all->pdata[i];

        if (need->kind == NEED_DISK && need->storage != NULL
            && g_str_has_suffix(need->volume, ".qcow2")) {
            add_need(all, NEED_HOST, need->key, "backing", need->volume);
        }
    }
}

static void
add_host_of_key(GPtrArray *all, const GuestSection *section, const char *key)
{
    const GuestKey *row = guest_key_find(key, NULL);
    const char *family = row != NULL ? row->name : "";
    const char *value = guest_get(section, key);

    if (strcmp(family, "net") == 0) {
        add_network(all, section, key);
    } else if (strcmp(family, "hookscript") == 0) {
        add_volume(all, NEED_HOST, key, "hook", value);
    } else if (strcmp(family, "args") == 0) {
        add_files_of_args(all, value);
    } else if (strcmp(family, "hugepages") == 0) {
        add_need(all, NEED_HOST, key, "file",
                 strcmp(value, "1024") == 0 ? "/sys/kernel/mm/hugepages/hugepages-1048576kB"
                                            : "/sys/kernel/mm/hugepages/hugepages-2048kB");
    } else if (q_is_word_of("serial parallel", family) && value[0] == '/') {
        add_need(all, NEED_HOST, key, "file", value);
    } else if (q_is_word_of("hostpci usb virtiofs", family) && is_local_device(key, value)) {
        g_autofree char *subject = g_strconcat(family, "0 ", value, NULL);

        add_need(all, NEED_HOST, key, "device", subject);
        if (strcmp(family, "virtiofs") == 0) {
            add_need(all, NEED_HOST, key, "program", "virtiofsd");
        }
    }
}

static void
add_machine(NeedList *list, const GuestSection *section)
{
    bool arm = guest_is_arm(section);
    GuestMachine machine = { 0 };
    g_autoptr(GError) error = NULL;

    list->cpus = guest_get_int(section, "sockets", 1) * guest_get_int(section, "cores", 1);
    list->wants_kvm = !arm && guest_get_bool(section, "kvm", true);
    if (!guest_machine_choose(section, NULL, ANY_QEMU, 0, "", &machine, &error)) {
        list->invalid = list->invalid != NULL ? list->invalid : g_strdup(error->message);
    } else if (machine.major != ANY_QEMU) {
        list->machine_major = machine.major;
        list->machine_minor = machine.minor;
    }
    g_autofree char *cpu = guest_needed_cpu(section);
    if (cpu != NULL) {
        add_need(list->all, NEED_HOST, "cpu", "cpu", cpu);
    }
    if (list->wants_kvm && guest_get(section, "cpu") != NULL) {
        add_need(list->all, NEED_HOST, "cpu", GUEST_CPU_RESOURCE, guest_get(section, "cpu"));
    }
    if (arm) {
        add_need(list->all, NEED_HOST, "arch", "program", "qemu-system-aarch64");
    }
    if (arm || g_strcmp0(guest_get(section, "bios"), "ovmf") == 0) {
        GuestFirmware firmware;

        guest_firmware_files(section, machine.q35, &firmware);
        add_need(list->all, NEED_HOST, "bios", "file", firmware.code);
    }
    if (guest_get(section, "tpmstate0") != NULL) {
        add_need(list->all, NEED_HOST, "tpmstate0", "program", "swtpm");
    }
    guest_machine_clear(&machine);
}

/* The kernel limits one private mapping. Other kinds of guest memory are split, or not counted. */
static void
add_memory(GPtrArray *all, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    bool is_limited =
        guest_get(section, "memory") != NULL && !guest_get_bool(section, "numa", false);

    for (guint i = 0; i < keys->len; i++) {
        is_limited = is_limited && strcmp(keys->pdata[i], "hugepages") != 0
                     && !g_str_has_prefix(keys->pdata[i], "virtiofs");
    }
    if (is_limited) {
        g_autofree char *mib =
            g_strdup_printf("%" G_GINT64_FORMAT, (int64_t)guest_config_memory_mib(section));
        add_need(all, NEED_HOST, "memory", "memory", mib);
    }
}

/* Without the function, because a VM takes the whole IOMMU group. */
static void
name_pci_devices(GStrvBuilder *names, const GuestSection *section, const char *key)
{
    g_autofree char *mapping = guest_mapping_named(key, guest_get(section, key), NULL);
    g_autoptr(QPropertyString) pci = guest_get_properties(section, key, NULL);
    g_auto(GStrv) hosts = g_strsplit(pci != NULL ? q_property_get(pci, "host", "") : "", ";", -1);

    if (mapping != NULL) {
        g_autofree char *name = g_strdup_printf("PCI mapping '%s'", mapping);
        g_strv_builder_add(names, name);
    }
    for (char **host = hosts; *host != NULL; host++) {
        bool has_domain = strchr(*host, ':') != strrchr(*host, ':');
        g_autofree char *device = g_ascii_strdown(*host, (gssize)strcspn(*host, "."));
        g_autofree char *name =
            g_strdup_printf("PCI device '%s%s'", has_domain ? "" : "0000:", device);

        g_strv_builder_add(names, name);
    }
}

static char **
name_exclusive(const GuestSection *section, const GPtrArray *keys)
{
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    const char *pages = guest_get(section, "hugepages");

    for (guint i = 0; i < keys->len; i++) {
        if (g_str_has_prefix(keys->pdata[i], "hostpci")) {
            name_pci_devices(names, section, keys->pdata[i]);
        }
    }
    if (pages != NULL) {
        g_strv_builder_add(names, strcmp(pages, "1024") == 0 ? "huge pages of 1 GiB"
                                                             : "huge pages of 2 MiB");
    }
    return g_strv_builder_end(names);
}

/* ------------------------------------------------------------------ the whole configuration */

/* A hook may set up a bridge or a virtual function, open an encrypted disk, write a file of
 * `args`, or mount a file system that all nodes reach. Any other file is data that only one node
 * has. */
static bool
hook_may_create(const Need *need)
{
    const char *resource = need->resource != NULL ? need->resource : "";

    return g_str_has_prefix(resource, "bridge ") || g_str_has_prefix(resource, "device ")
           || g_str_has_prefix(resource, "backing ") || g_strcmp0(need->key, "args") == 0
           || (need->kind != NEED_MEDIUM && g_str_has_prefix(resource, "file /dev/"))
           || (need->kind == NEED_DISK && need->storage == NULL && need->shared);
}

static NeedList *
list_new(const GuestSection *section, uint32_t vmid)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    NeedList *list = g_new0(NeedList, 1);

    list->all = g_ptr_array_new_with_free_func(need_free);
    for (guint i = 0; i < keys->len; i++) {
        if (!add_volume_of_key(list->all, vmid, section, keys->pdata[i], &list->invalid)) {
            add_host_of_key(list->all, section, keys->pdata[i]);
        }
    }
    list->is_hibernated = g_strcmp0(guest_get(section, "lock"), "suspended") == 0;
    list->runs_from_backup = guest_has_restore_lock(section);
    list->backup_storage =
        list->runs_from_backup ? g_strdup(guest_get(section, GUEST_RESTORE_STORAGE)) : NULL;
    add_backing_files(list->all);
    add_cloudinit(list->all, section);
    add_machine(list, section);
    add_memory(list->all, section);
    list->exclusive = name_exclusive(section, keys);
    for (guint i = 0; guest_get(section, "hookscript") != NULL && i < list->all->len; i++) {
        Need *need = list->all->pdata[i];
        need->hook_may_create = hook_may_create(need);
    }
    return list;
}

static void
list_free(NeedList *list)
{
    g_ptr_array_unref(list->all);
    g_free(list->invalid);
    g_free(list->backup_storage);
    g_strfreev(list->exclusive);
    g_free(list);
}

/* @snapshot: NULL for the pending changes. @seen: (inout): volumes that already have a need */
static void
add_others(GuestNeeds *needs, const GuestSection *section, const char *snapshot, GHashTable *seen)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(GPtrArray) found = g_ptr_array_new();
    g_autofree char *invalid = NULL;

    for (guint i = 0; i < keys->len; i++) {
        add_volume_of_key(found, needs->vmid, section, keys->pdata[i], &invalid);
    }
    for (guint i = 0; i < found->len; i++) {
        Need *need = found->pdata[i];

        if (snapshot != NULL && need->kind == NEED_DISK) {
            g_hash_table_add(needs->in_snapshots, g_strdup(need->volume));
        }
        if (g_hash_table_contains(seen, need->volume)) {
            need_free(need);
            continue;
        }
        need->snapshot = g_strdup(snapshot);
        g_hash_table_add(seen, need->volume);
        g_ptr_array_add(needs->others, need);
    }
}

static void
add_all_others(GuestNeeds *needs, const GuestConfig *config)
{
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(config);

    for (guint i = 0; i < needs->current->all->len; i++) {
        const Need *need = needs->current->all->pdata[i];

        /* An unused disk is reported by the snapshot that holds it. */
        if (need->volume != NULL && need->kind != NEED_KEPT) {
            g_hash_table_add(seen, need->volume);
        }
    }
    for (guint i = 0; i < snapshots->len; i++) {
        add_others(needs, guest_config_snapshot(config, snapshots->pdata[i]), snapshots->pdata[i],
                   seen);
    }
    add_others(needs, guest_config_pending(config), NULL, seen);
}

/* (transfer full) (nullable): why a start refuses the options of @section that depend on no node */
static char *
hardware_error(const GuestSection *section, uint32_t vmid)
{
    g_autoptr(GuestConfig) hardware = guest_config_parse(NULL);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);
    g_autoptr(GHashTable) no_volumes = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GError) error = NULL;
    GuestHost host = {
        .node = "", .run_dir = "", .cpus = G_MAXINT, .newest_major = ANY_QEMU, .volumes = no_volumes
    };

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *row = guest_key_find(keys->pdata[i], NULL);

        if (row != NULL
            && q_is_word_of("arch bios cores hotplug hugepages machine memory numa ostype serial "
                            "smbios1 sockets vcpus vga",
                            row->name)) {
            guest_set(guest_config_main(hardware), keys->pdata[i],
                      guest_get(section, keys->pdata[i]));
        }
    }
    /* The address bits, which limit memory hotplug, may depend on the node. */
    if (!guest_is_arm(section)) {
        guest_set(guest_config_main(hardware), "cpu", "max,phys-bits=46");
    }
    g_autoptr(GuestCommand) command =
        guest_qemu_command(vmid, guest_config_main(hardware), &host, &error);
    return command == NULL ? g_strdup(error->message) : NULL;
}

GuestNeeds *
guest_needs_new(const GuestConfig *config, uint32_t vmid)
{
    const GuestSection *main = guest_config_main(config);
    GuestNeeds *needs = g_new0(GuestNeeds, 1);

    needs->vmid = vmid;
    needs->current = needs->next = list_new(main, vmid);
    if (!guest_section_is_empty(guest_config_pending(config))
        || g_hash_table_size(guest_deletions(config)) > 0) {
        g_autoptr(GuestConfig) effective = guest_config_effective(config);
        needs->next = list_new(guest_config_main(effective), vmid);
        needs->pending_error = hardware_error(guest_config_main(effective), vmid);
    }
    needs->others = g_ptr_array_new_with_free_func(need_free);
    needs->in_snapshots = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    add_all_others(needs, config);
    needs->devices = guest_local_devices(main);
    needs->unmapped = g_ptr_array_new();
    for (guint i = 0; i < needs->devices->len; i++) {
        char *key = needs->devices->pdata[i];
        g_autofree char *mapping = guest_mapping_named(key, guest_get(main, key), NULL);

        if (mapping == NULL) {
            g_ptr_array_add(needs->unmapped, key);
        }
    }
    return needs;
}

void
guest_needs_free(GuestNeeds *needs)
{
    if (needs == NULL) {
        return;
    }
    if (needs->next != needs->current) {
        list_free(needs->next);
    }
    list_free(needs->current);
    g_ptr_array_unref(needs->others);
    g_hash_table_unref(needs->in_snapshots);
    g_ptr_array_unref(needs->unmapped);
    g_ptr_array_unref(needs->devices);
    g_free(needs->pending_error);
    g_free(needs);
}

/* ------------------------------------------------------------------ queries */

GPtrArray *
guest_needs_resources(const GuestNeeds *needs)
{
    const NeedList *lists[] = { needs->current, needs->next };
    GPtrArray *resources = g_ptr_array_new();

    for (int k = 0; k < (needs->next != needs->current ? 2 : 1); k++) {
        for (guint i = 0; i < lists[k]->all->len; i++) {
            const Need *need = lists[k]->all->pdata[i];

            if (need->resource != NULL) {
                g_ptr_array_add(resources, need->resource);
            }
        }
    }
    return resources;
}

GPtrArray *
guest_needs_storages(const GuestNeeds *needs, bool media)
{
    GPtrArray *ids = g_ptr_array_new();

    for (guint i = 0; i < needs->next->all->len; i++) {
        const Need *need = needs->next->all->pdata[i];

        if (need->storage != NULL && need->kind != NEED_KEPT && (need->kind == NEED_MEDIUM) == media
            && !g_ptr_array_find_with_equal_func(ids, need->storage, g_str_equal, NULL)) {
            g_ptr_array_add(ids, need->storage);
        }
    }
    return ids;
}

const char *
guest_needs_backup_storage(const GuestNeeds *needs)
{
    return needs->current->backup_storage;
}

GArray *
guest_needs_local_disks(const GuestNeeds *needs, const GuestNode *node)
{
    GArray *disks = g_array_new(FALSE, FALSE, sizeof(GuestLocalDisk));

    for (guint i = 0; i < needs->next->all->len; i++) {
        const Need *need = needs->next->all->pdata[i];
        const GuestNodeStorage *storage = need->kind == NEED_DISK && need->storage != NULL
                                              ? g_hash_table_lookup(node->storages, need->storage)
                                              : NULL;

        if (storage != NULL && !storage->shared) {
            GuestLocalDisk disk = { need->key, need->volume, need->owned, need->replicate };
            g_array_append_val(disks, disk);
        }
    }
    return disks;
}

const char *
guest_needs_pending_error(const GuestNeeds *needs)
{
    return needs->pending_error;
}

char **
guest_needs_exclusive(const GuestNeeds *needs)
{
    return needs->next->exclusive[0] != NULL ? g_strdupv(needs->next->exclusive) : NULL;
}

guint
guest_needs_disk_count(const GuestNeeds *needs)
{
    guint count = 0;

    for (guint i = 0; i < needs->next->all->len; i++) {
        const Need *need = needs->next->all->pdata[i];

        count += need->kind == NEED_DISK && !q_is_word_of("efidisk0 tpmstate0", need->key);
    }
    return count;
}
