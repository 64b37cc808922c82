#pragma once
#include "history/core/log.h"
#include "validate/validate.h"

/* Finds the revision at which a problem of a file appeared, by validating earlier versions. */

typedef struct {
    const char *path;
    const ConfigProblem *problem;

    /* The result, borrowed from the log: the change, possibly of another file, before which the
     * problem did not exist. `after` is NULL if that is not known. */
    HistoryChange cause;
} ConfigOrigin;

/**
 * config_find_origins:
 * @tree: the present files. It is left with earlier versions of them.
 * @origins: (element-type ConfigOrigin): all problems of a file, or none, and next to each other
 * @deadline_ms: monotonic; older causes then stay unknown
 */
void config_find_origins(ConfigTree *tree, const HistoryLog *log, GArray *origins,
                         int64_t deadline_ms);
