#pragma once
#include "base/error.h"

/*
 * Writes a directory tree as a stream in the format zip or tar.zst. It never seeks.
 * Sources: PKWARE's APPNOTE.TXT 6.3, and POSIX's pax interchange format.
 */
typedef struct Bundle Bundle;

typedef enum : uint8_t { BUNDLE_ZIP, BUNDLE_TAR_ZST } BundleFormat;

typedef struct {
    const char *path; /* relative, in any encoding */
    uint32_t mode;    /* with the type, as st_mode */
    uint32_t uid, gid;
    uint64_t size_bytes; /* of a regular file */
    uint64_t device;     /* st_rdev */
    int64_t mtime_s;
    const char *target; /* of a symbolic link; in tar also of a hard link, for any other type */
    GHashTable *xattrs; /* (nullable): name → GBytes; only tar stores them */
} BundleEntry;

typedef bool (*BundleOutput)(gpointer data, const void *bytes, size_t length, GError **error);

Bundle *bundle_new(BundleFormat format, BundleOutput output, gpointer data);
void bundle_free(Bundle *bundle);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Bundle, bundle_free)

/** bundle_add: begins an entry. Sockets are left out, and zip also leaves out devices and FIFOs.
 *  For a regular file that is not a hard link, bundle_write() must then get all of its bytes. */
bool bundle_add(Bundle *bundle, const BundleEntry *entry, GError **error);
bool bundle_write(Bundle *bundle, const void *bytes, size_t length, GError **error);
[[nodiscard]] bool bundle_finish(Bundle *bundle, GError **error);
