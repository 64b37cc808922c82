#pragma once
#include "base/json.h"

/*
 * Each release has a format version: the options, stored data and messages that it understands.
 * Release 0.N.0 has version N. A cluster commits one cluster version, which rises when all its
 * members run a release with a higher format version, and never falls. Whatever is new in version
 * N is used only in a cluster of version N. This module has the rules and their messages.
 */
#define FORMAT_VERSION 6
/* The oldest release that may run beside this one. No cluster counts as older, whatever it stored.
 */
#define FORMAT_VERSION_OLDEST (FORMAT_VERSION - 1)
#define FORMAT_VERSION_UNREPORTED 4 /* at most, of a node that reports none */

/** format_version_of: @release: "0.5.0", or "0.5.0+format6" for a build between two releases.
 *  Returns: 0 if @release has neither form */
int format_version_of(const char *release);

/**
 * format_version_check_node:
 * @cluster_version: the committed version
 * @format: of the release that @node runs
 * @error: Q_ERROR_UNSUPPORTED with the steps to upgrade, if @node cannot run in that cluster
 *   beside this build
 */
[[nodiscard]] bool format_version_check_node(int cluster_version, const char *node, int format,
                                             GError **error);

typedef struct {
    char *node;
    int format; /* 0: unknown, as the node is offline */
} MemberFormat;

/* A cluster as one node sees it. */
typedef struct {
    int version;
    GArray *members; /* MemberFormat, of each node in corosync.conf */
} ClusterVersion;

ClusterVersion *cluster_version_new(int version);
void cluster_version_add(ClusterVersion *cluster, const char *node, int format);
void cluster_version_free(ClusterVersion *cluster);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ClusterVersion, cluster_version_free)

JsonObject *cluster_version_json(const ClusterVersion *cluster); /* (transfer full) */
ClusterVersion *cluster_version_from_json(JsonObject *object);

/** cluster_version_holders: the members that keep the cluster below @version, as
 *  "node2 (release 0.5.0), node3 (offline)". Returns: (transfer full) (nullable): NULL if none */
char *cluster_version_holders(const ClusterVersion *cluster, int version);

/** cluster_version_check: @what: for the message, e.g. "the option 'reboot_wait'".
 *  @error: Q_ERROR_UNSUPPORTED with those members, if the cluster is below @version */
[[nodiscard]] bool cluster_version_check(const ClusterVersion *cluster, int version,
                                         const char *what, GError **error);

/** cluster_version_check_member: format_version_check_node(), unless @node is offline or unknown */
[[nodiscard]] bool cluster_version_check_member(const ClusterVersion *cluster, const char *node,
                                                GError **error);

/** cluster_version_refusals: (transfer full) (element-type utf8): the message of
 *  cluster_version_check_member() for each member that fails it */
GPtrArray *cluster_version_refusals(const ClusterVersion *cluster);
