#pragma once

/* The values that a plugin shares with the callers of volume/stage.h. */

/* What a stage that builds on a base does to the volume's later snapshots. */
typedef enum {
    STORAGE_STAGE_SEPARATE, /* snapshots do not depend on the volume, and stay */
    STORAGE_STAGE_IN_PLACE, /* they stay, but one that is taken during a stream fails that stream */
    STORAGE_STAGE_REPLACES, /* the volume loses them */
} StorageStageMode;

typedef struct {
    const char *base; /* (nullable): one of storage_first_snapshots(); later ones are removed */
    const char *snapshot;
    bool is_rest; /* the stream is from storage_send_rest() */
} StorageStream;
