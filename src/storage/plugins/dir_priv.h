#pragma once
#include "storage/core/volume_id.h"
#include "storage/files/files.h"
#include "storage/plugins/plugin.h"

/*
 * Images and other files in folders, for every type that keeps them so (dir, nfs, btrfs): dir.c
 * names, lists and makes them, dir_images.c works on those that exist.
 */

char *dir_volume_path(const QSection *section, const FileVolume *parsed);
bool dir_make_folder(Files *files, const char *path, GError **error);

/** dir_free_name: the lowest number that no image of the guest has, with whatever extension:
 *  "vm-100-disk-0.raw" */
char *dir_free_name(Files *files, const char *folder, uint32_t vmid, const char *format,
                    GError **error);
[[nodiscard]] bool dir_check_wanted(const char *wanted, const char *format, GError **error);

bool dir_list(const QSection *section, const char *content, uint32_t vmid, GPtrArray *volumes,
              GError **error);
char *dir_path(const QSection *section, const char *name, char **format, uint32_t *vmid,
               char **content, GError **error);
StorageVolume *dir_stat(const QSection *section, const char *name, GError **error);
char *dir_reserve(const QSection *section, uint32_t vmid, const char *wanted, const char *format,
                  uint64_t size_bytes, GError **error);
bool dir_make(const QSection *section, const char *name, const char *format, uint64_t size_bytes,
              GError **error);
bool dir_free(const QSection *section, const char *name, GError **error);

bool dir_snapshots(const QSection *section, const char *name, GPtrArray *found, GError **error);
bool dir_snapshot(const QSection *section, const char *name, const char *snapshot, GError **error);
bool dir_snapshot_remove(const QSection *section, const char *name, const char *snapshot,
                         GError **error);
bool dir_rollback(const QSection *section, const char *name, const char *snapshot, GError **error);
bool dir_resize(const QSection *section, const char *name, uint64_t size_bytes, GError **error);
char *dir_make_template(const QSection *section, const char *name, GError **error);
char *dir_clone(const QSection *section, const char *name, const char *snapshot, uint32_t vmid,
                GError **error);
char *dir_rename(const QSection *section, const char *name, uint32_t vmid, const char *wanted,
                 GError **error);
char *dir_open_snapshot(const QSection *section, const char *name, const char *snapshot,
                        char **inside, GError **error);

/* The members of a StoragePlugin that all types with plain image files share. */
#define DIR_VOLUME_METHODS                                                                         \
    .list = dir_list, .path = dir_path, .stat = dir_stat, .reserve = dir_reserve,                  \
    .make = dir_make, .free = dir_free, .snapshots = dir_snapshots, .snapshot = dir_snapshot,      \
    .snapshot_remove = dir_snapshot_remove, .rollback = dir_rollback, .resize = dir_resize,        \
    .make_template = dir_make_template, .clone = dir_clone, .rename = dir_rename,                  \
    .open_snapshot = dir_open_snapshot
