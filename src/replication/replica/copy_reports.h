#pragma once
#include "cfs/client/client.h"

/*
 * The status keys in which the nodes describe their copies (status.h, diverged.h). Status keys are
 * kept only in memory, so each node also saves those of all nodes in a local file.
 */
typedef struct CopyReports CopyReports;

/** copy_reports_new: each key is read when it is first needed. @cfs must outlive the result. */
CopyReports *copy_reports_new(CfsClient *cfs, GError **error);
void copy_reports_free(CopyReports *reports);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CopyReports, copy_reports_free)

const GPtrArray *copy_reports_nodes(const CopyReports *reports); /* the members' names, sorted */
bool copy_reports_is_online(const CopyReports *reports, const char *node);

/** copy_reports_live: (nullable): borrowed: the @key of @node, if it is online and has one. */
JsonObject *copy_reports_live(CopyReports *reports, const char *node, const char *key);

/** copy_reports_last: borrowed: the last known @key of @node; empty if there is none. */
JsonObject *copy_reports_last(CopyReports *reports, const char *node, const char *key);

/** copy_reports_seen_s: the last time at which @node is known to have been online; 0: none. */
int64_t copy_reports_seen_s(CopyReports *reports, const char *node);

/** copy_reports_save: updates the file at once if a node or a copy has come or gone, and at most
 *  once a minute for other changes. */
bool copy_reports_save(CopyReports *reports, GError **error);

/** copy_reports_publish: sets this node's status @key, unless it has the value @text. */
void copy_reports_publish(CfsClient *cfs, const char *key, const char *text);
