#pragma once
#include <glib.h>

/* The mount points that others may write to, or that may hang. Do not change the arrays. */
typedef struct {
    GPtrArray *shares;
    GPtrArray *fuse;    /* those of other FUSE file systems, whose daemon may hang */
    GPtrArray *private; /* all FUSE mounts without the option allow_other */
} ShareMounts;

/** share_mounts_read: as they are now. It is cheap while no mount changes. */
ShareMounts share_mounts_read(void);

void share_mounts_clear(ShareMounts *mounts);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ShareMounts, share_mounts_clear)
