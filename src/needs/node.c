#include "needs/node.h"
#include <string.h>
#include "base/sorted.h"

enum {
    DEFAULT_MAX_LOSS_S = 60,
    FIXED_BYTES = 128, /* of the facts without any missing resource */
    ENTRY_BYTES = 6,   /* quotes, colon and comma */
};

/* ------------------------------------------------------------------ facts */

static size_t
escaped_length(const char *text)
{
    size_t length = 0;

    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        length += *c < ' ' || *c > '~' || *c == '"' || *c == '\\' ? strlen("\\u0000") : 1;
    }
    return length;
}

static void
set_cpu_facts(JsonObject *object, const GuestFacts *facts)
{
    q_json_set_optional(object, "cpu_vendor", facts->cpu_vendor);
    q_json_set_optional(object, "cpu_features", facts->cpu_features);
    q_json_set_optional(object, "cpu_models", facts->cpu_models);
    if (facts->host_cpu_vms != NULL && json_object_get_size(facts->host_cpu_vms) > 0) {
        json_object_set_object_member(object, "host_cpu_vms", json_object_ref(facts->host_cpu_vms));
    }
}

static void
parse_cpu_facts(JsonObject *object, GuestFacts *facts)
{
    JsonObject *vms = q_json_object(object, "host_cpu_vms");

    facts->cpu_vendor = g_intern_string(q_json_string(object, "cpu_vendor", NULL));
    if (facts->cpu_vendor != NULL) {
        facts->cpu_features = g_intern_string(q_json_string(object, "cpu_features", ""));
        facts->cpu_models = g_intern_string(q_json_string(object, "cpu_models", ""));
        facts->host_cpu_vms = vms != NULL ? json_object_ref(vms) : NULL;
    }
}

char *
guest_facts_text(const GuestFacts *facts, size_t max_bytes, guint *omitted)
{
    g_autoptr(JsonObject) object = json_object_new();
    g_autoptr(GPtrArray) resources =
        facts->missing != NULL ? q_sorted_keys(facts->missing) : g_ptr_array_new();
    JsonObject *missing = json_object_new();

    set_cpu_facts(object, facts);
    g_autofree char *cpu = q_json_object_text(object, Q_JSON_COMPACT);
    size_t bytes = FIXED_BYTES + strlen(cpu);
    json_object_set_int_member(object, "cpus", facts->cpus);
    json_object_set_int_member(object, "qemu_major", facts->qemu_major);
    json_object_set_int_member(object, "qemu_minor", facts->qemu_minor);
    if (facts->has_kvm || facts->lacks_kvm) {
        json_object_set_boolean_member(object, "kvm", facts->has_kvm);
    }
    json_object_set_object_member(object, "missing", missing);
    for (int media = 0; media < 2; media++) {
        for (guint i = 0; i < resources->len; i++) {
            const char *resource = resources->pdata[i];
            const char *why = g_hash_table_lookup(facts->missing, resource);
            size_t more = escaped_length(resource) + escaped_length(why) + ENTRY_BYTES;

            if (g_str_has_prefix(resource, "iso ") == media && bytes + more <= max_bytes) {
                json_object_set_string_member(missing, resource, why);
                bytes += more;
            }
        }
    }
    *omitted = resources->len - json_object_get_size(missing);
    return q_json_object_text(object, Q_JSON_COMPACT);
}

static void
parse_facts(const char *text, GuestNode *node)
{
    GuestFacts *facts = &node->facts;
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    if (object == NULL) {
        return;
    }
    facts->cpus = (int)q_json_int(object, "cpus", 0);
    facts->qemu_major = (int)q_json_int(object, "qemu_major", 0);
    facts->qemu_minor = (int)q_json_int(object, "qemu_minor", 0);
    facts->has_kvm = q_json_bool(object, "kvm", false);
    facts->lacks_kvm = !q_json_bool(object, "kvm", true);
    parse_cpu_facts(object, facts);

    JsonObject *missing = q_json_object(object, "missing");
    g_autoptr(GList) resources = missing != NULL ? json_object_get_members(missing) : NULL;
    for (GList *item = resources; item != NULL; item = item->next) {
        guest_node_lose_resource(node, item->data, q_json_string(missing, item->data, ""));
    }
}

/* ------------------------------------------------------------------ the node */

static void
storage_free(gpointer data)
{
    GuestNodeStorage *storage = data;

    g_free(storage->lost);
    g_free(storage);
}

GuestNode *
guest_node_new(const char *name, const StorageConfig *storages, const char *facts,
               const char *replicas)
{
    GuestNode *node = g_new0(GuestNode, 1);
    g_autoptr(GPtrArray) ids = storage_config_ids(storages);

    node->name = g_strdup(name);
    node->replicas = replicas != NULL ? q_json_parse_object(replicas, -1, NULL) : NULL;
    node->storages = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, storage_free);
    node->conditions = node_conditions_new();
    parse_facts(facts, node);
    for (guint i = 0; i < ids->len; i++) {
        const QSection *section = storage_config_find(storages, ids->pdata[i], NULL);
        g_auto(GStrv) content = storage_section_content(section);
        GuestNodeStorage *storage = g_new0(GuestNodeStorage, 1);

        storage->section = section;
        storage->shared = storage_section_is_shared(section);
        storage->disabled = storage_section_is_disabled(section);
        storage->on_node = storage_section_is_on(section, name);
        storage->takes_images = g_strv_contains((const char *const *)content, "images");
        g_hash_table_insert(node->storages, (gpointer)q_section_id(section), storage);
    }
    return node;
}

void
guest_node_free(GuestNode *node)
{
    if (node != NULL) {
        g_free(node->name);
        if (node->facts.missing != NULL) {
            g_hash_table_unref(node->facts.missing);
        }
        g_clear_pointer(&node->facts.host_cpu_vms, json_object_unref);
        g_hash_table_unref(node->storages);
        g_ptr_array_unref(node->conditions);
        if (node->replicas != NULL) {
            json_object_unref(node->replicas);
        }
        g_free(node);
    }
}

void
guest_node_lose_storage(GuestNode *node, const char *id, const char *why, bool for_long,
                        bool is_readable)
{
    GuestNodeStorage *storage = g_hash_table_lookup(node->storages, id);

    if (storage != NULL) {
        g_free(storage->lost);
        storage->lost = why != NULL
                            ? g_strdup(why)
                            : g_strdup_printf("storage '%s' on node '%s' is %s", id, node->name,
                                              is_readable ? "on a read-only file system" : "lost");
        storage->lost_for_long = for_long;
        storage->is_readable = is_readable;
    }
}

const char *
guest_node_lacks(const GuestNode *node, const char *resource)
{
    return resource != NULL && node->facts.missing != NULL
               ? g_hash_table_lookup(node->facts.missing, resource)
               : NULL;
}

void
guest_node_lose_resource(GuestNode *node, const char *resource, const char *why)
{
    if (node->facts.missing == NULL) {
        node->facts.missing = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    }
    g_hash_table_replace(node->facts.missing, g_strdup(resource), g_strdup(why));
}

static gboolean
is_cpu_resource(gpointer resource, gpointer why, gpointer data)
{
    return g_str_has_prefix(resource, GUEST_CPU_RESOURCE " ");
}

void
guest_node_ignore_configured_cpu(GuestNode *node)
{
    if (node->facts.missing != NULL) {
        g_hash_table_foreach_remove(node->facts.missing, is_cpu_resource, NULL);
    }
}

bool
guest_firewall_is_on(const char *ability)
{
    return ability != NULL && g_str_has_prefix(ability, "on");
}

void
guest_node_check_firewall(GuestNode *node, const char *ability)
{
    const char *cause = ability == NULL || ability[0] == '\0' ? " quorate-netd is not running"
                                                              : strchr(ability, ' ');

    if (cause != NULL) {
        g_autofree char *why =
            g_strdup_printf("node '%s' cannot apply the firewall:%s", node->name, cause);
        guest_node_lose_resource(node, GUEST_FIREWALL_RESOURCE, why);
    }
}

static char *
signature_of(const GuestNode *node)
{
    const GuestFacts *facts = &node->facts;
    g_autoptr(GPtrArray) ids = q_sorted_keys(node->storages);
    g_autoptr(GPtrArray) missing = facts->missing != NULL ? q_sorted_keys(facts->missing) : NULL;
    GString *text = g_string_new(NULL);

    g_string_printf(text, "%d %d.%d %d ", facts->cpus, facts->qemu_major, facts->qemu_minor,
                    facts->lacks_kvm);
    if (facts->cpu_vendor != NULL) {
        g_string_append_printf(text, "%s %s ", facts->cpu_vendor, facts->cpu_features);
    }
    for (guint i = 0; i < ids->len; i++) {
        const GuestNodeStorage *storage = g_hash_table_lookup(node->storages, ids->pdata[i]);
        g_string_append_c(text, storage->on_node && storage->lost == NULL ? '+' : '-');
        g_string_append_c(text, storage->lost == NULL ? ' ' : storage->is_readable ? 'r' : 'l');
    }
    for (guint i = 0; missing != NULL && i < missing->len; i++) {
        g_string_append_printf(text, "\n%s", (const char *)missing->pdata[i]);
    }
    for (guint i = 0; i < node->conditions->len; i++) {
        const NodeCondition *condition = node->conditions->pdata[i];
        g_string_append_printf(text, "\n%d %s", condition->kind, condition->subject);
    }
    return g_string_free(text, FALSE);
}

void
guest_nodes_compare(GPtrArray *nodes)
{
    g_autoptr(GPtrArray) signatures = g_ptr_array_new_with_free_func(g_free);
    bool any_kvm = false;

    for (guint i = 0; i < nodes->len; i++) {
        any_kvm = any_kvm || ((const GuestNode *)nodes->pdata[i])->facts.has_kvm;
    }
    for (guint i = 0; i < nodes->len; i++) {
        GuestNode *node = nodes->pdata[i];

        node->kvm_elsewhere = any_kvm;
        g_ptr_array_add(signatures, signature_of(node));
        g_ptr_array_find_with_equal_func(signatures, signatures->pdata[i], g_str_equal,
                                         &node->peer);
    }
}

/* ------------------------------------------------------------------ replicas */

static JsonObject *
replica_row(const GuestNode *node, uint32_t vmid)
{
    char name[sizeof "4294967295"];

    g_snprintf(name, sizeof name, "%u", vmid);
    return node->replicas != NULL ? q_json_object(node->replicas, name) : NULL;
}

const char *
guest_node_own_fault(const GuestNode *node, uint32_t vmid, uint64_t version)
{
    JsonObject *row = replica_row(node, vmid);

    return row != NULL && (uint64_t)q_json_int(row, "version", 0) == version
               ? q_json_string(row, "own", NULL)
               : NULL;
}

bool
guest_node_own_is_replaced(const GuestNode *node, uint32_t vmid)
{
    JsonObject *row = replica_row(node, vmid);

    return row != NULL && q_json_bool(row, "replaced", false);
}

bool
guest_node_replica(const GuestNode *node, uint32_t vmid, GuestReplica *replica)
{
    JsonObject *row = replica_row(node, vmid);

    if (row == NULL) {
        return false;
    }
    *replica = (GuestReplica){
        .time_s = q_json_int(row, "time", q_json_int(row, "partial_time", 0)),
        .max_loss_s = q_json_int(row, "max_loss", DEFAULT_MAX_LOSS_S),
        .doubt = q_json_string(row, "doubt", NULL),
        .session = q_json_string(row, "session", NULL),
        .position = data_position_parse(q_json_string(row, "position", NULL)),
        .locked_by = q_json_string(row, "locked_by_vm", q_json_string(row, "locked_by", NULL)),
        .is_locked_by_vm = json_object_has_member(row, "locked_by_vm"),
        .damaged = q_json_bool(row, "differs", false),
        .outdated = q_json_string(row, "outdated", NULL),
        .tags = q_json_string(row, "has", json_object_has_member(row, "time") ? NULL : ""),
    };
    return replica->time_s > 0;
}

char *
guest_replica_tag(const char *volume)
{
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, volume, -1);

    return g_strndup(digest, GUEST_REPLICA_TAG_LENGTH);
}

bool
guest_replica_has(const GuestReplica *replica, const char *tag)
{
    size_t length = replica->tags != NULL ? strlen(replica->tags) : 0;

    for (size_t at = 0; at + GUEST_REPLICA_TAG_LENGTH <= length; at += GUEST_REPLICA_TAG_LENGTH) {
        if (strncmp(replica->tags + at, tag, GUEST_REPLICA_TAG_LENGTH) == 0) {
            return true;
        }
    }
    return replica->tags == NULL;
}
