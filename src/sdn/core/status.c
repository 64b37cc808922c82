#include "sdn/core/status.h"
#include <string.h>
#include "base/json_write.h"
#include "base/sorted.h"

#define NO_ROOM "too many errors to list; see the log of quorate-netd on the node"

enum { FIXED_BYTES = 256, ENTRY_BYTES = 4 };

const char *
sdn_state_name(SdnState state)
{
    return state == SDN_AVAILABLE ? "available" : state == SDN_PENDING ? "pending" : "error";
}

SdnStatus *
sdn_status_new(int64_t version)
{
    SdnStatus *status = g_new0(SdnStatus, 1);

    status->version = version;
    status->faults = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    status->pending = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    return status;
}

void
sdn_status_free(SdnStatus *status)
{
    if (status != NULL) {
        g_hash_table_unref(status->faults);
        g_hash_table_unref(status->pending);
        g_free(status->failure);
        g_free(status);
    }
}

static size_t
json_length(const char *text)
{
    g_autoptr(GString) quoted = g_string_new(NULL);

    q_json_write_string(quoted, text);
    return quoted->len;
}

char *
sdn_status_text(const SdnStatus *status, size_t max_bytes)
{
    g_autoptr(JsonObject) root = json_object_new();
    g_autoptr(GPtrArray) failed = q_sorted_keys(status->faults);
    g_autoptr(GPtrArray) busy = q_sorted_keys(status->pending);
    JsonObject *faults = json_object_new();
    JsonArray *pending = json_array_new();
    const char *failure = status->failure;
    size_t bytes = FIXED_BYTES + (failure != NULL ? json_length(failure) : 0);

    for (guint i = 0; i < busy->len && bytes < max_bytes / 2; i++) {
        bytes += json_length(busy->pdata[i]) + 1;
        json_array_add_string_element(pending, busy->pdata[i]);
    }
    for (guint i = 0; i < failed->len; i++) {
        bytes += json_length(failed->pdata[i]) + ENTRY_BYTES;
    }
    if (bytes > max_bytes) {
        failure = NO_ROOM;
        g_ptr_array_set_size(failed, 0);
    }
    for (guint i = 0; i < failed->len; i++) {
        const char *why = g_hash_table_lookup(status->faults, failed->pdata[i]);
        size_t more = json_length(why);
        bool fits = bytes + more <= max_bytes;

        bytes += fits ? more : 0;
        json_object_set_string_member(faults, failed->pdata[i], fits ? why : "");
    }
    json_object_set_int_member(root, "version", status->version);
    json_object_set_object_member(root, "faults", faults);
    json_object_set_array_member(root, "pending", pending);
    q_json_set_optional(root, "failure", failure);
    return q_json_object_text(root, Q_JSON_COMPACT);
}

SdnStatus *
sdn_status_parse(const char *text)
{
    g_autoptr(JsonObject) root = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;

    if (root == NULL) {
        return NULL;
    }
    SdnStatus *status = sdn_status_new(q_json_int(root, "version", 0));
    JsonObject *faults = q_json_object(root, "faults");
    JsonArray *pending = q_json_array(root, "pending");
    g_autoptr(GList) subjects = faults != NULL ? json_object_get_members(faults) : NULL;

    for (GList *subject = subjects; subject != NULL; subject = subject->next) {
        const char *why = q_json_string(faults, subject->data, "");

        g_hash_table_insert(status->faults, g_strdup(subject->data),
                            *why != '\0' ? g_strdup(why)
                                         : g_strconcat(subject->data, ": " NO_ROOM, NULL));
    }
    for (guint i = 0; pending != NULL && i < json_array_get_length(pending); i++) {
        JsonNode *node = json_array_get_element(pending, i);

        if (JSON_NODE_HOLDS_VALUE(node) && json_node_get_string(node) != NULL) {
            g_hash_table_add(status->pending, json_node_dup_string(node));
        }
    }
    status->failure = g_strdup(q_json_string(root, "failure", NULL));
    return status;
}

SdnState
sdn_status_of(const SdnStatus *status, const SdnConfig *running, const SdnItem *item,
              const char **why)
{
    const SdnItem *zone = item->parent != NULL ? item->parent : item;

    if (status == NULL || status->version < running->version
        || g_hash_table_contains(status->pending, zone->subject)) {
        return SDN_PENDING;
    }
    const char *fault = status->failure;
    fault = fault != NULL ? fault : g_hash_table_lookup(status->faults, zone->subject);
    fault = fault != NULL ? fault : g_hash_table_lookup(status->faults, item->subject);
    for (guint i = 0; fault == NULL && item->kind == SDN_ZONE && i < item->children->len; i++) {
        fault = g_hash_table_lookup(status->faults, ((SdnItem *)item->children->pdata[i])->subject);
    }
    if (why != NULL) {
        *why = fault;
    }
    return fault != NULL ? SDN_ERROR : SDN_AVAILABLE;
}
