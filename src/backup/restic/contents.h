#pragma once
#include "storage/restic/blobs.h"
#include "storage/restic/core/manifest.h"

/* The files and chunk lists of one backup, compared with its manifest. */

typedef struct {
    GPtrArray *disks;  /* ResticDisk */
    GPtrArray *chunks; /* ResticId *: the complete list of each disk */
    GBytes *config;
    GBytes *firewall; /* (nullable) */

    /* A damaged backup: a chunk whose ID is all zeros is lost, or has lost its position. A lost
     * configuration is replaced by one that has only the disks. */
    GError *damage;    /* (nullable): the first; as in storage/restic/blobs.h */
    GPtrArray *losses; /* char *: what is lost besides chunks, and the consequence */
} ResticContents;

/** restic_contents_load: reads no chunk of a disk. Errors: Q_ERROR_INVALID if the damage leaves
 *  nothing to restore; Q_ERROR_UNSUPPORTED; an outage */
ResticContents *restic_contents_load(const ResticRepository *repository,
                                     const ResticBlobIndex *index, const ResticSnapshot *snapshot,
                                     GError **error);
void restic_contents_free(ResticContents *contents); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ResticContents, restic_contents_free)

/** restic_contents_check_indexed: whether @index has each chunk, with the length that its position
 *  demands. Errors: Q_ERROR_INVALID */
[[nodiscard]] bool restic_contents_check_indexed(const ResticContents *contents,
                                                 const ResticBlobIndex *index, GError **error);
