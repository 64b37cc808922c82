#include <stdio.h>
#include <string.h>
#include "guest/core/drive.h"
#include "guest/core/mapping.h"
#include "guest/core/qemu_args.h"
#include "guest/core/volumes.h"
#include "guest/devices.h"
#include "guest/host.h"
#include "guest/migrate/migrate.h"
#include "storage/volume.h"

/* Why a guest cannot go to a node: all reasons, not only the first. */

static void
add(GPtrArray *reasons, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    g_ptr_array_add(reasons, g_strdup_vprintf(format, args));
    va_end(args);
}

/* What has a mapping the other node may have too, but no running guest can take it there. */
static void
check_devices(const GuestSection *section, bool running, GPtrArray *reasons)
{
    g_autoptr(GPtrArray) local = guest_local_devices(section);

    for (guint i = local->len; !running && i-- > 0;) {
        g_autofree char *mapping =
            guest_mapping_named(local->pdata[i], guest_get(section, local->pdata[i]), NULL);

        if (mapping != NULL) {
            g_ptr_array_remove_index(local, i);
        }
    }
    if (local->len > 0) {
        g_ptr_array_add(local, NULL);
        g_autofree char *list = g_strjoinv(", ", (char **)local->pdata);
        add(reasons, "can't migrate VM which uses local devices: %s", list);
    }
}

void
guest_migrate_mapping_obstacles(CfsClient *cfs, const GuestConfig *config, const char *target,
                                GPtrArray *reasons)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GHashTable) mapped =
        guest_devices_mapped(cfs, guest_config_main(config), target, &error);

    if (mapped == NULL) {
        add(reasons, "%s", error->message);
    }
}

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
               || (section != NULL && q_is_word_of("dir nfs cifs", q_section_type(section))
                   && (path == NULL || path[0] == '/'))); /* else only QEMU can write there */
}

/* Why the snapshots of @volume stay here; NULL: they do not. */
static const char *
why_snapshots_stay(StorageSet *set, const char *volume, const char *pairs, bool running)
{
    if (guest_snapshots_stream(set, volume, pairs)) {
        return NULL;
    }
    return running                                  ? GUEST_SNAPSHOTS_ONLINE
           : guest_snapshots_go(set, volume, pairs) ? NULL
                                                    : "its snapshots would stay here";
}

static void
check_drive(StorageSet *set, const GuestDrive *drive, const char *target, const char *pairs,
            const GuestConfig *config, bool running, GPtrArray *reasons)
{
    const char *file = guest_drive_file(drive);
    const char *colon = strchr(file, ':');
    g_autoptr(GError) error = NULL;

    if (strcmp(file, "cdrom") == 0) {
        add(reasons, "can't migrate local cdrom drive '%s'", drive->id);
        return;
    }
    if (guest_drive_is_empty(drive)) {
        return;
    }
    if (colon == NULL || file[0] == '/') {
        if (!q_property_bool(drive->options, "shared", false)) {
            add(reasons, "can't migrate local disk '%s': local file/device", file);
        }
        return;
    }
    g_autofree char *id = g_strndup(file, colon - file);
    Storage *storage = storage_get(set, id, &error);
    /* What both nodes reach stays where it is. */
    g_autofree char *there = storage != NULL && !storage_is_shared(storage) && !drive->cdrom
                                 ? guest_storage_there(pairs, id)
                                 : g_strdup(id);
    if (storage == NULL || !storage_available_on(set, there, target, &error)) {
        g_autofree char *missing =
            error == NULL ? g_strdup_printf("storage '%s' is not available there", there) : NULL;
        add(reasons, "%s: %s", drive->id, missing != NULL ? missing : error->message);
    } else if (strcmp(there, id) != 0 && !storage_check_makes_images(set, there, &error)) {
        add(reasons, "%s: %s", drive->id, error->message);
    } else if (!storage_is_shared(storage) && drive->cdrom && !guest_drive_is_cloudinit(drive)) {
        add(reasons, "can't migrate local disk '%s': local cdrom image", file);
    } else if (!storage_is_shared(storage) && !drive->cdrom
               && guest_volume_in_snapshots(config, file)) {
        const char *why = why_snapshots_stay(set, file, pairs, running);
        if (why != NULL) {
            add(reasons, "can't migrate local disk '%s': %s; or delete its snapshots", file, why);
        }
    }
}

/* Returns: (transfer full): the files of @present (nullable), to which others can be added */
static GHashTable *
files_of(GPtrArray *present)
{
    GHashTable *files = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; present != NULL && i < present->len; i++) {
        g_hash_table_add(files, g_strdup(guest_drive_file(present->pdata[i])));
    }
    return files;
}

/* Volumes of snapshots that are none of @present, which check_drive() has seen: what they hold is
 * in the snapshots. */
static void
check_snapshots(StorageSet *set, const GuestConfig *config, GPtrArray *present, const char *pairs,
                bool running, GPtrArray *reasons)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    g_autoptr(GHashTable) seen = files_of(present);

    for (guint i = 0; i < names->len; i++) {
        g_autoptr(GPtrArray) images = guest_images(guest_config_snapshot(config, names->pdata[i]));

        for (guint k = 0; k < images->len; k++) {
            const char *volume = ((GuestImage *)images->pdata[k])->volume;
            g_autofree char *id = g_strndup(volume, strcspn(volume, ":"));
            Storage *storage = storage_get(set, id, NULL);

            if (storage == NULL || storage_is_shared(storage)
                || !g_hash_table_add(seen, g_strdup(volume))) {
                continue;
            }
            const char *why = why_snapshots_stay(set, volume, pairs, running);
            if (why != NULL) {
                add(reasons, "can't migrate local disk '%s' of snapshot '%s': %s; or delete it",
                    volume, (char *)names->pdata[i], why);
            }
        }
    }
}

/* Media that only a snapshot names: after a rollback there the guest would miss them. */
static void
check_media(StorageSet *set, const GuestConfig *config, GPtrArray *present, GPtrArray *reasons)
{
    g_autoptr(GPtrArray) names = guest_config_snapshots(config);
    g_autoptr(GHashTable) seen = files_of(present);

    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];
        g_autoptr(GPtrArray) drives = guest_drives(guest_config_snapshot(config, name), NULL);

        for (guint k = 0; drives != NULL && k < drives->len; k++) {
            const GuestDrive *drive = drives->pdata[k];
            const char *file = guest_drive_file(drive);
            g_autofree char *id = g_strndup(file, strcspn(file, ":"));
            Storage *storage = strchr(file, ':') != NULL ? storage_get(set, id, NULL) : NULL;

            if (!drive->cdrom || guest_drive_is_cloudinit(drive)
                || !g_hash_table_add(seen, g_strdup(file))) {
                continue;
            }
            if (strcmp(file, "cdrom") == 0) {
                add(reasons, "can't migrate local cdrom drive '%s' of snapshot '%s'", drive->id,
                    name);
            } else if (storage != NULL && !storage_is_shared(storage)) {
                add(reasons, "can't migrate local disk '%s' of snapshot '%s': local cdrom image",
                    file, name);
            }
        }
    }
}

GPtrArray *
guest_migrate_obstacles(StorageSet *set, const GuestConfig *config, const char *source,
                        const char *target, const char *targetstorage, bool running, bool forced)
{
    GPtrArray *reasons = g_ptr_array_new_with_free_func(g_free);
    const GuestSection *section = guest_config_main(config);
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) drives = guest_drives(section, &error);

    if (strcmp(source, target) == 0) {
        add(reasons, "the guest is on node '%s' already", target);
    }
    if (!forced) {
        check_devices(section, running, reasons);
    }
    if (drives == NULL) {
        add(reasons, "%s", error->message);
    }
    for (guint i = 0; drives != NULL && i < drives->len; i++) {
        check_drive(set, drives->pdata[i], target, targetstorage, config, running, reasons);
    }
    check_snapshots(set, config, drives, targetstorage, running, reasons);
    check_media(set, config, drives, reasons);
    return reasons;
}

GPtrArray *
guest_migrate_obstacles_here(const GuestConfig *config, const char *machine, const char *nets_mtu,
                             bool kvm, bool running)
{
    GPtrArray *reasons = g_ptr_array_new_with_free_func(g_free);
    const GuestSection *section = guest_config_main(config);
    g_autoptr(GError) error = NULL;
    GuestHost host = { 0 };

    guest_host_net_obstacles(section, nets_mtu, reasons);
    if (!guest_host_look("this node", &host, &error)) {
        add(reasons, "%s", error->message);
        return reasons;
    }
    if (guest_get_int(section, "sockets", 1) * guest_get_int(section, "cores", 1) > host.cpus) {
        add(reasons, "it has %d CPUs only", host.cpus);
    }
    const char *version = machine != NULL ? strrchr(machine, '-') : NULL;
    int major = 0, minor = 0;
    if (version != NULL && sscanf(version, "-%d.%d", &major, &minor) == 2
        && (major > host.newest_major
            || (major == host.newest_major && minor > host.newest_minor))) {
        add(reasons, "its QEMU is too old for machine '%s': upgrade it", machine);
    }
    if (running && kvm && !host.kvm) {
        add(reasons, "KVM, with which the guest runs, does not work there");
    }
    return reasons;
}
