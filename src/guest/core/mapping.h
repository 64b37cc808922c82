#pragma once
#include "guest/core/config.h"

/*
 * Names for things that each node has in a place of its own: `virtiofs0: share`, `hostpci0:
 * mapping=gpu`, `usb0: mapping=stick`. The files /etc/pve/mapping/{directory,pci,usb}.cfg say
 * where:
 *
 *     share
 *             map node=node1,path=/srv/share
 *             map node=node2,path=/mnt/share
 *
 * Source: Proxmox VE documentation, qm, "Resource Mapping".
 */
typedef struct {
    const char *name; /* as in the path of rights, /mapping/NAME/ID: "dir", "pci", "usb" */
    const char *file; /* "mapping/directory.cfg" */
} GuestMappingKind;

/** guest_mapping_named: (transfer full): the mapping that @value (nullable) of @key names, or NULL.
 *  @kind: (out) (optional) */
char *guest_mapping_named(const char *key, const char *value, const GuestMappingKind **kind);

/* What a mapping is on one node. */
typedef struct GuestMapped {
    char *place; /* a folder; "0000:01:00.0;…"; "1-2.3", or the id of a USB device in any port */
    char *id;    /* (nullable): "8086:1234": what device is meant to be there */

    /* Of a PCI device; all nullable. */
    char *subsystem_id, *iommu_group;
    struct GuestMapped *next; /* another device of the mapping on this node */
} GuestMapped;
void guest_mapped_free(GuestMapped *mapped);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestMapped, guest_mapped_free)

/** GuestMappingRead: (transfer full): the text of @file, "" if there is none; NULL with @error */
typedef char *(*GuestMappingRead)(const char *file, gpointer data, GError **error);

/**
 * guest_mappings_find:
 * @error: of the first that is nothing on @node: Q_ERROR_NOT_FOUND, with the line to write;
 *   Q_ERROR_INVALID: its line makes no sense; or what @read says
 *
 * Returns: (transfer full): key -> GuestMapped: what the mappings that @section names are on @node
 */
GHashTable *guest_mappings_find(const GuestSection *section, const char *node,
                                GuestMappingRead read, gpointer data, GError **error);

/* ------------------------------------------------------------------ editing the files */

typedef struct {
    char *id;
    char *description; /* "" if it has none */
    char **map;        /* "node=node1,path=/srv/share" */
    bool mdev, live;   /* of a PCI mapping; stored without effect */
} GuestMapping;

GuestMapping *guest_mapping_new(const char *id);
void guest_mapping_free(GuestMapping *mapping);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestMapping, guest_mapping_free)

const GuestMappingKind *guest_mapping_kind(const char *name); /* NULL unless dir, pci or usb */

/** guest_mapping_list: (transfer full) (element-type GuestMapping): those in a file's @text */
GPtrArray *guest_mapping_list(const char *text);

/** guest_mapping_replace: (transfer full): @text with @mapping as @id, or without @id if @mapping
 *  is NULL. Other mappings, comments and unknown options stay. */
char *guest_mapping_replace(const char *text, const char *id, const GuestMapping *mapping);

/** guest_mapping_check: validates .map as a user has given it. Errors: Q_ERROR_INVALID */
[[nodiscard]] bool guest_mapping_check(const GuestMappingKind *kind, const GuestMapping *mapping,
                                       GError **error);

/** guest_mapping_property: (transfer full) (nullable): the value of @name in an @entry of .map */
char *guest_mapping_property(const char *entry, const char *name);

guint guest_mapping_count(const GuestMapping *mapping, const char *node); /* of its entries */

/** guest_mapping_without_effect: (transfer full) (nullable): a warning about settings that Quorate
 *  stores but does not use */
char *guest_mapping_without_effect(const GuestMapping *mapping);

/** guest_mapping_attach: adds a device that uses mapping @id. Returns: (transfer full): its key */
char *guest_mapping_attach(const GuestMappingKind *kind, const char *id, GuestSection *section);
