#pragma once
#include "base/error.h"

/*
 * Keeps Corosync startable although the cluster's corosync.conf is not: an older release, or a node
 * with another Corosync, may have accepted it. These functions block; one thread calls them at a
 * time.
 */
typedef struct {
    int64_t began_ms; /* the first observation; zero the struct to begin */
    bool has_run;     /* Corosync has responded since then */
    char *failed;     /* (nullable): a file that passes its test, but with which it did not start */
    int64_t expected; /* the config_version of the last cfs_fallback_expect_start() */
} CfsFallback;

/** cfs_fallback_expect_start: Corosync is restarted with @text, and has as long as after a boot */
void cfs_fallback_expect_start(CfsFallback *fallback, const char *text);

/** cfs_fallback_observe: saves the host's file @present, at @path, if Corosync started with it.
 *  Returns: whether Corosync runs */
bool cfs_fallback_observe(CfsFallback *fallback, const char *path, const char *present);

/**
 * cfs_fallback_choose:
 * @present: (nullable): the host's file
 *
 * Returns: (transfer full): @wanted, unless Corosync cannot start with it, but with @present or the
 *   saved file, and that has the same nodes, votes and addresses
 */
char *cfs_fallback_choose(const CfsFallback *fallback, const char *wanted, const char *present);
