#include <string.h>
#include "base/property_string.h"
#include "base/sorted.h"
#include "sdn/core/config_priv.h"

/* The configuration as JSON: the running configuration, and the responses of the API. */

#define MTUS "default-mtus"

/* ------------------------------------------------------------------ reading */

static char *
scalar_text(JsonNode *node)
{
    GType type = JSON_NODE_HOLDS_VALUE(node) ? json_node_get_value_type(node) : G_TYPE_NONE;

    if (type == G_TYPE_STRING) {
        return json_node_dup_string(node);
    }
    if (type == G_TYPE_BOOLEAN) {
        return g_strdup(json_node_get_boolean(node) ? "1" : "0");
    }
    return q_json_text(node, Q_JSON_COMPACT);
}

/* @separator: between the elements of an array */
static char *
value_text(JsonNode *node, char separator)
{
    if (JSON_NODE_HOLDS_VALUE(node)) {
        return scalar_text(node);
    }
    GString *text = g_string_new(NULL);
    if (JSON_NODE_HOLDS_OBJECT(node)) {
        g_autoptr(GList) names = json_object_get_members(json_node_get_object(node));
        for (GList *name = names; name != NULL; name = name->next) {
            g_string_append_printf(text, "%s%s", name != names ? "," : "", (char *)name->data);
        }
    } else if (JSON_NODE_HOLDS_ARRAY(node)) {
        JsonArray *array = json_node_get_array(node);
        for (guint i = 0; i < json_array_get_length(array); i++) {
            g_autofree char *element = scalar_text(json_array_get_element(array, i));
            g_string_append_len(text, &separator, i > 0);
            g_string_append(text, element);
        }
    }
    return g_string_free(text, FALSE);
}

static void
read_item(SdnConfig *config, SdnKind kind, const char *id, JsonObject *object)
{
    const char *type = q_json_string(object, "type", sdn_schema(kind)->noun);
    SdnItem *item = config_add(config, kind, type, id);
    g_autoptr(GList) keys = json_object_get_members(object);

    for (GList *key = keys; item != NULL && key != NULL; key = key->next) {
        const QKey *row = sdn_key(kind, key->data);
        g_autofree char *value = value_text(json_object_get_member(object, key->data),
                                            row != NULL && row->kind == Q_KEY_LINES ? '\n' : ',');

        if (*value != '\0' && !q_is_word_of("type digest", key->data)) {
            g_hash_table_insert(item->values, g_strdup(key->data), g_steal_pointer(&value));
        }
    }
}

static bool
read_kind(SdnConfig *config, SdnKind kind, JsonObject *root, GError **error)
{
    const char *plural = sdn_schema(kind)->plural;
    JsonObject *group = q_json_object(root, plural);
    JsonObject *items = group != NULL ? q_json_object(group, "ids") : NULL;
    g_autoptr(GList) ids = items != NULL ? json_object_get_members(items) : NULL;

    if (items == NULL && json_object_has_member(root, plural)
        && (group == NULL || json_object_get_size(group) > 0)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' has no object 'ids'", plural);
    }
    for (GList *id = ids; id != NULL; id = id->next) {
        JsonObject *object = q_json_object(items, id->data);

        if (object == NULL) {
            return q_set_error(error, Q_ERROR_INVALID, "%s '%s' is not an object",
                               sdn_schema(kind)->noun, (char *)id->data);
        }
        read_item(config, kind, id->data, object);
    }
    return true;
}

SdnConfig *
sdn_config_parse_running(const char *text, GError **error)
{
    g_autoptr(SdnConfig) config = config_new();

    if (text == NULL || text[strspn(text, " \t\r\n")] == '\0') {
        return g_steal_pointer(&config);
    }
    g_autoptr(JsonObject) root = q_json_parse_object(text, -1, error);
    bool is_valid = root != NULL;
    for (int kind = 0; is_valid && kind < SDN_KINDS; kind++) {
        is_valid = read_kind(config, kind, root, error);
    }
    if (!is_valid) {
        q_prefix_error(error, "cannot read " SDN_RUNNING_PATH ": ");
        return NULL;
    }
    config->version = CLAMP(q_json_int(root, "version", 0), 0, G_MAXINT64 / 2);
    JsonObject *mtus = q_json_object(root, MTUS);
    g_autoptr(GList) zones = mtus != NULL ? json_object_get_members(mtus) : NULL;
    for (GList *zone = zones; zone != NULL; zone = zone->next) {
        int64_t mtu = q_json_int(mtus, zone->data, 0);

        if (mtu >= SDN_MTU_MIN && mtu <= G_MAXUINT16) {
            g_hash_table_insert(config->mtus, g_strdup(zone->data), GINT_TO_POINTER(mtu));
        }
    }
    config_finish(config);
    return g_steal_pointer(&config);
}

/* ------------------------------------------------------------------ writing */

typedef enum { FOR_FILE, FOR_RESPONSE } Form;

static JsonNode *
node_set(const char *value)
{
    g_auto(GStrv) nodes = q_split_list(value);
    JsonObject *set = json_object_new();

    for (char **node = nodes; *node != NULL; node++) {
        json_object_set_int_member(set, *node, 1);
    }
    return q_json_node_object(set);
}

static JsonNode *
ranges(const char *value, Form form)
{
    g_auto(GStrv) lines = g_strsplit(value, "\n", -1);
    JsonArray *array = json_array_new();

    for (char **line = lines; *line != NULL; line++) {
        SdnRange range;

        if (form == FOR_FILE || !sdn_range_parse(*line, &range)) {
            json_array_add_string_element(array, *line);
            continue;
        }
        JsonObject *object = json_object_new();
        json_object_set_string_member(object, "start-address", Q_IP_TEXT(&range.first));
        json_object_set_string_member(object, "end-address", Q_IP_TEXT(&range.last));
        json_array_add_object_element(array, object);
    }
    return q_json_node_array(array);
}

/* An invalid value stays text. */
static JsonNode *
value_json(const SdnItem *item, const char *name, Form form)
{
    const QKey *key = sdn_key(item->kind, name);
    QKeyKind type = key != NULL ? key->kind : Q_KEY_STRING;
    const char *value = sdn_get(item, name);
    bool on;

    if (type == Q_KEY_BOOL && q_parse_bool(value, &on)) {
        return q_json_node_int(on);
    }
    if (type == Q_KEY_INT && sdn_get_int(item, name, -1) >= 0) {
        return q_json_node_int(sdn_get_int(item, name, 0));
    }
    if (type == Q_KEY_SET && form == FOR_FILE) {
        return node_set(value);
    }
    return type == Q_KEY_LINES ? ranges(value, form) : q_json_node_string(value);
}

static JsonObject *
values_json(const SdnItem *item, Form form)
{
    g_autoptr(GPtrArray) keys = q_sorted_keys(item->values);
    JsonObject *object = json_object_new();

    for (guint i = 0; i < keys->len; i++) {
        json_object_set_member(object, keys->pdata[i], value_json(item, keys->pdata[i], form));
    }
    json_object_set_string_member(object, "type", item->type);
    return object;
}

char *
sdn_config_running_text(const SdnConfig *config)
{
    g_autoptr(JsonObject) root = json_object_new();
    g_autoptr(GPtrArray) zones = q_sorted_keys(config->mtus);
    JsonObject *mtus = json_object_new();

    json_object_set_int_member(root, "version", config->version);
    json_object_set_object_member(root, MTUS, mtus);
    for (guint i = 0; i < zones->len; i++) {
        json_object_set_int_member(
            mtus, zones->pdata[i],
            GPOINTER_TO_INT(g_hash_table_lookup(config->mtus, zones->pdata[i])));
    }
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        JsonObject *group = json_object_new(), *ids = json_object_new();

        for (guint i = 0; i < config->items[kind]->len; i++) {
            const SdnItem *item = config->items[kind]->pdata[i];
            json_object_set_object_member(ids, item->id, values_json(item, FOR_FILE));
        }
        json_object_set_object_member(group, "ids", ids);
        json_object_set_object_member(root, sdn_schema(kind)->plural, group);
    }
    g_autofree char *text = q_json_object_text(root, Q_JSON_COMPACT);
    return g_strconcat(text, "\n", NULL);
}

/* ------------------------------------------------------------------ responses */

static void
add_identity(JsonObject *object, const SdnItem *item)
{
    json_object_set_string_member(object, sdn_schema(item->kind)->noun, item->id);
    json_object_set_string_member(object, "type", item->type);
    if (item->kind != SDN_SUBNET || item->network.address.family == 0) {
        return;
    }
    g_autofree char *cidr = sdn_cidr_text(&item->network);
    g_autofree char *zone = g_strndup(item->id, strcspn(item->id, "-"));
    json_object_set_string_member(object, "id", item->id);
    json_object_set_string_member(object, "cidr", cidr);
    json_object_set_string_member(object, "zone", zone);
    json_object_set_string_member(object, "network", Q_IP_TEXT(&item->network.address));
    json_object_set_string_member(object, "mask", strchr(cidr, '/') + 1);
}

JsonObject *
sdn_item_json(const SdnItem *item)
{
    JsonObject *object = values_json(item, FOR_RESPONSE);

    add_identity(object, item);
    return object;
}

static JsonObject *
new_item_json(const SdnItem *item)
{
    JsonObject *object = json_object_new(), *values = sdn_item_json(item);

    json_object_set_string_member(object, sdn_schema(item->kind)->noun, item->id);
    json_object_set_string_member(object, "type", item->type);
    json_object_remove_member(values, sdn_schema(item->kind)->noun);
    json_object_remove_member(values, "type");
    if (item->kind == SDN_SUBNET && sdn_get(item, "vnet") != NULL) {
        json_object_set_string_member(object, "vnet", sdn_get(item, "vnet"));
    }
    json_object_set_string_member(object, "state", "new");
    json_object_set_object_member(object, "pending", values);
    return object;
}

JsonObject *
sdn_item_pending_json(const SdnItem *running, const SdnItem *pending)
{
    if (running == NULL) {
        return new_item_json(pending);
    }
    JsonObject *object = sdn_item_json(running);
    if (pending == NULL) {
        json_object_set_string_member(object, "state", "deleted");
        return object;
    }
    g_autoptr(JsonObject) changes = json_object_new();
    g_autoptr(GPtrArray) keys = q_sorted_keys(running->values);
    g_ptr_array_extend_and_steal(keys, q_sorted_keys(pending->values));
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];

        if (!config_same_value(running, pending, key)) {
            json_object_set_member(changes, key,
                                   sdn_get(pending, key) != NULL
                                       ? value_json(pending, key, FOR_RESPONSE)
                                       : q_json_node_string("deleted"));
        }
    }
    if (strcmp(running->type, pending->type) != 0) {
        json_object_set_string_member(changes, "type", pending->type);
    }
    if (json_object_get_size(changes) > 0) {
        json_object_set_string_member(object, "state", "changed");
        json_object_set_object_member(object, "pending", g_steal_pointer(&changes));
    }
    return object;
}
