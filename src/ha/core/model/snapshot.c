#include "ha/core/model/snapshot.h"
#include <string.h>
#include "base/sorted.h"
#include "ha/core/model/json_out.h"
#include "ha/core/model/resource.h"

static void
add_row(GHashTable *rows, const char *kind, const char *name, GString *value)
{
    g_hash_table_insert(rows, g_strconcat(kind, name, NULL), g_string_free(value, FALSE));
}

/* ------------------------------------------------------------------ rows */

static GString *
write_record(const QJsonField *fields, const void *record)
{
    GString *out = g_string_new("{");

    ha_put_fields(out, fields, record);
    return g_string_append_c(out, '}');
}

static GString *
write_node(const HaNode *node)
{
    GString *out = g_string_new("{");

    ha_put_fields(out, ha_node_fields, node);
    if (ha_free_memory_is_known(&node->free_memory)) {
        g_autofree char *text = ha_free_memory_text(&node->free_memory);
        ha_put_name(out, "free_memory");
        g_string_append(out, text);
    }
    return g_string_append_c(out, '}');
}

/* Beside "copies", whose rows an older release reads by their length. */
static void
put_positions(GString *out, GHashTable *copies)
{
    g_autoptr(GPtrArray) nodes = q_sorted_keys(copies);

    ha_put_name(out, "positions");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++) {
        const HaCopy *copy = g_hash_table_lookup(copies, nodes->pdata[i]);
        g_autofree char *text = data_position_text(copy->position);
        ha_put_name(out, nodes->pdata[i]);
        g_string_append_printf(out, "[\"%s\",%d,%d,%d%s]", text, copy->rank, copy->current,
                               copy->abandoned, copy->damaged ? ",1" : "");
    }
    g_string_append_c(out, '}');
}

static void
put_copies(GString *out, GHashTable *copies)
{
    if (copies == NULL)
        return;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(copies);
    ha_put_name(out, "copies");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++) {
        const HaCopy *copy = g_hash_table_lookup(copies, nodes->pdata[i]);
        ha_put_name(out, nodes->pdata[i]);
        g_string_append_printf(out, "[%" G_GINT64_FORMAT ",%" G_GINT64_FORMAT, copy->time_s,
                               copy->max_loss_s);
        if (copy->doubt != NULL) {
            g_string_append_c(out, ',');
            ha_put_text(out, copy->doubt);
        } else if (copy->sync_version != 0) {
            g_string_append_printf(out, ",null,%" G_GUINT64_FORMAT, copy->sync_version);
        } else if (copy->out_of_sync != NULL) {
            g_string_append(out, ",null,0,");
            ha_put_text(out, copy->out_of_sync);
        }
        g_string_append_c(out, ']');
    }
    g_string_append_c(out, '}');
}

static void
put_obstacles(GString *out, GHashTable *obstacles)
{
    if (obstacles == NULL)
        return;
    g_autoptr(GPtrArray) nodes = q_sorted_keys(obstacles);
    ha_put_name(out, "obstacles");
    g_string_append_c(out, '{');
    for (guint i = 0; i < nodes->len; i++)
        ha_put_record(out, nodes->pdata[i], ha_obstacle_fields,
                      ha_obstacles_at(obstacles, nodes->pdata[i]));
    g_string_append_c(out, '}');
}

static GString *
write_config(const HaConfig *config)
{
    GString *out = g_string_new("{");

    ha_put_fields(out, ha_config_fields, config);
    q_schema_put_json(ha_resource_options, config, out);
    put_obstacles(out, config->obstacles);
    put_copies(out, config->copies);
    if (config->copies != NULL && (config->disks.version != 0 || config->disks.publishers != NULL))
        put_positions(out, config->copies);
    ha_put_record(out, "run", ha_run_fields, config->run);
    return g_string_append_c(out, '}');
}

static GString *
write_commands(GPtrArray *commands)
{
    GString *out = g_string_new(NULL);

    ha_put_strings(out, (char **)commands->pdata, commands->len);
    return out;
}

static void
add_status(GHashTable *rows, const HaStatus *status)
{
    HaStatus head = *status;
    GHashTableIter iter;
    gpointer key, value;

    head.services = g_hash_table_new(g_str_hash, g_str_equal);
    g_hash_table_insert(rows, g_strdup("status"), ha_status_text(&head));
    g_hash_table_unref(head.services);
    g_hash_table_iter_init(&iter, status->services); /* into a table: the order does not matter */
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        GString *out = g_string_sized_new(160);
        ha_put_service(out, value);
        add_row(rows, "service/", key, out);
    }
}

/* Many results get a row each, so that a record of changes does not repeat all of them. */
static void
add_lrm(GHashTable *rows, const char *node, const HaLrmStatus *lrm)
{
    enum { RESULTS_IN_ROW_MAX = 64 };
    g_autoptr(GHashTable) none = g_hash_table_new(g_str_hash, g_str_equal);
    g_autofree char *kind = g_strconcat("result/", node, "/", NULL);
    HaLrmStatus head = *lrm;
    GHashTableIter iter;
    gpointer uid, result;

    if (g_hash_table_size(lrm->results) > RESULTS_IN_ROW_MAX)
        head.results = none;
    g_hash_table_insert(rows, g_strconcat("lrm/", node, NULL), ha_lrm_status_text(&head));
    g_hash_table_iter_init(&iter, lrm->results); /* into a table: the order does not matter */
    while (head.results == none && g_hash_table_iter_next(&iter, &uid, &result)) {
        GString *out = g_string_new(NULL);
        ha_put_result(out, result);
        add_row(rows, kind, uid, out);
    }
}

static void
add_file(GHashTable *rows, const char *name, const char *text)
{
    if (text == NULL)
        return;
    GString *out = g_string_new(NULL);
    ha_put_text(out, text);
    add_row(rows, name, "", out);
}

GHashTable *
ha_snapshot_rows(const HaWorld *world)
{
    GHashTable *rows = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GHashTableIter iter;
    gpointer key, value;

    add_row(rows, "world", "", write_record(ha_world_fields, world));
    /* All of these go into a table: the order does not matter. */
    g_hash_table_iter_init(&iter, world->nodes);
    while (g_hash_table_iter_next(&iter, &key, &value))
        add_row(rows, "node/", key, write_node(value));
    g_hash_table_iter_init(&iter, world->lrm);
    while (g_hash_table_iter_next(&iter, &key, &value))
        add_lrm(rows, key, value);
    g_hash_table_iter_init(&iter, world->configs);
    while (g_hash_table_iter_next(&iter, &key, &value))
        add_row(rows, "config/", key, write_config(value));
    g_hash_table_iter_init(&iter, world->leases);
    while (g_hash_table_iter_next(&iter, &key, &value))
        add_row(rows, "lease/", key, write_record(ha_lease_fields, value));
    if (world->status != NULL)
        add_status(rows, world->status);
    if (world->datacenter != NULL)
        add_row(rows, "datacenter", "", write_record(ha_datacenter_fields, world->datacenter));
    if (world->commands->len > 0)
        add_row(rows, "commands", "", write_commands(world->commands));
    if (world->offs != NULL) {
        g_hash_table_iter_init(&iter, world->offs);
        while (g_hash_table_iter_next(&iter, &key, &value))
            add_row(rows, "off/", key, write_record(ha_off_fields, value));
    }
    add_file(rows, "rules", world->rules_text);
    add_file(rows, "groups", world->groups_text);
    add_file(rows, "fence", world->fence_text);
    add_file(rows, "fence_status", world->fence_status_text);
    return rows;
}

char *
ha_snapshot_text(const HaWorld *world)
{
    g_autoptr(GHashTable) rows = ha_snapshot_rows(world);
    g_autoptr(GPtrArray) keys = q_sorted_keys(rows);
    GString *out = g_string_new("{");

    for (guint i = 0; i < keys->len; i++) {
        ha_put_name(out, keys->pdata[i]);
        g_string_append(out, g_hash_table_lookup(rows, keys->pdata[i]));
    }
    return g_string_free(g_string_append_c(out, '}'), FALSE);
}

/* ------------------------------------------------------------------ reading */

static void
read_world(HaWorld *world, const char *name, JsonObject *row)
{
    q_json_fields_read(ha_world_fields, row, world);
}

static void
read_node(HaWorld *world, const char *name, JsonObject *row)
{
    HaNode *node = q_json_fields_new(ha_node_fields, row, sizeof *node);

    node->name = g_strdup(name);
    node->free_memory = ha_free_memory_parse(q_json_object(row, "free_memory"));
    g_hash_table_insert(world->nodes, g_strdup(name), node);
}

static GHashTable *
read_copies(JsonObject *rows, JsonObject *positions)
{
    GHashTable *copies = rows != NULL ? ha_copies_new() : NULL;
    g_autoptr(GList) nodes = rows != NULL ? json_object_get_members(rows) : NULL;

    for (GList *node = nodes; node != NULL; node = node->next) {
        JsonArray *values = q_json_array(rows, node->data);
        guint count = values != NULL ? json_array_get_length(values) : 0;
        if (count >= 2)
            ha_copies_add(copies, node->data, json_array_get_int_element(values, 0),
                          json_array_get_int_element(values, 1));
        if (count > 3)
            ha_copies_sync(copies, node->data, (uint64_t)json_array_get_int_element(values, 3),
                           count > 4 ? json_array_get_string_element(values, 4) : NULL);
        else if (count > 2)
            ha_copies_doubt(copies, node->data, json_array_get_string_element(values, 2));
        HaCopy *copy = g_hash_table_lookup(copies, node->data);
        values = positions != NULL ? q_json_array(positions, node->data) : NULL;
        if (copy != NULL && values != NULL && json_array_get_length(values) >= 4) {
            copy->position = data_position_parse(q_json_string_at(values, 0));
            copy->rank = (int)json_array_get_int_element(values, 1);
            copy->current = json_array_get_int_element(values, 2) != 0;
            copy->abandoned = json_array_get_int_element(values, 3) != 0;
            copy->damaged =
                json_array_get_length(values) > 4 && json_array_get_int_element(values, 4) != 0;
        }
    }
    return copies;
}

static GHashTable *
read_obstacles(JsonObject *rows)
{
    g_autoptr(GList) nodes = rows != NULL ? json_object_get_members(rows) : NULL;
    GHashTable *obstacles = NULL;

    for (GList *node = nodes; node != NULL; node = node->next) {
        JsonObject *row = q_json_object(rows, node->data);
        if (row == NULL)
            continue;
        ha_obstacles_add(&obstacles, node->data, q_json_string(row, "start", NULL),
                         q_json_string(row, "migration", NULL),
                         q_json_string(row, "warning", NULL));
        ha_obstacles_set_risk(obstacles, node->data, q_json_string(row, "risk", NULL));
    }
    return obstacles;
}

static void
read_config(HaWorld *world, const char *sid, JsonObject *row)
{
    HaConfig *config = q_json_fields_new(ha_config_fields, row, sizeof *config);
    JsonObject *run = q_json_object(row, "run");

    config->sid = g_strdup(sid);
    q_schema_get_json(ha_resource_options, row, config);
    config->obstacles = read_obstacles(q_json_object(row, "obstacles"));
    config->copies = read_copies(q_json_object(row, "copies"), q_json_object(row, "positions"));
    config->run = run != NULL ? q_json_fields_new(ha_run_fields, run, sizeof(HaRun)) : NULL;
    g_hash_table_insert(world->configs, g_strdup(sid), config);
}

static void
read_lease(HaWorld *world, const char *name, JsonObject *row)
{
    HaLeaseView *lease = q_json_fields_new(ha_lease_fields, row, sizeof *lease);

    g_hash_table_insert(world->leases, g_strdup(name), lease);
}

static void
read_off(HaWorld *world, const char *node, JsonObject *row)
{
    HaOff *off = q_json_fields_new(ha_off_fields, row, sizeof *off);

    off->node = g_strdup(node);
    g_hash_table_insert(world->offs, g_strdup(node), off);
}

static bool
read_lrm(HaWorld *world, const char *name, JsonObject *row, GError **error)
{
    g_autofree char *text = q_json_object_text(row, Q_JSON_COMPACT);
    HaLrmStatus *lrm = ha_lrm_status_parse(text, error);

    if (lrm == NULL)
        return false;
    g_hash_table_insert(world->lrm, g_strdup(name), lrm);
    return true;
}

typedef void (*RowReader)(HaWorld *world, const char *name, JsonObject *row);

static const struct {
    const char *kind; /* with "/": the rest of the key is a name */
    RowReader read;
} readers[] = {
    { "world", read_world },  { "node/", read_node }, { "config/", read_config },
    { "lease/", read_lease }, { "off/", read_off },
};

/* Returns: false with @error if a row of a known kind cannot be read. */
static bool
read_row(HaWorld *world, const char *key, JsonNode *value, GError **error)
{
    JsonObject *row = JSON_NODE_HOLDS_OBJECT(value) ? json_node_get_object(value) : NULL;

    if (g_str_has_prefix(key, "lrm/") && row != NULL)
        return read_lrm(world, key + strlen("lrm/"), row, error);
    if (g_str_equal(key, "rules"))
        world->rules_text = json_node_dup_string(value);
    else if (g_str_equal(key, "groups"))
        world->groups_text = json_node_dup_string(value);
    else if (g_str_equal(key, "fence"))
        world->fence_text = json_node_dup_string(value);
    else if (g_str_equal(key, "fence_status"))
        world->fence_status_text = json_node_dup_string(value);
    else if (g_str_equal(key, "datacenter") && row != NULL)
        world->datacenter = q_json_fields_new(ha_datacenter_fields, row, sizeof(HaDatacenter));
    for (size_t i = 0; row != NULL && i < G_N_ELEMENTS(readers); i++) {
        size_t length = strlen(readers[i].kind);
        bool named = readers[i].kind[length - 1] == '/';
        if (strncmp(key, readers[i].kind, length) == 0 && (named || key[length] == '\0'))
            readers[i].read(world, key + length, row);
    }
    return true;
}

static bool
read_status(HaWorld *world, JsonObject *rows, GPtrArray *keys, GError **error)
{
    JsonObject *head = q_json_object(rows, "status");
    g_autofree char *text = head != NULL ? q_json_object_text(head, Q_JSON_COMPACT) : NULL;

    world->status = ha_status_parse(text, error);
    for (guint i = 0; world->status != NULL && i < keys->len; i++) {
        const char *key = keys->pdata[i];
        JsonObject *row = g_str_has_prefix(key, "service/") ? q_json_object(rows, key) : NULL;
        if (row == NULL)
            continue;
        HaService *service = ha_service_from_json(key + strlen("service/"), row, error);
        if (service == NULL)
            return false;
        g_hash_table_insert(world->status->services, g_strdup(service->sid), service);
    }
    return world->status != NULL;
}

static void
read_results(HaWorld *world, JsonObject *rows, GPtrArray *keys)
{
    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        const char *name = g_str_has_prefix(key, "result/") ? key + strlen("result/") : "";
        const char *slash = strchr(name, '/');
        g_autofree char *node = slash != NULL ? g_strndup(name, slash - name) : NULL;
        HaLrmStatus *lrm = node != NULL ? g_hash_table_lookup(world->lrm, node) : NULL;
        JsonObject *row = lrm != NULL ? q_json_object(rows, key) : NULL;
        if (row != NULL)
            ha_lrm_status_read_result(lrm, slash + 1, row, NULL);
    }
}

HaWorld *
ha_snapshot_world(JsonObject *rows, GError **error)
{
    g_autoptr(HaWorld) world = ha_world_new();
    g_autoptr(GPtrArray) keys = g_ptr_array_new();
    g_autoptr(GList) members = json_object_get_members(rows);
    JsonArray *commands = q_json_array(rows, "commands");

    for (GList *item = members; item != NULL; item = item->next) {
        g_ptr_array_add(keys, item->data);
        if (!read_row(world, item->data, json_object_get_member(rows, item->data), error))
            return NULL;
    }
    for (guint i = 0; commands != NULL && i < json_array_get_length(commands); i++)
        g_ptr_array_add(world->commands, g_strdup(json_array_get_string_element(commands, i)));
    if (world->datacenter == NULL)
        world->datacenter = ha_datacenter_new("fast");
    read_results(world, rows, keys);
    return read_status(world, rows, keys, error) ? g_steal_pointer(&world) : NULL;
}

/* ------------------------------------------------------------------ copying */

static void
copy_tables(HaWorld *copy, const HaWorld *world)
{
    GHashTableIter iter;
    gpointer key, value;

    g_hash_table_iter_init(&iter, world->nodes); /* into tables: the order does not matter */
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        HaNode *node = q_json_fields_dup(ha_node_fields, value, sizeof *node);
        node->name = g_strdup(node->name);
        node->readiness = ha_readiness_copy(&node->readiness);
        node->free_memory = ha_free_memory_copy(&node->free_memory);
        g_hash_table_insert(copy->nodes, g_strdup(key), node);
    }
    g_hash_table_iter_init(&iter, world->lrm);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        g_autofree char *text = ha_lrm_status_text(value);
        g_hash_table_insert(copy->lrm, g_strdup(key), ha_lrm_status_parse(text, NULL));
    }
    g_hash_table_iter_init(&iter, world->configs);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->configs, g_strdup(key), ha_config_copy(value));
    g_hash_table_iter_init(&iter, world->leases);
    while (g_hash_table_iter_next(&iter, &key, &value))
        g_hash_table_insert(copy->leases, g_strdup(key),
                            q_json_fields_dup(ha_lease_fields, value, sizeof(HaLeaseView)));
    if (world->offs == NULL)
        return;
    g_hash_table_iter_init(&iter, world->offs);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        HaOff *off = q_json_fields_dup(ha_off_fields, value, sizeof *off);
        off->node = g_strdup(off->node);
        g_hash_table_insert(copy->offs, g_strdup(key), off);
    }
}

HaWorld *
ha_world_copy(const HaWorld *world)
{
    HaWorld *copy = ha_world_new();

    q_json_fields_copy(ha_world_fields, world, copy);
    copy->status = world->status != NULL ? ha_status_copy(world->status) : NULL;
    copy->rules_text = g_strdup(world->rules_text);
    copy->groups_text = g_strdup(world->groups_text);
    copy->fence_text = g_strdup(world->fence_text);
    copy->fence_status_text = g_strdup(world->fence_status_text);
    for (guint i = 0; i < world->commands->len; i++)
        g_ptr_array_add(copy->commands, g_strdup(world->commands->pdata[i]));
    copy->datacenter = world->datacenter != NULL ? ha_datacenter_copy(world->datacenter) : NULL;
    copy_tables(copy, world);
    return copy;
}
