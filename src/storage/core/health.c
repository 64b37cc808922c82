#include "storage/core/health.h"
#include "base/property_string.h"
#include "storage/core/mount_table.h"

enum { FAILURES_TO_LOSE = 2, SUCCESSES_TO_RETURN = 2 };

static StorageState
next_state(const StorageHealth *health, StorageProbe probe)
{
    switch (probe) {
    case STORAGE_PROBE_BROKEN:
        return STORAGE_LOST;
    case STORAGE_PROBE_FAILED:
        return health->failures >= FAILURES_TO_LOSE ? STORAGE_LOST : health->state;
    case STORAGE_PROBE_DELAYED:
        return health->state == STORAGE_OK ? STORAGE_SLOW : health->state;
    case STORAGE_PROBE_OK:
    case STORAGE_PROBE_SLOW:
        break;
    }
    if (health->state == STORAGE_LOST && health->successes < SUCCESSES_TO_RETURN) {
        return STORAGE_LOST;
    }
    return probe == STORAGE_PROBE_SLOW ? STORAGE_SLOW : STORAGE_OK;
}

bool
storage_health_note(StorageHealth *health, StorageProbe probe, int64_t now_s)
{
    bool good = probe == STORAGE_PROBE_OK || probe == STORAGE_PROBE_SLOW;

    if (probe != STORAGE_PROBE_DELAYED) {
        health->failures = good ? 0 : health->failures + 1;
        health->successes = good ? health->successes + 1 : 0;
    }
    StorageState next = next_state(health, probe);
    if (next == health->state) {
        return false;
    }
    health->state = next;
    health->since_s = now_s;
    return true;
}

const char *
storage_state_name(StorageState state)
{
    static const char *const names[] = { "unknown", "ok", "slow", "lost" };

    return names[state];
}

bool
storage_path_is_remote(const char *mountinfo, const char *path)
{
    g_auto(MountEntry) mount = { 0 };

    return mount_table_find(mountinfo, path, &mount)
           && !q_is_word_of("ext2 ext3 ext4 xfs btrfs zfs f2fs bcachefs tmpfs overlay", mount.type);
}
