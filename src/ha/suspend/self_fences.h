#pragma once
#include "base/json.h"
#include "ha/core/model/event.h"
#include "sys/paths.h"

/*
 * What this node did when it lost its HA lease, kept across a reset (S58): a file with one JSON
 * object per line, {"time", "boot", "event", "text"}. A thread of its own writes and syncs it.
 */
#define HA_SELF_FENCES_FILE Q_STATE_DIR "/self-fences"

typedef struct HaSelfFences HaSelfFences;

/** ha_self_fences_open: logs the reason of a reset that ended the previous boot, once. */
HaSelfFences *ha_self_fences_open(const char *path, const char *boot);
void ha_self_fences_close(HaSelfFences *fences); /* NULL is fine */

void ha_self_fence_record(HaSelfFences *fences, const HaEvent *event); /* never waits */

/** ha_self_fences_read: (transfer full): the newest entries, oldest first. */
JsonArray *ha_self_fences_read(const char *path);
