#pragma once
#include "api/method.h"
#include "base/section_config.h"
#include "ha/core/status.h"

#define HA_RESOURCES_FILE "ha/resources.cfg"
#define HA_RULES_FILE "ha/rules.cfg"
#define HA_COMMANDS_FILE "ha/crm_commands"

/* One file of sections, read to be shown or changed. */
typedef struct {
    const char *path;
    QSectionConfig *config; /* empty if the file is not there */
    uint64_t version;
    char *digest; /* SHA-1 hex of the text */
} HaSections;

void ha_sections_free(HaSections *sections);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HaSections, ha_sections_free)
HaSections *ha_sections_read(CfsClient *cfs, const char *path, GError **error);

/** ha_sections_warn: of lines that nobody understands, to who lists the file. */
void ha_sections_warn(ApiCall *call, const HaSections *sections);

/** ha_sections_check_digest: @digest (nullable). Errors: Q_ERROR_CONFLICT "detected modified …" */
bool ha_sections_check_digest(const HaSections *sections, const char *digest, GError **error);

/** ha_sections_add: adds the new text of @sections to @txn, on condition of the version read. */
void ha_sections_add(const HaSections *sections, CfsTxn *txn);

/** ha_make_folder: a cluster that never had a service has no folder ha/. */
bool ha_make_folder(CfsClient *cfs, GError **error);

/** ha_sections_write: Errors: as cfs_txn_commit() */
bool ha_sections_write(const HaSections *sections, CfsClient *cfs, GError **error);

/** ha_sid_parse: "vm:100", "ct:100" or "100". Returns: (transfer full): "vm:100"; NULL with
 * Q_ERROR_INVALID that blames `sid`. @vmid is optional. */
char *ha_sid_parse(const char *text, uint32_t *vmid, GError **error);

/** ha_full_sids: (transfer full): each service of the comma-separated @list in full: "100" is
 *  "vm:100". Errors: blames `resources` */
char *ha_full_sids(const char *list, GError **error);

/** ha_find_resource: the section of @sid in ha/resources.cfg. Errors: Q_ERROR_NOT_FOUND, with the
 * way in */
QSection *ha_find_resource(const HaSections *resources, const char *sid, GError **error);

/** ha_guest_node: (transfer full): whose folder the guest's configuration stands in; NULL with
 *  Q_ERROR_NOT_FOUND */
char *ha_guest_node(CfsClient *cfs, const char *sid, GError **error);

/** ha_cluster_nodes: (transfer full) (element-type utf8): as configured, sorted. @online (out)
 *  (optional) (transfer full): a set of names */
GPtrArray *ha_cluster_nodes(ApiCall *call, CfsClient *cfs, GHashTable **online, GError **error);

/** ha_fence_device_on: (transfer full): a tested device by which @node has power now; NULL: none
 * says so */
char *ha_fence_device_on(CfsClient *cfs, const char *node);

/** ha_fence_rows: appends a status row for each of @nodes: its power devices, tested or not. */
void ha_fence_rows(CfsClient *cfs, GPtrArray *nodes, JsonArray *rows);

/**
 * ha_request_move:
 * @action: "migrate" or "relocate"
 * @error: Q_ERROR_INVALID blames `node` if a rule keeps @sid from it
 *
 * Returns: (transfer full): the answer of the API: `comigrated-resources` go along; if there are
 *   `blocking-resources`, which it is to be apart from, the master was not asked
 */
JsonObject *ha_request_move(ApiCall *call, CfsClient *cfs, const char *action, const char *sid,
                            const char *node, GError **error);

/** ha_move_obstacles: adds to @reasons (element-type utf8) all for which ha_request_move() would
 * not ask the master. */
void ha_move_obstacles(ApiCall *call, CfsClient *cfs, const char *sid, const char *node,
                       GPtrArray *reasons);

/** ha_move_blockers: (transfer full): rows of `sid` and `cause`: whom rules keep apart from @sid on
 *  @node, and @sid itself if a rule keeps it from that node. None for a guest without rules. */
JsonArray *ha_move_blockers(ApiCall *call, CfsClient *cfs, const char *sid, const char *node);

/** ha_apart_text: (transfer full): says that @other keeps @sid from @node */
char *ha_apart_text(const char *sid, const char *other, const char *node);

/** ha_kept_with: (transfer full): the services that rules keep together with @sid */
JsonArray *ha_kept_with(ApiCall *call, CfsClient *cfs, const char *sid);

/** ha_put_companions: adds to each of @places, by its `node`, the `comigrated-resources` that rules
 *  would take there along with @sid. */
void ha_put_companions(ApiCall *call, CfsClient *cfs, const char *sid, JsonArray *places);

/** ha_forget_resource: takes @sid out of HA, and with @purge out of every rule: together.
 *  Errors: Q_ERROR_NOT_FOUND */
bool ha_forget_resource(CfsClient *cfs, const char *sid, bool purge, GError **error);

/** ha_takes_requests: whether the master would do what is asked of @sid, and not drop it: while HA
 * is disarmed, and for a service in error. Errors: the way out */
bool ha_takes_requests(CfsClient *cfs, const char *sid, GError **error);

/** ha_queue_command: appends a line to the master's queue. */
bool ha_queue_command(CfsClient *cfs, const char *line, GError **error);

/** ha_section_json: the keys of @section; @numbers and @booleans (nullable) %NULL-terminated. */
JsonObject *ha_section_json(const QSection *section, const char *const *numbers,
                            const char *const *booleans);

/** ha_delete_keys: removes each of @keys from @section. Errors: blames `delete`. */
bool ha_delete_keys(ApiCall *call, QSection *section, char **keys, const char *const *known,
                    GError **error);
