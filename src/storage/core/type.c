#include "storage/core/type.h"
#include <string.h>
#include "base/property_string.h"

#define C (1 << STORAGE_OF_CURRENT)
#define S (1 << STORAGE_OF_SNAPSHOT)
#define T (1 << STORAGE_OF_TEMPLATE)

/* clang-format off */
#define CEPH_SERVERS .server_key = "monhost", .port = 6789, .more_ports = { 3300, 6800 }

static const StorageTypeAbility file_abilities[] = {
    { STORAGE_CAN_SNAPSHOT,  "qcow2",          C },
    { STORAGE_CAN_CLONE,     "raw qcow2 vmdk", T },
    { STORAGE_CAN_TEMPLATE,  "raw qcow2 vmdk", C },
    { STORAGE_CAN_COPY,      "raw qcow2 vmdk", C | T },
    { STORAGE_CAN_COPY,      "qcow2",          S },
    { STORAGE_CAN_RENAME,    "raw qcow2 vmdk", C },
    { STORAGE_CAN_RESIZE,    "raw qcow2",      C },
    { STORAGE_CAN_SPARSE,    "raw qcow2 vmdk", C },
    { 0 },
};

static const StorageTypeAbility btrfs_abilities[] = {
    { STORAGE_CAN_SNAPSHOT,  "raw qcow2",      C },
    { STORAGE_CAN_CLONE,     "raw",            C | S | T },
    { STORAGE_CAN_TEMPLATE,  "raw",            C },
    { STORAGE_CAN_COPY,      "raw qcow2 vmdk", C | T },
    { STORAGE_CAN_COPY,      "raw qcow2",      S },
    { STORAGE_CAN_RENAME,    "raw qcow2 vmdk", C },
    { STORAGE_CAN_RESIZE,    "raw qcow2",      C },
    { STORAGE_CAN_SPARSE,    "raw qcow2 vmdk", C },
    { STORAGE_CAN_REPLICATE, "raw",            C },
    { 0 },
};

static const StorageTypeAbility zfspool_abilities[] = {
    { STORAGE_CAN_SNAPSHOT,  "raw",            C },
    { STORAGE_CAN_CLONE,     "raw",            T },
    { STORAGE_CAN_TEMPLATE,  "raw",            C },
    { STORAGE_CAN_COPY,      "raw",            C | S | T },
    { STORAGE_CAN_RENAME,    "raw",            C },
    { STORAGE_CAN_RESIZE,    "raw",            C },
    { STORAGE_CAN_SPARSE,    "raw",            C },
    { STORAGE_CAN_REPLICATE, "raw",            C },
    { 0 },
};

static const StorageTypeAbility thin_abilities[] = {
    { STORAGE_CAN_SNAPSHOT,  "raw",            C },
    { STORAGE_CAN_CLONE,     "raw",            S | T },
    { STORAGE_CAN_TEMPLATE,  "raw",            C },
    { STORAGE_CAN_COPY,      "raw",            C | S | T },
    { STORAGE_CAN_RENAME,    "raw",            C },
    { STORAGE_CAN_RESIZE,    "raw",            C },
    { STORAGE_CAN_SPARSE,    "raw",            C },
    { 0 },
};

static const StorageTypeAbility lvm_abilities[] = {
    { STORAGE_CAN_COPY,      "raw",            C },
    { STORAGE_CAN_RENAME,    "raw",            C },
    { STORAGE_CAN_RESIZE,    "raw",            C },
    { 0 },
};

static const StorageTypeAbility lun_abilities[] = {
    { STORAGE_CAN_COPY,      "raw",            C },
    { 0 },
};

const StorageType storage_types[] = {
    {
        .type = "dir",
        .required = "path",
        .optional = "bwlimit content-dirs create-base-path create-subdirs format is_mountpoint "
                    "max-protected-backups mkdir preallocation prune-backups shared "
                    "snapshot-as-volume-chain trusted",
        .contents = "images rootdir vztmpl iso backup snippets import none",
        .standard = "images,rootdir", .formats = "raw qcow2 vmdk subvol",
        .layout = STORAGE_LAYOUT_FILES, .abilities = file_abilities,
    },
    {
        .type = "btrfs",
        .required = "path",
        .optional = "create-base-path create-subdirs format is_mountpoint max-protected-backups "
                    "mkdir nocow preallocation prune-backups shared trusted",
        .contents = "images rootdir vztmpl iso backup snippets import none",
        .standard = "images,rootdir", .formats = "raw subvol",
        .layout = STORAGE_LAYOUT_FILES, .abilities = btrfs_abilities,
    },
    {
        .type = "nfs", .always_shared = true,
        .required = "export path server",
        .optional = "bwlimit content-dirs create-base-path create-subdirs format "
                    "max-protected-backups mkdir options preallocation prune-backups "
                    "snapshot-as-volume-chain trusted",
        .contents = "images rootdir vztmpl iso backup snippets import",
        .standard = "images", .formats = "raw qcow2 vmdk",
        .layout = STORAGE_LAYOUT_FILES, .abilities = file_abilities,
        .client = STORAGE_CLIENT_MOUNT, .qemu_fallback = true, .server_key = "server", .port = 2049,
        .more_ports = { 111 }, .port_option = "vers=3",
    },
    {
        .type = "cifs", .always_shared = true,
        .required = "path server share",
        .optional = "bwlimit content-dirs create-base-path create-subdirs domain format "
                    "max-protected-backups mkdir options password preallocation prune-backups "
                    "smbversion snapshot-as-volume-chain subdir trusted username",
        .contents = "images rootdir vztmpl iso backup snippets import",
        .standard = "images", .formats = "raw qcow2 vmdk",
        .layout = STORAGE_LAYOUT_FILES, .abilities = file_abilities, .uring = STORAGE_URING_HANGS,
        .client = STORAGE_CLIENT_MOUNT, .server_key = "server", .port = 445,
        .secret = { "password", "priv/storage", ".pw", "password=", "\n" }, /* for mount -o credentials= */
    },
    {
        .type = "cephfs", .always_shared = true,
        .required = "path",
        .optional = "bwlimit content-dirs format fs-name fuse keyring max-protected-backups monhost "
                    "options preallocation prune-backups subdir trusted username",
        .contents = "images vztmpl iso backup snippets import",
        .standard = "backup", .formats = "raw qcow2 vmdk",
        .layout = STORAGE_LAYOUT_FILES, .abilities = file_abilities, .uring = STORAGE_URING_HANGS,
        .client = STORAGE_CLIENT_MOUNT, CEPH_SERVERS,
        .secret = { "keyring", "priv/ceph", ".secret", "", "\n", .is_bare_key = true },
    },
    {
        .type = "zfspool",
        .required = "pool",
        .optional = "blocksize bwlimit mountpoint sparse",
        .contents = "images rootdir",
        .standard = "images,rootdir", .formats = "raw subvol",
        .abilities = zfspool_abilities,
    },
    {
        .type = "zfs", .always_shared = true,
        .required = "blocksize iscsiprovider pool portal target",
        .optional = "bwlimit comstar_hg comstar_tg lio_tpg nowritecache sparse zfs-base-path",
        .contents = "images",
        .standard = "images", .formats = "raw",
        .client = STORAGE_CLIENT_QEMU, .server_key = "portal", .port = 3260, .more_ports = { 22 },
    },
    {
        .type = "lvm",
        .required = "vgname",
        .optional = "base bwlimit format saferemove saferemove-stepsize saferemove_throughput "
                    "shared snapshot-as-volume-chain tagged_only",
        .contents = "images rootdir",
        .standard = "images", .formats = "raw",
        .abilities = lvm_abilities, .uring = STORAGE_URING_HANGS, .needs_long_lock = true,
    },
    {
        .type = "lvmthin",
        .required = "thinpool vgname",
        .optional = "bwlimit",
        .contents = "images rootdir",
        .standard = "images,rootdir", .formats = "raw",
        .abilities = thin_abilities, .needs_long_lock = true,
    },
    {
        .type = "iscsi", .always_shared = true,
        .required = "portal target",
        .optional = "bwlimit password username",
        .contents = "images none",
        .standard = "images", .formats = "raw",
        .layout = STORAGE_LAYOUT_LUNS, .abilities = lun_abilities, .uring = STORAGE_URING_HANGS,
        .client = STORAGE_CLIENT_QEMU, .server_key = "portal", .port = 3260,
        .secret = { "password", "priv/storage", ".pw", "", "" }, /* QEMU reads the whole file */
    },
    {
        .type = "iscsidirect", .always_shared = true,
        .required = "portal target",
        .optional = "bwlimit password username",
        .contents = "images none",
        .standard = "images", .formats = "raw",
        .layout = STORAGE_LAYOUT_LUNS, .abilities = lun_abilities,
        .client = STORAGE_CLIENT_QEMU, .server_key = "portal", .port = 3260,
        .secret = { "password", "priv/storage", ".pw", "", "" }, /* QEMU reads the whole file */
    },
    {
        .type = "rbd", .always_shared = true,
        .required = "",
        .optional = "authsupported bwlimit data-pool keyring krbd monhost namespace pool username",
        .contents = "images rootdir",
        .standard = "images", .formats = "raw",
        .abilities = thin_abilities, .uring = STORAGE_URING_NEEDS_DIRECT, .qemu_manages = true,
        .client = STORAGE_CLIENT_QEMU, CEPH_SERVERS,
        .secret = { "keyring", "priv/ceph", ".keyring", "", "\n" },
    },
    {
        .type = "pbs", .always_shared = true,
        .required = "datastore server",
        .optional = "encryption-key fingerprint master-pubkey max-protected-backups namespace "
                    "password port prune-backups username",
        .contents = "backup",
        .standard = "backup", .formats = "",
        .server_key = "server", .port = 8007,
        .secret = { "password", "priv/storage", ".pw", "", "\n" },
    },
    {
        .type = "restic", .always_shared = true,
        .required = "repository",
        .optional = "append-only bucket-lookup bwlimit max-protected-backups password password-saved "
                    "prune-backups read-only region server-secret username",
        .contents = "backup",
        .standard = "backup", .formats = "",
        .secret = { "password", "priv/storage", ".pw", "", "\n" },
        .second_secret = { "server-secret", "priv/storage", ".secret", "", "\n" },
    },
    {
        .type = "esxi",
        .required = "server",
        .optional = "fingerprint password port shared skip-cert-verification username",
        .contents = "import",
        .standard = "import", .formats = "",
        .server_key = "server", .port = 443,
        .secret = { "password", "priv/storage", ".pw", "", "\n" },
    },
    { NULL },
};
/* clang-format on */

const StorageType *
storage_type_find(const char *type)
{
    for (const StorageType *row = storage_types; row->type != NULL; row++) {
        if (strcmp(row->type, type) == 0) {
            return row;
        }
    }
    return NULL;
}

char *
storage_type_names(void)
{
    GString *names = g_string_new(NULL);

    for (const StorageType *row = storage_types; row->type != NULL; row++) {
        g_string_append_printf(names, "%s%s", names->len > 0 ? ", " : "", row->type);
    }
    return g_string_free(names, FALSE);
}

const StorageType *
storage_type_of(const QSection *section)
{
    static const StorageType unknown = { "", "", "", "", "", "" };
    const StorageType *type = storage_type_find(q_section_type(section));

    return type != NULL ? type : &unknown;
}

bool
storage_type_has_image_files(const StorageType *type)
{
    return type->layout == STORAGE_LAYOUT_FILES && q_is_word_of(type->formats, "qcow2");
}

bool
storage_type_is_host_directory(const StorageType *type)
{
    return type->layout == STORAGE_LAYOUT_FILES && type->client == STORAGE_CLIENT_HOST;
}
