#include "base/data_history.h"
#include <string.h>
#include "base/json_write.h"
#include "base/shared_record.h"
#include "base/string_list.h"

static DataBranch *
branch_at(const DataHistory *history, guint index)
{
    return &g_array_index(history->branches, DataBranch, index);
}

static DataBranch *
find(const DataHistory *history, int64_t id)
{
    for (guint i = history->branches->len; i-- > 0;) {
        if (branch_at(history, i)->id == id) {
            return branch_at(history, i);
        }
    }
    return NULL;
}

static int64_t
last_id(const DataHistory *history)
{
    return history->branches->len > 0 ? branch_at(history, history->branches->len - 1)->id : 0;
}

/* ------------------------------------------------------------------ the file */

char *
data_history_path(uint32_t vmid)
{
    return g_strdup_printf(DATA_HISTORY_DIR "/%u", vmid);
}

static void
branch_clear(gpointer branch)
{
    g_free(((DataBranch *)branch)->migration);
}

/* IDs grow along every ancestry, so that no edit of the file can make a cycle. */
static void
read_branch(DataHistory *history, JsonNode *node)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(node) ? json_node_get_object(node) : NULL;

    if (row == NULL) {
        return;
    }
    DataBranch branch = { .id = q_json_int(row, "id", 0),
                          .parent = data_position_parse(q_json_string(row, "from", NULL)),
                          .reserved = q_json_bool(row, "reserved", false) };
    if (branch.id > MAX(last_id(history), branch.parent.branch) && branch.id < G_MAXINT64 / 4) {
        branch.migration = g_strdup(q_json_string(row, "migration", NULL));
        g_array_append_val(history->branches, branch);
    }
}

DataHistory *
data_history_parse(const char *text)
{
    DataHistory *history = g_new0(DataHistory, 1);
    g_autoptr(JsonObject) object = shared_record_parse(text, "branches", &history->is_damaged);

    history->branches = g_array_new(FALSE, FALSE, sizeof(DataBranch));
    g_array_set_clear_func(history->branches, branch_clear);
    if (text == NULL) {
        return history;
    }
    JsonArray *rows = q_json_array(object, "branches");
    guint count = rows != NULL ? json_array_get_length(rows) : 0;
    for (guint i = count - MIN(count, DATA_HISTORY_BRANCHES_MAX); i < count; i++) {
        read_branch(history, json_array_get_element(rows, i));
    }
    history->is_damaged |=
        rows == NULL || history->branches->len < MIN(count, DATA_HISTORY_BRANCHES_MAX);
    history->writer = g_strdup(q_json_string(object, "writer", NULL));
    history->owner = g_strdup(q_json_string(object, "owner", NULL));
    history->shutdown = q_json_bool(object, "shutdown", false);
    history->replaced = q_json_bool(object, "replaced", false);
    history->approved_node = g_strdup(q_json_string(object, "approved-node", NULL));
    history->approved = data_position_parse(q_json_string(object, "approved", NULL));
    history->considered = g_strsplit(q_json_string(object, "considered", ""), ",", -1);
    return history;
}

static void
put_position(JsonObject *object, const char *name, DataPosition position)
{
    g_autofree char *text = position.branch != 0 ? data_position_text(position) : NULL;

    q_json_set_optional(object, name, text);
}

char *
data_history_text(const DataHistory *history)
{
    g_autoptr(JsonObject) object = json_object_new();
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < history->branches->len; i++) {
        const DataBranch *branch = branch_at(history, i);
        JsonObject *row = json_object_new();

        json_object_set_int_member(row, "id", branch->id);
        put_position(row, "from", branch->parent);
        q_json_set_flag(row, "reserved", branch->reserved);
        q_json_set_optional(row, "migration", branch->migration);
        json_array_add_object_element(rows, row);
    }
    json_object_set_array_member(object, "branches", rows);
    q_json_set_optional(object, "writer", history->writer);
    q_json_set_optional(object, "owner", history->owner);
    q_json_set_flag(object, "shutdown", history->shutdown);
    q_json_set_flag(object, "replaced", history->replaced);
    if (history->approved_node != NULL) {
        g_autofree char *considered =
            history->considered != NULL ? g_strjoinv(",", history->considered) : NULL;

        json_object_set_string_member(object, "approved-node", history->approved_node);
        put_position(object, "approved", history->approved);
        q_json_set_optional(object, "considered", considered);
    }
    return q_json_object_text(object, Q_JSON_COMPACT);
}

void
data_history_free(DataHistory *history)
{
    if (history != NULL) {
        g_array_unref(history->branches);
        g_free(history->writer);
        g_free(history->owner);
        g_free(history->approved_node);
        g_strfreev(history->considered);
        g_free(history);
    }
}

/* ------------------------------------------------------------------ updates */

DataPosition
data_history_reserve(DataHistory *history, DataPosition parent, const char *migration,
                     int64_t now_ms)
{
    int64_t after = MAX(last_id(history), parent.branch);
    DataBranch branch = { .id = MAX(after + 1, now_ms),
                          .parent = data_history_resolve(history, parent),
                          .reserved = true,
                          .migration = g_strdup(migration) };

    g_array_append_val(history->branches, branch);
    if (history->branches->len > DATA_HISTORY_BRANCHES_MAX) {
        bool is_head = branch_at(history, 0)->id == data_history_head(history);

        g_array_remove_index(history->branches, is_head ? 1 : 0);
    }
    return (DataPosition){ .branch = branch.id, .extent = DATA_WRITER };
}

bool
data_history_activate(DataHistory *history, int64_t branch, const char *node, const char *boot)
{
    DataBranch *found = find(history, branch);

    if (found == NULL || branch <= data_history_head(history)) {
        return false;
    }
    found->reserved = false;
    g_clear_pointer(&found->migration, g_free);
    q_string_replace(&history->writer, boot);
    q_string_replace(&history->owner, node);
    q_string_replace(&history->approved_node, NULL);
    history->replaced = false;
    return true;
}

bool
data_history_migrated(DataHistory *history, const char *migration, const char *node,
                      const char *boot)
{
    for (guint i = history->branches->len; i-- > 0;) {
        DataBranch *branch = branch_at(history, i);

        if (g_strcmp0(branch->migration, migration) == 0
            && data_history_activate(history, branch->id, node, boot)) {
            branch->parent = data_position_final(branch->parent.branch);
            history->shutdown = false;
            return true;
        }
    }
    return false;
}

void
data_history_approve(DataHistory *history, const char *node, DataPosition position,
                     const char *const *considered)
{
    q_string_replace(&history->approved_node, node);
    q_string_replace(&history->owner, position.branch != 0 ? node : NULL);
    history->approved = position;
    history->replaced = false;
    g_strfreev(history->considered);
    history->considered = g_strdupv((char **)considered);
}

void
data_history_set_owner(DataHistory *history, const char *node)
{
    q_string_replace(&history->owner, node);
}

/* ------------------------------------------------------------------ comparison */

int64_t
data_history_head(const DataHistory *history)
{
    for (guint i = history->branches->len; i-- > 0;) {
        if (!branch_at(history, i)->reserved) {
            return branch_at(history, i)->id;
        }
    }
    return 0;
}

bool
data_history_has(const DataHistory *history, int64_t branch)
{
    return find(history, branch) != NULL;
}

DataPosition
data_history_resolve(const DataHistory *history, DataPosition position)
{
    const DataBranch *branch = find(history, position.branch);

    return branch != NULL && branch->reserved ? branch->parent : position;
}

/* Moves both back to their last common branch. Returns: false if none is known */
static bool
meet(const DataHistory *history, DataPosition *a, DataPosition *b)
{
    while (a->branch != b->branch) {
        DataPosition *later = a->branch > b->branch ? a : b;
        const DataBranch *branch = find(history, later->branch);

        if (branch == NULL) {
            return false;
        }
        *later = branch->parent;
    }
    return a->branch != 0;
}

/* On one branch. A mirror may have received writes after any sync point of its session. */
static bool
has_all(DataPosition a, DataPosition b)
{
    if (b.extent == DATA_MIRROR && a.extent == DATA_POINT && a.count == b.count) {
        return false;
    }
    return data_position_order(a, b) >= 0;
}

DataRelation
data_compare(const DataHistory *history, DataPosition a, DataPosition b)
{
    a = data_history_resolve(history, a);
    b = data_history_resolve(history, b);
    DataPosition base_a = a, base_b = b;

    if (!meet(history, &base_a, &base_b)) {
        return DATA_UNKNOWN;
    }
    bool a_in_b = a.branch == base_a.branch && has_all(base_b, a);
    bool b_in_a = b.branch == base_b.branch && has_all(base_a, b);
    if (a_in_b || b_in_a) {
        return !a_in_b ? DATA_NEWER : b_in_a ? DATA_EQUAL : DATA_OLDER;
    }
    return a.branch == b.branch ? DATA_UNKNOWN : DATA_DIVERGED;
}

const char *
data_relation_name(DataRelation relation)
{
    static const char *const names[] = { "equal", "older", "newer", "diverged", "unknown" };

    return names[relation];
}

bool
data_is_contained(const DataHistory *history, DataPosition a, DataPosition b)
{
    DataRelation relation = data_compare(history, a, b);

    return relation == DATA_EQUAL || relation == DATA_OLDER;
}

static DataPosition
shared_with_head(const DataHistory *history, DataPosition position)
{
    DataPosition head = data_position_final(data_history_head(history));

    if (!meet(history, &position, &head)) {
        return (DataPosition){ 0 };
    }
    DataPosition shared = data_position_order(position, head) < 0 ? position : head;
    if (!has_all(position, shared) || !has_all(head, shared)) {
        shared.extent = DATA_POINT;
    }
    return shared;
}

int
data_rank(const DataHistory *history, DataPosition a, DataPosition b)
{
    a = data_history_resolve(history, a);
    b = data_history_resolve(history, b);
    int order = data_position_order(shared_with_head(history, a), shared_with_head(history, b));

    return order != 0 ? order : data_position_order(a, b);
}

int64_t
data_history_restart(const DataHistory *history)
{
    const DataBranch *root = find(history, data_history_head(history));

    while (root != NULL && root->parent.branch != 0) {
        root = find(history, root->parent.branch);
    }
    for (guint i = 0; root != NULL && branch_at(history, i) != root; i++) {
        if (!branch_at(history, i)->reserved) {
            return root->id;
        }
    }
    return 0;
}

bool
data_is_current(const DataHistory *history, DataPosition position)
{
    position = data_history_resolve(history, position);
    return position.branch != 0 && position.branch == data_history_head(history)
           && position.extent >= DATA_WRITER;
}
