#include <stdio.h>
#include <string.h>
#include "guest/config/host.h"
#include "guest/core/volumes.h"
#include "guest/device/cpu.h"
#include "guest/device/devices.h"
#include "guest/device/resources.h"
#include "guest/migrate/migrate.h"
#include "storage/core/type.h"
#include "storage/medium.h"
#include "storage/node/disk_fault_record.h"
#include "storage/volume/volume.h"

/* The checks of needs/needs.h for a real migration: the source runs those that follow from
 * configuration files, and the target looks up its own host resources. */

bool
guest_snapshots_stream(StorageSet *set, const char *volume, const char *targetstorage)
{
    g_autofree char *here = g_strndup(volume, strcspn(volume, ":"));
    g_autofree char *there = guest_storage_there(targetstorage, here);

    return storage_streams(set, volume, there);
}

bool
guest_snapshots_go(StorageSet *set, const char *volume, const char *targetstorage)
{
    g_autofree char *here = g_strndup(volume, strcspn(volume, ":"));
    g_autofree char *there = guest_storage_there(targetstorage, here);
    const QSection *section = storage_set_section(set, there, NULL);
    g_autofree char *image = g_strconcat(there, ":100/vm-100-disk-0.qcow2", NULL);
    g_autofree char *path = storage_path(set, image, NULL, NULL, NULL, NULL);

    return storage_snapshot_by_qemu(set, volume)
           && (strcmp(here, there) == 0
               || (section != NULL && storage_type_has_image_files(storage_type_of(section))
                   && (path == NULL || path[0] == '/'))); /* else only QEMU can write there */
}

static void
add_blockers(GPtrArray *reasons, const GPtrArray *obstacles)
{
    for (guint i = 0; i < obstacles->len; i++) {
        const GuestObstacle *obstacle = obstacles->pdata[i];

        if (guest_obstacle_blocks(obstacle)
            && !g_ptr_array_find_with_equal_func(reasons, obstacle->text, g_str_equal, NULL)) {
            g_ptr_array_add(reasons, g_strdup(obstacle->text));
        }
    }
}

static void
add_disk_faults(GPtrArray *reasons, uint32_t vmid, DiskUse use)
{
    g_autoptr(GPtrArray) faults = disk_fault_record_list(vmid);

    for (guint i = 0; i < faults->len; i++) {
        const DiskFault *fault = faults->pdata[i];

        if ((fault->blocks & use) != 0) {
            g_ptr_array_add(reasons, g_strdup(fault->text));
        }
    }
}

/* Without the option `shared`, the migration would copy such a disk onto itself. */
static void
add_unflagged_share(GPtrArray *reasons, StorageSet *set, const GuestFile *file, const char *target,
                    const char *targetstorage)
{
    g_autoptr(GPtrArray) volumes = guest_disks_owned(file->config, file->vmid);

    for (guint i = 0; i < volumes->len; i++) {
        const char *volume = volumes->pdata[i];
        g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
        g_autofree char *there = guest_storage_there(targetstorage, id);
        const Storage *storage = storage_get(set, id, nullptr);

        if (storage != nullptr && !storage_is_shared(storage) && strcmp(id, there) == 0
            && !guest_volume_is_cloudinit(volume)
            && storage_is_same_on(set, id, storage_set_node(set), target)) {
            g_ptr_array_add(reasons,
                            g_strdup_printf("storage '%s' is the same directory on both nodes, so "
                                            "nothing needs to be copied: mark it with 'pvesm set "
                                            "%s --shared 1'",
                                            id, id));
            return;
        }
    }
}

GPtrArray *
guest_migrate_obstacles(CfsClient *cfs, StorageSet *set, const GuestFile *file, const char *target,
                        GuestMigrationOptions options)
{
    GPtrArray *reasons = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GuestNode) here = guest_node_read(cfs, set, cfs_client_node(cfs), false);
    g_autoptr(GuestNode) there = guest_node_read(cfs, set, target, false);
    g_autoptr(GError) error = NULL;

    if (strcmp(here->name, target) == 0) {
        g_ptr_array_add(reasons, g_strdup_printf("the VM is already on node '%s'", target));
    }
    options.source = here;
    g_autoptr(GPtrArray) obstacles = guest_needs_check_migration(needs, there, &options);
    add_blockers(reasons, obstacles);
    add_unflagged_share(reasons, set, file, target, options.targetstorage);
    add_disk_faults(reasons, file->vmid,
                    options.running ? DISK_USE_MIGRATION : DISK_USE_OFFLINE_MIGRATION);
    g_autoptr(GHashTable) mapped =
        guest_devices_mapped(cfs, guest_config_main(file->config), target, &error);
    if (mapped == NULL) {
        g_ptr_array_add(reasons, g_strdup(error->message));
    }
    return reasons;
}

/* What the VM runs with, whatever its configuration says by now. */
static void
check_running(const GuestHost *host, const char *machine, bool kvm, GPtrArray *reasons)
{
    const char *version = strrchr(machine, '-');
    int major = 0, minor = 0;

    if (version != NULL && sscanf(version, "-%d.%d", &major, &minor) == 2
        && (major > host->newest_major
            || (major == host->newest_major && minor > host->newest_minor))) {
        g_ptr_array_add(
            reasons, g_strdup_printf("its QEMU is too old for machine '%s': upgrade it", machine));
    }
    if (kvm && !host->kvm) {
        g_ptr_array_add(reasons, g_strdup("the VM runs with KVM, which does not work there"));
    }
}

static void
check_hibernated(const GuestHost *host, const GuestSection *section, GuestNode *node,
                 GPtrArray *reasons)
{
    const char *saved = guest_get(section, "runningcpu");
    g_autoptr(GError) why = NULL;

    if (saved == NULL || g_strcmp0(guest_get(section, "lock"), "suspended") != 0) {
        return;
    }
    g_autofree char *cpu = guest_cpu_continue(
        host->node, section, saved, host->kvm && guest_get_bool(section, "kvm", true), &why);
    if (cpu == NULL) {
        g_ptr_array_add(reasons, g_strdup(why->message));
    }
    guest_node_ignore_configured_cpu(node);
}

GPtrArray *
guest_migrate_obstacles_here(CfsClient *cfs, const GuestFile *file, const char *machine,
                             const char *nets_mtu, bool kvm)
{
    GPtrArray *reasons = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GError) error = NULL;
    g_autoptr(StorageSet) set = storage_set_read(cfs, &error);
    GuestHost host = { 0 };

    if (set == NULL || !guest_host_look(cfs_client_node(cfs), &host, &error)) {
        g_ptr_array_add(reasons, g_strdup(error->message));
        return reasons;
    }
    g_autoptr(GuestNeeds) needs = guest_needs_new(file->config, file->vmid);
    g_autoptr(GuestNode) node = guest_node_probe(cfs, set, needs);
    node->facts.cpus = host.cpus;
    if (machine != NULL) {
        guest_host_net_obstacles(guest_config_main(file->config), nets_mtu, reasons);
        check_running(&host, machine, kvm, reasons);
        guest_node_ignore_configured_cpu(node); /* the source checks the one that the VM has */
    } else {
        check_hibernated(&host, guest_config_main(file->config), node, reasons);
        node->facts.qemu_major = host.newest_major;
        node->facts.qemu_minor = host.newest_minor;
    }
    g_autoptr(GPtrArray) obstacles = guest_needs_check_host(needs, node, machine != NULL);
    add_blockers(reasons, obstacles);
    return reasons;
}
