#include "monitor/checks/table.h"
#include "guest/core/restore_lock.h"
#include "guest/operation/operation.h"

#define PREFIX "locked/"

typedef struct {
    GHashTable *nodes; /* the online ones that have published their tasks */
    GHashTable *busy;  /* VM IDs, and the nodes of backups that may work on any VM */
    bool is_cloning;   /* a clone's task has the ID of its source, and locks its target */
} Tasks;

static void
read_tasks(const MonitorCluster *cluster, const char *node, Tasks *tasks)
{
    g_autoptr(JsonNode) list = monitor_status(cluster, node, "tasklist");
    JsonArray *rows = q_json_rows(list);

    if (rows == nullptr) {
        return;
    }
    g_hash_table_add(tasks->nodes, (gpointer)node);
    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *task = json_array_get_object_element(rows, i);
        const char *id = q_json_string(task, "id", ""), *type = q_json_string(task, "type", "");

        if (!json_object_has_member(task, "status")) {
            bool is_for_many = id[0] == '\0' && g_str_equal(type, "vzdump");

            tasks->is_cloning = tasks->is_cloning || g_str_equal(type, "qmclone");
            g_hash_table_add(tasks->busy, g_strdup(is_for_many ? node : id));
        }
    }
}

/* Reads the file again, because a task may have ended since the VM was listed. */
static void
check_vm(Survey *survey, const Tasks *tasks, const char *node, uint32_t vmid)
{
    g_autoptr(GError) error = nullptr;
    g_autoptr(GuestFile) file = guest_file_read(survey->cfs, node, vmid, &error);
    g_autofree char *id = g_strdup_printf("%u", vmid);
    g_autofree char *key = g_strconcat(PREFIX, node, "/", id, nullptr);
    const char *lock = file ? guest_get(guest_config_main(file->config), "lock") : nullptr;

    if (file == nullptr && !g_error_matches(error, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        survey_unknown(survey, "%s", key);
    }
    /* The node itself removes the temporary VM of a rehearsal. */
    if (lock == nullptr || q_is_word_of("suspended " GUEST_LOCK_REHEARSAL, lock)) {
        return;
    }
    if (g_hash_table_contains(tasks->nodes, node) && !g_hash_table_contains(tasks->busy, id)
        && !(g_hash_table_contains(tasks->busy, node) && g_str_equal(lock, "backup"))
        && !(tasks->is_cloning && g_str_equal(lock, "clone"))) {
        FOUND(survey,
              g_str_equal(lock, "rollback")                ? FINDING_VM_LOCKED_IN_ROLLBACK
              : g_str_equal(lock, GUEST_LOCK_LIVE_RESTORE) ? FINDING_VM_LOCKED_IN_RESTORE
                                                           : FINDING_VM_LOCKED,
              .vmid = vmid, .node = node, .name = lock);
    } else if (survey->reported != nullptr && json_object_has_member(survey->reported, key)) {
        survey_unknown(survey, "%s", key); /* it is still locked */
    }
}

/* Returns: the ID after which the next page begins; 0: none */
static int64_t
check_page(Survey *survey, int64_t after)
{
    JsonObject *arguments = q_json_with_int("after", after);

    json_object_set_string_member(arguments, "containing", "lock:");
    g_autoptr(JsonObject) page =
        cfs_client_call(survey->cfs, "guests", arguments, CFS_TIMEOUT_MS, nullptr);
    if (page == nullptr) {
        survey_unknown(survey, PREFIX);
        return 0;
    }
    JsonArray *vms = q_json_array(page, "guests");
    g_autoptr(GHashTable) nodes = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) busy = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    Tasks tasks = { .nodes = nodes, .busy = busy };

    MONITOR_EACH_NODE (survey->cluster, node) {
        if (node->online && json_array_get_length(vms) > 0) {
            read_tasks(survey->cluster, node->name, &tasks);
        }
    }
    for (guint i = 0; i < json_array_get_length(vms); i++) {
        JsonObject *vm = json_array_get_object_element(vms, i);

        after = q_json_int(vm, "vmid", 0);
        check_vm(survey, &tasks, q_json_string(vm, "node", ""), (uint32_t)after);
    }
    return q_json_bool(page, "more", false) ? after : 0;
}

/* A node's task list keeps only the newest tasks, so it may lack the one that has left a lock. */
void
check_locks(Survey *survey)
{
    int64_t after = 0;

    do {
        after = check_page(survey, after);
    } while (after != 0);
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
