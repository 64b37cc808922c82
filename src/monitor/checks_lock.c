#include <string.h>
#include "guest/core/restore_lock.h"
#include "guest/operation/operation.h"
#include "monitor/checks.h"

enum { LOCKED_MS = 20 * 1000 };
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
add_lock(NotifyFindings *findings, const char *node, const char *vmid, const char *lock)
{
    g_autofree char *key = g_strconcat(PREFIX, node, "/", vmid, NULL);
    g_autofree char *title = g_strdup_printf(
        "VM %s on node '%s' is locked (%s), and no task is working on it", vmid, node, lock);
    g_autofree char *end = g_strdup_printf("VM %s is no longer locked", vmid);
    g_autofree char *body =
        strcmp(lock, "rollback") == 0 ? g_strdup_printf(
            "%s.\nIts disks may be partly rolled back. Repeat: qm rollback %s "
            "SNAPSHOT\nIf its last task restored diverged data, repeat that instead.\n",
            title, vmid)
        : strcmp(lock, GUEST_LOCK_LIVE_RESTORE) == 0
            ? g_strdup_printf("%s.\nIts disks are not completely restored. If it is stopped, run: "
                              "qm start %s\nOtherwise its last task names the cause.\n",
                              title, vmid)
            : g_strdup_printf("%s.\nCheck its last task, then run: qm unlock %s\n", title, vmid);
    NotifyEvent *event = notify_event_new("vm-locked", node, NOTIFY_WARNING, title, body);

    notify_event_set_field(event, "vmid", vmid);
    notify_findings_add(findings, key, LOCKED_MS, 0, event, end);
}

static void
check_vm(const MonitorCluster *cluster, const Tasks *tasks, const char *place,
         NotifyFindings *findings)
{
    g_auto(GStrv) parts = g_strsplit(place, "/", 2);
    const char *node = parts[0], *id = node != NULL ? parts[1] : NULL;
    guint64 vmid;

    if (id == NULL || !g_ascii_string_to_unsigned(id, 10, 1, G_MAXUINT32, &vmid, NULL)) {
        return;
    }
    g_autoptr(GError) error = NULL;
    g_autoptr(GuestFile) file = guest_file_read(cluster->cfs, node, (uint32_t)vmid, &error);
    g_autofree char *key = g_strconcat(PREFIX, place, NULL);
    const char *lock = file != NULL ? guest_get(guest_config_main(file->config), "lock") : NULL;

    if (file == NULL && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        notify_findings_unknown(findings, key);
    }
    if (lock == NULL || strcmp(lock, "suspended") == 0) {
        return;
    }
    if (!g_hash_table_contains(tasks->busy, id) && !g_hash_table_contains(tasks->busy, node)
        && !(tasks->is_cloning && strcmp(lock, "clone") == 0)) {
        add_lock(findings, node, id, lock);
    } else if (cluster->reported != NULL && json_object_has_member(cluster->reported, key)) {
        notify_findings_unknown(findings, key); /* it is still locked */
    }
}

bool
monitor_check_locks(const MonitorCluster *cluster, NotifyFindings *findings)
{
    g_autoptr(GHashTable) failed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) busy = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GList) reported =
        cluster->reported != NULL ? json_object_get_members(cluster->reported) : NULL;
    Tasks tasks = { .failed = failed, .busy = busy };

    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);

        if (node->online) {
            read_tasks(cluster, node->name, &tasks);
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
        check_vm(cluster, &tasks, place->data, findings);
    }
    return true;
}

/* ------------------------------------------------------------------ journals */

static void
add_unfinished(NotifyFindings *findings, const char *node, const char *vmid, const char *title)
{
    g_autofree char *key = g_strdup_printf("unfinished/%s/%s/%u", node, vmid, g_str_hash(title));
    NotifyEvent *event = notify_event_new("vm-unfinished", node, NOTIFY_WARNING, title, title);

    notify_event_set_field(event, "vmid", vmid);
    notify_findings_add(findings, key, 0, 0, event, title);
}

static void
add_waiting(const MonitorCluster *cluster, const char *node, NotifyFindings *findings)
{
    g_autoptr(GPtrArray) files = cfs_list(cluster->cfs, EFFECT_DIR, NULL);

    for (guint i = 0; files != NULL && i < files->len; i++) {
        const char *vmid = ((const CfsEntry *)files->pdata[i])->name;
        g_autofree char *path = g_build_filename(EFFECT_DIR, vmid, NULL);
        g_autofree char *text = cfs_read(cluster->cfs, path, NULL, NULL, NULL);
        g_autoptr(GPtrArray) effects = effects_parse(text != NULL ? text : "");

        for (guint n = 0; n < effects->len; n++) {
            const Effect *effect = effects->pdata[n];

            if (g_strcmp0(effect->node, node) == 0 && effect_reserves(effect, effect->volume)) {
                g_autofree char *title = g_strdup_printf(
                    "VM %s: '%s' is left from an operation on node '%s', which is offline", vmid,
                    effect->volume, node);
                add_unfinished(findings, node, vmid, title);
            }
        }
    }
}

bool
monitor_check_operations(const MonitorCluster *cluster, NotifyFindings *findings)
{
    for (guint i = 0; i < cluster->nodes->len; i++) {
        const MonitorNode *node = &g_array_index(cluster->nodes, MonitorNode, i);
        g_autoptr(JsonNode) list =
            node->online ? monitor_status(cluster, node->name, OPERATION_STATUS_KEY) : NULL;
        JsonArray *rows = q_json_rows(list);

        for (guint n = 0; rows != NULL && n < json_array_get_length(rows); n++) {
            JsonObject *row = json_array_get_object_element(rows, n);
            g_autofree char *vmid = g_strdup_printf("%u", (unsigned)q_json_int(row, "vmid", 0));

            add_unfinished(findings, node->name, vmid, q_json_string(row, "text", ""));
        }
        if (!node->online) {
            add_waiting(cluster, node->name, findings);
        }
    }
    return true;
}
