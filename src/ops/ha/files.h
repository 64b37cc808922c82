#pragma once
#include "base/section_config.h"
#include "cfs/client/client.h"
#include "cfs/client/queries.h"
#include "ha/core/model/status.h"

/* The files in /etc/pve/ha, as commands and tasks read and write them. */

#define HA_RESOURCES_FILE "ha/resources.cfg"
#define HA_RULES_FILE "ha/rules.cfg"
#define HA_GROUPS_FILE "ha/groups.cfg"
#define HA_COMMANDS_FILE "ha/crm_commands"

/* One file of sections, read to be shown or changed. */
typedef struct {
    const char *path;
    QSectionConfig *config; /* empty if the file is not there */
    uint64_t version;
} HaSections;

void ha_sections_free(HaSections *sections);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaSections, ha_sections_free)
HaSections *ha_sections_read(CfsClient *cfs, const char *path, GError **error);

/** ha_make_folder: a cluster that never had a service has no folder ha/. */
bool ha_make_folder(CfsClient *cfs, GError **error);

/** ha_find_resource: the section of @sid in ha/resources.cfg. Errors: Q_ERROR_NOT_FOUND, with the
 * way in */
QSection *ha_find_resource(const HaSections *resources, const char *sid, GError **error);

/** ha_cluster_nodes: (transfer full) (element-type utf8): as configured, sorted. @online (out)
 *  (optional) (transfer full): a set of names */
GPtrArray *ha_cluster_nodes(CfsClient *cfs, GHashTable **online, GError **error);

/** ha_check_node: whether @node is configured and, if @is_online, online. Errors: blames @parameter
 */
[[nodiscard]] bool ha_check_node(CfsClient *cfs, const char *parameter, const char *node,
                                 bool is_online, GError **error);

/** ha_forget_resource: takes @sid out of HA, and with @purge out of every rule: together.
 *  Errors: Q_ERROR_NOT_FOUND */
bool ha_forget_resource(CfsClient *cfs, const char *sid, bool purge, GError **error);

/** ha_purge_rules: takes @sid, which is not an HA resource, out of every rule. */
bool ha_purge_rules(CfsClient *cfs, const char *sid, GError **error);

/** ha_queue_command: appends a line to the master's queue. */
bool ha_queue_command(CfsClient *cfs, const char *line, GError **error);

/** ha_queue_commands: appends @lines, NULL-terminated, in one update. */
bool ha_queue_commands(CfsClient *cfs, const char *const *lines, GError **error);

/** ha_status_read: (transfer full): the CRM's status; empty if there is none yet */
HaStatus *ha_status_read(CfsClient *cfs);
