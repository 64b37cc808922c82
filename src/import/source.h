#pragma once
#include "base/json.h"

/* The files of another cluster's /etc/pve, in memory. Paths are relative to it. */
typedef struct {
    GHashTable *files; /* path -> GBytes */
    size_t read_bytes, read_entries;
    JsonObject *manifest; /* of an archive of `pvecm backup`; else NULL */
} ImportSource;

ImportSource *import_source_new(void);
void import_source_free(ImportSource *source);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportSource, import_source_free)

/** import_source_read: @path: an archive, a config.db, or a copy of /etc/pve. It is not changed.
 *  Errors: Q_ERROR_INVALID if it is none of these, or has something that /etc/pve cannot hold */
ImportSource *import_source_read(const char *path, GError **error);

char *import_source_text(const ImportSource *source,
                         const char *path); /* (transfer full), or NULL */
void import_source_set(ImportSource *source, const char *path, const char *text);

/** import_source_match: (transfer container) (element-type utf8): the sorted paths that match the
 *  shell pattern @pattern, in which `*` also matches a slash */
GPtrArray *import_source_match(const ImportSource *source, const char *pattern);

typedef struct {
    uint32_t vmid;
    bool is_vm; /* else a container */
    char node[256];
} ImportGuest;

/** import_guest_path: whether @path is the configuration of a VM or container */
bool import_guest_path(const char *path, ImportGuest *guest);
