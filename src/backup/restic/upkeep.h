#pragma once
#include "base/section_config.h"
#include "runner/runner.h"

/* The verification of each repository of a storage, in a task. A repository that fails does not
 * keep the others from their turn. compaction.h uses the same options. */

#define RESTIC_COMPACT_PATH "/nodes/{node}/storage/{storage}/compact"
#define RESTIC_COMPACT_TASK "compact"

typedef struct {
    CfsClient *cfs;
    const QSection *section;
    uint32_t vmid;       /* 0: all */
    bool full;           /* a verification reads all data, not the next thirtieth */
    bool removes_damage; /* a verification begins with restic_salvage() */
    void (*say)(const char *line, gpointer data);
    void (*warn)(const char *line, gpointer data);
    gpointer data;
} ResticUpkeep;

/** restic_verify: repairs the index, and records each result. A failed repository takes no backup
 *  until a verification of all its data has passed (B7). */
[[nodiscard]] bool restic_verify(const ResticUpkeep *upkeep, GError **error);

extern const JobRow restic_upkeep_job; /* starts the nightly and the weekly tasks */
