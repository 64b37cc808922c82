#include "ops/ha/files.h"
#include <string.h>
#include "base/round_trip.h"
#include "base/sorted.h"
#include "cfs/client/queries.h"
#include "cluster/corosync_conf.h"

void
ha_sections_free(HaSections *sections)
{
    if (sections != NULL) {
        q_section_config_free(sections->config);
        g_free(sections);
    }
}

HaSections *
ha_sections_read(CfsClient *cfs, const char *path, GError **error)
{
    uint64_t version = CFS_ABSENT;
    g_autofree char *text = cfs_read_or_empty(cfs, path, &version, error);

    if (text == NULL) {
        return NULL;
    }
    HaSections *sections = g_new0(HaSections, 1);
    sections->path = path;
    sections->config = q_section_config_parse(text);
    sections->version = version;
    return sections;
}

static bool
add_sections(const HaSections *sections, CfsTxn *txn, GError **error)
{
    g_autofree char *text = q_section_config_checked_text(sections->config, error);

    if (text == NULL) {
        return false;
    }
    cfs_txn_if_version(txn, sections->path, sections->version);
    cfs_txn_write(txn, sections->path, text);
    return true;
}

bool
ha_make_folder(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, "ha", &cause);

    if (entries != NULL || !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return true; /* whatever else is wrong shows when it is written to */
    }
    g_clear_error(&cause);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_mkdir(txn, "ha");
    if (cfs_txn_commit(cfs, txn, NULL, &cause) || g_error_matches(cause, Q_ERROR, Q_ERROR_EXISTS)) {
        return true;
    }
    return q_propagate_error(error, &cause);
}

QSection *
ha_find_resource(const HaSections *resources, const char *sid, GError **error)
{
    QSection *section = q_section_config_find(resources->config, strchr(sid, ':') + 1);

    /* Ids are unique whatever the kind: of ct:100 and vm:100 there is one at most. */
    if (section != NULL && strncmp(q_section_type(section), sid, strlen("vm")) == 0) {
        return section;
    }
    q_set_error(
        error, Q_ERROR_NOT_FOUND,
        "no such resource '%s'; list them with ha-manager config, or add it: ha-manager add %s",
        sid, sid);
    return NULL;
}

GPtrArray *
ha_cluster_nodes(CfsClient *cfs, GHashTable **online, GError **error)
{
    g_autofree char *text = cfs_read(cfs, "corosync.conf", NULL, NULL, NULL);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    if (online != NULL) {
        *online = cfs_online_nodes(cfs);
    }
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    if (conf == NULL) {
        g_ptr_array_add(names, g_strdup(cfs_client_node(cfs)));
        if (online != NULL) {
            g_hash_table_add(*online, g_strdup(cfs_client_node(cfs)));
        }
        return names;
    }
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    for (guint i = 0; i < nodes->len; i++) {
        g_ptr_array_add(names, g_strdup(g_array_index(nodes, CorosyncNode, i).name));
    }
    g_ptr_array_sort(names, q_strcmp_ptr);
    return names;
}

bool
ha_check_node(CfsClient *cfs, const char *parameter, const char *node, bool is_online,
              GError **error)
{
    g_autoptr(GHashTable) online = NULL;
    g_autoptr(GPtrArray) nodes = ha_cluster_nodes(cfs, is_online ? &online : NULL, NULL);

    if (!g_ptr_array_find_with_equal_func(nodes, node, g_str_equal, NULL)) {
        return q_error_blame(error, parameter, "no such cluster node '%s'", node);
    }
    return !is_online || g_hash_table_contains(online, node)
           || q_error_blame(error, parameter, "node '%s' is offline", node);
}

static char *
append_line(const char *text, gpointer line, GError **error)
{
    bool open_end = text[0] != '\0' && text[strlen(text) - 1] != '\n';

    return g_strdup_printf("%s%s%s\n", text, open_end ? "\n" : "", (const char *)line);
}

bool
ha_queue_commands(CfsClient *cfs, const char *const *lines, GError **error)
{
    g_autofree char *text = g_strjoinv("\n", (char **)lines);

    for (const char *const *line = lines; *line != NULL; line++) {
        if (!q_line_round_trips("command", *line, error)) {
            return false;
        }
    }
    return ha_make_folder(cfs, error)
           && cfs_modify(cfs, HA_COMMANDS_FILE, append_line, text, error);
}

bool
ha_queue_command(CfsClient *cfs, const char *line, GError **error)
{
    return ha_queue_commands(cfs, (const char *const[]){ line, NULL }, error);
}

/* Returns: (transfer full): @list without @sid, which it may name by its number. NULL: it has none
 */
static char *
without_resource(const char *list, const char *sid)
{
    g_auto(GStrv) sids = q_split_list(list);
    g_autoptr(GString) rest = g_string_new(NULL);
    const char *number = g_str_has_prefix(sid, "vm:") ? sid + strlen("vm:") : sid;
    bool found = false;

    for (char **each = sids; *each != NULL; each++) {
        if (strcmp(*each, sid) == 0 || strcmp(*each, number) == 0) {
            found = true;
        } else {
            g_string_append_printf(rest, "%s%s", rest->len > 0 ? "," : "", *each);
        }
    }
    return found ? g_strdup(rest->str) : NULL;
}

/* The lines below a broken header belong to no rule, until the header is corrected. */
static bool
purge_stray_lines(HaSections *rules, const char *sid)
{
    g_autofree char *text = q_section_config_text(rules->config);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    bool changed = false;

    for (char **line = lines; *line != NULL; line++) {
        if (strstr(*line, strchr(sid, ':') + 1) == NULL) {
            continue;
        }
        g_autofree char *alone = g_strconcat("node-affinity: stray\n\t", *line, NULL);
        g_autoptr(QSectionConfig) parsed = q_section_config_parse(alone);
        const char *list = q_section_get(q_section_config_find(parsed, "stray"), "resources", "");
        g_autofree char *rest = without_resource(list, sid);

        if (rest != NULL) {
            g_autofree char *old = *line;

            *line = g_strdup_printf("%.*s%sresources %s", (int)strspn(old, " \t"), old,
                                    *rest != '\0' ? "" : "# ", *rest != '\0' ? rest : sid);
            changed = true;
        }
    }
    if (changed) {
        g_autofree char *purged = g_strjoinv("\n", lines);

        q_section_config_free(rules->config);
        rules->config = q_section_config_parse(purged);
    }
    return changed;
}

/* Takes @sid out of every rule. Returns: whether anything changed. */
static bool
purge_rules(HaSections *rules, const char *sid)
{
    g_autoptr(GPtrArray) empty = g_ptr_array_new_with_free_func(g_free);
    GPtrArray *sections = q_section_config_sections(rules->config);
    bool changed = false;

    for (guint i = 0; i < sections->len; i++) {
        QSection *rule = sections->pdata[i];
        g_autofree char *rest = without_resource(q_section_get(rule, "resources", ""), sid);

        if (rest == NULL) {
            continue;
        }
        changed = true;
        q_section_set(rule, "resources", rest);
        if (*rest == '\0') {
            g_ptr_array_add(empty, g_strdup(q_section_id(rule)));
        }
    }
    for (guint i = 0; i < empty->len; i++) {
        q_section_config_remove(rules->config, empty->pdata[i]);
    }
    return purge_stray_lines(rules, sid) || changed;
}

bool
ha_forget_resource(CfsClient *cfs, const char *sid, bool purge, GError **error)
{
    g_autoptr(HaSections) resources = ha_sections_read(cfs, HA_RESOURCES_FILE, error);
    g_autoptr(HaSections) rules =
        resources != NULL ? ha_sections_read(cfs, HA_RULES_FILE, error) : NULL;

    if (rules == NULL || ha_find_resource(resources, sid, error) == NULL) {
        return false;
    }
    q_section_config_remove(resources->config, strchr(sid, ':') + 1);
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    /* In one update, so that no rule names a service that is gone. */
    return add_sections(resources, txn, error)
           && (!purge || !purge_rules(rules, sid) || add_sections(rules, txn, error))
           && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

bool
ha_purge_rules(CfsClient *cfs, const char *sid, GError **error)
{
    g_autoptr(HaSections) rules = ha_sections_read(cfs, HA_RULES_FILE, error);

    if (rules == NULL || !purge_rules(rules, sid)) {
        return rules != NULL;
    }
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    return add_sections(rules, txn, error)
           && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

HaStatus *
ha_status_read(CfsClient *cfs)
{
    g_autofree char *text = cfs_read(cfs, "ha/manager_status", NULL, NULL, NULL);
    HaStatus *status = ha_status_parse(text, NULL);

    return status != NULL ? status : ha_status_new(); /* without a master nobody is anywhere yet */
}
