#include "monitor/core/groups.h"
#include <string.h>
#include "base/json_write.h"
#include "monitor/core/finding.h"
#include "monitor/core/sentence.h"

/* The facts that follow from a finding's VM, and do not keep it apart from that of another VM. */
#define OF_ITS_VM "vmid node nodes target job volume drive age date"

typedef struct {
    GHashTable *by_key;
    GPtrArray *lists; /* of borrowed findings, in the order of their first */
} Partition;

static void
partition_clear(Partition *partition)
{
    g_hash_table_unref(partition->by_key);
    g_ptr_array_unref(partition->lists);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Partition, partition_clear)

/* @key_of: Returns: (transfer full) (nullable): NULL keeps the finding apart */
static Partition
partition_by(const GPtrArray *findings, char *(*key_of)(JsonObject *finding))
{
    Partition partition = { g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr),
                            g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref) };

    for (guint i = 0; i < findings->len; i++) {
        char *key = key_of(findings->pdata[i]);
        GPtrArray *list = key != nullptr ? g_hash_table_lookup(partition.by_key, key) : nullptr;

        if (list == nullptr) {
            list = g_ptr_array_new();
            g_ptr_array_add(partition.lists, list);
        }
        if (key != nullptr) {
            g_hash_table_insert(partition.by_key, key, list);
        }
        g_ptr_array_add(list, findings->pdata[i]);
    }
    return partition;
}

static char *
group_key(JsonObject *finding)
{
    bool has_vm = json_object_has_member(finding, "vmid");
    JsonNode *accepted = json_object_get_member(finding, "accepted");

    if (finding_row_of(finding) == nullptr
        || !(has_vm || json_object_has_member(finding, "node"))) {
        return nullptr;
    }
    g_autofree char *facts = finding_facts_text(finding, has_vm ? OF_ITS_VM : "node age", false);
    g_autofree char *acceptance = accepted ? q_json_text(accepted, Q_JSON_COMPACT) : nullptr;
    return g_strjoin("\n", facts, has_vm ? q_json_string(finding, "run-on", "") : "node",
                     acceptance, nullptr);
}

/* ------------------------------------------------------------------ one command */

/* Returns: (transfer full) (nullable): the catalogue's command, if @finding has that one.
 * @vmid: (transfer full) */
static char *
command_for(JsonObject *finding, JsonNode *vmid)
{
    const char *template = finding_row_of(finding)->command;
    g_autofree char *own = sentence_make(template, finding);
    g_autoptr(JsonObject) facts = q_json_object_copy(finding);

    json_object_set_member(facts, "vmid", vmid);
    return own != nullptr && g_str_equal(own, q_json_string(finding, "command", ""))
               ? sentence_make(template, facts)
               : nullptr;
}

static char *
command_key(JsonObject *finding)
{
    return command_for(finding, q_json_node_string("$vmid"))
               ?: g_strdup(q_json_string(finding, "command", ""));
}

static JsonArray *
members_of(const GPtrArray *findings, guint first, const char *name)
{
    JsonArray *members = json_array_new();

    for (guint i = first; i < findings->len; i++) {
        if (json_object_has_member(findings->pdata[i], name)) {
            json_array_add_element(members, json_object_dup_member(findings->pdata[i], name));
        }
    }
    return members;
}

/* @findings: have one command_key(). Returns: (transfer full) */
static char *
common_command(const GPtrArray *findings)
{
    JsonObject *first = findings->pdata[0];
    g_autofree char *each = command_key(first);
    g_autoptr(JsonObject) loop = q_json_with_string("command", each);

    if (findings->len == 1 || g_str_equal(each, q_json_string(first, "command", ""))) {
        return g_strdup(q_json_string(first, "command", ""));
    }
    if (strstr(finding_row_of(first)->command, "{vmid}") == nullptr) {
        return command_for(first, q_json_node_array(members_of(findings, 0, "vmid")));
    }
    json_object_set_array_member(loop, "vmid", members_of(findings, 0, "vmid"));
    return sentence_make("for vmid in {words vmid}; do {command}; done", loop);
}

static void
set_command(JsonObject *group, const GPtrArray *findings)
{
    g_auto(Partition) parts = partition_by(findings, command_key);
    g_autoptr(GString) line = g_string_new(nullptr);

    for (guint i = 0; i < parts.lists->len; i++) {
        g_autofree char *command = common_command(parts.lists->pdata[i]);

        if (command != nullptr && *command != '\0') {
            g_string_append_printf(line, "%s%s", line->len > 0 ? " && " : "", command);
        }
    }
    q_json_set_optional(group, "command", line->len > 0 ? line->str : nullptr);
}

static JsonObject *
group_new(const GPtrArray *findings)
{
    JsonObject *group = q_json_object_copy(findings->pdata[0]);
    bool has_vm = json_object_has_member(group, "vmid");

    if (findings->len == 1) {
        return group;
    }
    JsonObject *same = q_json_with_int("count", findings->len - 1);
    json_object_set_array_member(same, "ids", members_of(findings, 1, "id"));
    json_object_set_array_member(same, has_vm ? "vmids" : "nodes",
                                 members_of(findings, 1, has_vm ? "vmid" : "node"));
    json_object_set_object_member(group, "same", same);
    if (has_vm) { /* a command for a node may reset it, so those are not joined */
        set_command(group, findings);
    }
    return group;
}

JsonArray *
finding_groups(JsonArray *findings)
{
    g_autoptr(GPtrArray) all = g_ptr_array_new();
    JsonArray *groups = json_array_new();

    for (guint i = 0; i < json_array_get_length(findings); i++) {
        g_ptr_array_add(all, json_array_get_object_element(findings, i));
    }
    g_auto(Partition) partition = partition_by(all, group_key);
    for (guint i = 0; i < partition.lists->len; i++) {
        json_array_add_object_element(groups, group_new(partition.lists->pdata[i]));
    }
    return groups;
}

static int
compare_ids(gconstpointer one, gconstpointer other)
{
    return (*(const int64_t *)one > *(const int64_t *)other)
           - (*(const int64_t *)one < *(const int64_t *)other);
}

char *
finding_group_others(JsonObject *group)
{
    JsonObject *same = q_json_object(group, "same");
    JsonArray *list = same != nullptr ? q_json_array(same, "vmids") : nullptr;
    g_autoptr(GArray) sorted = g_array_new(FALSE, FALSE, sizeof(int64_t));
    g_autoptr(GPtrArray) ranges = g_ptr_array_new_with_free_func(g_free);

    if (list == nullptr) {
        return same != nullptr ? sentence_make("{nodes}", same) : nullptr;
    }
    for (guint i = 0; i < json_array_get_length(list); i++) {
        g_array_append_vals(sorted, &(int64_t){ q_json_int_at(list, i) }, 1);
    }
    g_array_sort(sorted, compare_ids);
    const int64_t *vmids = (const int64_t *)(void *)sorted->data;
    for (guint first = 0, last = 0; first < sorted->len; first = ++last) {
        while (last + 1 < sorted->len && vmids[last + 1] <= vmids[last] + 1) {
            last++;
        }
        g_ptr_array_add(ranges, vmids[last] > vmids[first]
                                    ? g_strdup_printf("%d-%d", (int)vmids[first], (int)vmids[last])
                                    : g_strdup_printf("%d", (int)vmids[first]));
    }
    g_autoptr(JsonObject) facts = q_json_object_copy(same);
    json_object_set_array_member(facts, "ranges", q_json_strings(ranges));
    return sentence_make("{vmids:VM|VMs} {ranges}", facts);
}

/* ------------------------------------------------------------------ long lists */

typedef struct {
    int count;
    JsonObject *last; /* that was kept */
} KindCount;

JsonArray *
findings_shorten(JsonArray *findings, int max)
{
    g_autoptr(GHashTable) kinds = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    JsonArray *kept = json_array_new();

    g_assert(max > 0);
    for (guint i = 0; i < json_array_get_length(findings); i++) {
        JsonObject *finding = json_array_get_object_element(findings, i);
        JsonObject *same = q_json_object(finding, "same");
        g_autofree char *key = g_strdup_printf(
            "%d %s %s", json_object_has_member(finding, "accepted"),
            q_json_string(finding, "severity", ""), q_json_string(finding, "kind", ""));
        KindCount *kind = g_hash_table_lookup(kinds, key);

        if (kind == nullptr) {
            kind = g_new0(KindCount, 1);
            g_hash_table_insert(kinds, g_steal_pointer(&key), kind);
        }
        if (++kind->count <= max) {
            kind->last = q_json_object_copy(finding);
            json_array_add_object_element(kept, kind->last);
        } else {
            json_object_set_int_member(kind->last, "more",
                                       q_json_int(kind->last, "more", 0) + 1
                                           + q_json_int(finding, "more", 0)
                                           + (same != nullptr ? q_json_int(same, "count", 0) : 0));
        }
    }
    return kept;
}
