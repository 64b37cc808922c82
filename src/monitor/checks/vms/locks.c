#include <string.h>
#include "monitor/checks/table.h"
#include "guest/core/restore_lock.h"
#include "guest/operation/operation.h"

#define PREFIX "locked/"

/* Reading every VM's configuration would cost too much. A lock is left only by a task that has
 * failed, so the nodes' task lists name the VMs to look at. */
typedef struct {
    GHashTable *failed; /* "NODE/VMID" */
    GHashTable *busy;   /* VM IDs, and the nodes of tasks that may work on any VM */
    bool is_cloning;    /* a clone's task has the ID of its source, and locks its target */
} Tasks;

static void
read_tasks(const MonitorCluster *cluster, const char *node, Tasks *tasks)
{
    g_autoptr(JsonNode) list = monitor_status(cluster, node, "tasklist");
    JsonArray *rows =
        list != NULL && JSON_NODE_HOLDS_ARRAY(list) ? json_node_get_array(list) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonNode *element = json_array_get_element(rows, i);

        if (!JSON_NODE_HOLDS_OBJECT(element)) {
            continue;
        }
        JsonObject *task = json_node_get_object(element);
        const char *id = q_json_string(task, "id", ""), *type = q_json_string(task, "type", "");
        const char *status = q_json_string(task, "status", NULL);

        if (status == NULL) {
            bool is_for_many = id[0] == '\0' && strcmp(type, "vzdump") == 0;

            tasks->is_cloning = tasks->is_cloning || strcmp(type, "qmclone") == 0;
            g_hash_table_add(tasks->busy, g_strdup(is_for_many ? node : id));
        } else if (strcmp(status, "OK") != 0) {
            g_hash_table_add(tasks->failed, g_strconcat(node, "/", id, NULL));
        }
    }
}

static void
check_vm(Survey *survey, const Tasks *tasks, const char *place)
{
    g_auto(GStrv) parts = g_strsplit(place, "/", 2);
    const char *node = parts[0], *id = node != NULL ? parts[1] : NULL;
    guint64 vmid;

    if (id == NULL || !g_ascii_string_to_unsigned(id, 10, 1, G_MAXUINT32, &vmid, NULL)) {
        return;
    }
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(survey->cfs, node, (uint32_t)vmid, &error);
    g_autofree char *key = g_strconcat(PREFIX, place, NULL);
    const char *lock = file != NULL ? guest_get(guest_config_main(file->config), "lock") : NULL;

    if (file == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        survey_unknown(survey, "%s", key);
    }
    if (lock == NULL || strcmp(lock, "suspended") == 0) {
        return;
    }
    if (!g_hash_table_contains(tasks->busy, id) && !g_hash_table_contains(tasks->busy, node)
        && !(tasks->is_cloning && strcmp(lock, "clone") == 0)) {
        FOUND(survey,
              g_str_equal(lock, "rollback")                ? FINDING_VM_LOCKED_IN_ROLLBACK
              : g_str_equal(lock, GUEST_LOCK_LIVE_RESTORE) ? FINDING_VM_LOCKED_IN_RESTORE
                                                           : FINDING_VM_LOCKED,
              .vmid = (uint32_t)vmid, .node = node, .name = lock);
    } else if (survey->reported != NULL && json_object_has_member(survey->reported, key)) {
        survey_unknown(survey, "%s", key); /* it is still locked */
    }
}

void
check_locks(Survey *survey)
{
    g_autoptr(GHashTable) failed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) busy = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GList) reported =
        survey->reported != NULL ? json_object_get_members(survey->reported) : NULL;
    Tasks tasks = { .failed = failed, .busy = busy };

    MONITOR_EACH_NODE (survey->cluster, node) {
        if (node->online) {
            read_tasks(survey->cluster, node->name, &tasks);
        }
    }
    /* A task list keeps only the newest tasks. */
    for (GList *key = reported; key != NULL; key = key->next) {
        if (g_str_has_prefix(key->data, PREFIX)) {
            g_hash_table_add(failed, g_strdup((const char *)key->data + strlen(PREFIX)));
        }
    }
    g_autoptr(GList) places = g_hash_table_get_keys(failed);
    for (GList *place = places; place != NULL; place = place->next) {
        check_vm(survey, &tasks, place->data);
    }
}

/* ------------------------------------------------------------------ journals */

static void
add_waiting(Survey *survey, const char *node)
{
    g_autoptr(GPtrArray) files = cfs_list(survey->cfs, EFFECT_DIR, NULL);

    for (guint i = 0; files != NULL && i < files->len; i++) {
        const char *vmid = ((const CfsEntry *)files->pdata[i])->name;
        g_autofree char *path = g_build_filename(EFFECT_DIR, vmid, NULL);
        g_autofree char *text = cfs_read(survey->cfs, path, NULL, NULL, NULL);
        g_autoptr(GPtrArray) effects = effects_parse(text != NULL ? text : "");

        for (guint n = 0; n < effects->len; n++) {
            const Effect *effect = effects->pdata[n];

            if (g_strcmp0(effect->node, node) == 0 && effect_reserves(effect, effect->volume)) {
                FOUND(survey, FINDING_VM_UNFINISHED_OFFLINE, .node = node, .volume = effect->volume,
                      .vmid = (uint32_t)g_ascii_strtoull(vmid, nullptr, 10));
            }
        }
    }
}

void
check_operations(Survey *survey)
{
    MONITOR_EACH_NODE (survey->cluster, node) {
        g_autoptr(JsonNode) list =
            node->online ? monitor_status(survey->cluster, node->name, OPERATION_STATUS_KEY) : NULL;
        JsonArray *rows = q_json_rows(list);

        for (guint n = 0; rows != NULL && n < json_array_get_length(rows); n++) {
            JsonObject *row = json_array_get_object_element(rows, n);

            FOUND(survey, FINDING_VM_UNFINISHED, .vmid = (uint32_t)q_json_int(row, "vmid", 0),
                  .node = node->name, .reason = q_json_string(row, "text", ""));
        }
        if (!node->online) {
            add_waiting(survey, node->name);
        }
    }
}
