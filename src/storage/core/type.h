#pragma once
#include "storage/core/ability.h"

/* All that code outside a type's plugin knows about the type. type.c has one entry for each type
 * that storage.cfg may name, also for those without a plugin. */

typedef enum {
    STORAGE_LAYOUT_NAMED, /* volumes that we create by name: "vm-100-disk-0" */
    STORAGE_LAYOUT_FILES, /* a directory tree at `path`: "100/vm-100-disk-0.raw" */
    STORAGE_LAYOUT_LUNS,  /* volumes that are created on the server, and have no owner */
} StorageLayout;

/* Who sends a VM's writes to the server. That decides how they are blocked for a suspended VM. */
typedef enum {
    STORAGE_CLIENT_HOST,  /* unknown: whatever the administrator has mounted or attached */
    STORAGE_CLIENT_MOUNT, /* the kernel, on a mount of ours; `path` defaults to /mnt/pve/ID */
    STORAGE_CLIENT_QEMU,
} StorageClient;

typedef enum {
    STORAGE_URING_WORKS,
    STORAGE_URING_NEEDS_DIRECT, /* on its block devices, io_uring hangs in the page cache */
    STORAGE_URING_HANGS,
} StorageUring;

typedef struct {
    StorageAbility ability;
    const char *formats; /* NULL ends a list */
    unsigned of;         /* bits 1 << StorageOf */
} StorageTypeAbility;

typedef struct {
    const char *key;       /* NULL: the type has no secret */
    const char *directory; /* the file is /etc/pve/DIRECTORY/ID + extension */
    const char *extension;
    const char *prefix, *suffix; /* around the value in that file */
    bool is_bare_key;            /* of a Ceph keyring, only the key is stored */
} StorageTypeSecret;

typedef struct {
    const char *type; /* NULL ends the table */

    /* Lists of words, separated by blanks. */
    const char *required; /* keys that must be given, and cannot be changed */
    const char *optional;
    const char *contents;
    const char *formats; /* the default one first */

    const char *standard; /* the default of `content` */
    bool always_shared;
    StorageLayout layout;
    const StorageTypeAbility *abilities; /* (nullable) */
    StorageTypeSecret secret, second_secret;

    StorageClient client;
    bool qemu_fallback;     /* in the lab, QEMU is the client (storage/node/lab_clients.h) */
    const char *server_key; /* (nullable): names the servers, which listen on @port */
    uint16_t port;
    uint16_t more_ports[2];  /* 0: none */
    const char *port_option; /* (nullable): @more_ports are used only with this mount option */

    StorageUring uring;
    bool qemu_manages; /* unless `krbd` is set, QEMU's driver snapshots and resizes open volumes */
    bool needs_long_lock; /* nothing but our lock orders the changes of its metadata */
} StorageType;

extern const StorageType storage_types[];

const StorageType *storage_type_find(const char *type); /* or NULL */
char *storage_type_names(void);                         /* (transfer full): with commas */

/** storage_type_of: never NULL: an unknown type has no abilities and no server. */
const StorageType *storage_type_of(const QSection *section);

/** storage_type_has_image_files: its volumes are files of any image format. */
bool storage_type_has_image_files(const StorageType *type);

/** storage_type_is_host_directory: a directory on a file system that the host has mounted. */
bool storage_type_is_host_directory(const StorageType *type);
