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
write_world(const HaWorld *world)
{
    GString *out = g_string_new("{");

    ha_put_int(out, "version", (int64_t)world->version, 0);
    ha_put_string(out, "error", world->error);
    ha_put_int(out, "quorate", world->quorate, 0);
    ha_put_int(out, "witness", world->witness, 0);
    ha_put_int(out, "grace", world->grace, 0);
    ha_put_string(out, "boot", world->boot);
    ha_put_int(out, "wall_s", world->wall_s, 0);
    ha_put_int(out, "status_version", (int64_t)world->status_version, 0);
    ha_put_int(out, "resources_version", (int64_t)world->resources_version, 0);
    ha_put_int(out, "rules_version", (int64_t)world->rules_version, 0);
    ha_put_int(out, "groups_version", (int64_t)world->groups_version, 0);
    ha_put_int(out, "commands_version", (int64_t)world->commands_version, 0);
    ha_put_int(out, "fence_status_version", (int64_t)world->fence_status_version, 0);
    return g_string_append_c(out, '}');
}

static GString *
write_node(const HaNode *node)
{
    GString *out = g_string_new("{");

    ha_put_int(out, "online", node->online, 0);
    ha_put_string(out, "boot", node->boot);
    ha_put_int(out, "weight", node->weight, 1);
    ha_put_string(out, "version", node->version);
    ha_put_number(out, "max_cpu", node->max_cpu);
    ha_put_number(out, "max_mem", node->max_mem);
    ha_put_number(out, "reserved_mem", node->reserved_mem);
    ha_put_number(out, "cpu", node->cpu);
    ha_put_number(out, "mem", node->mem);
    ha_put_int(out, "capacity", node->has_capacity, 0);
    ha_put_int(out, "usage", node->has_usage, 0);
    ha_put_int(out, "restarting", node->restarting, 0);
    ha_put_int(out, "in_grace", node->in_grace, 0);
    ha_put_int(out, "link_flaps", node->link_flaps, 0);
    ha_put_string(out, "refusal", node->refusal);
    ha_put_string(out, "cannot_write", node->cannot_write);
    ha_put_string(out, "domain", node->domain);
    if (ha_free_memory_is_known(&node->free_memory)) {
        g_autofree char *text = ha_free_memory_text(&node->free_memory);
        ha_put_name(out, "free_memory");
        g_string_append(out, text);
    }
    return g_string_append_c(out, '}');
}

static void
put_run(GString *out, const HaRun *run)
{
    if (run == NULL)
        return;
    ha_put_name(out, "run");
    g_string_append_c(out, '{');
    ha_put_string(out, "node", run->node);
    ha_put_string(out, "boot", run->boot);
    ha_put_string(out, "start", run->start_id);
    ha_put_generation(out, "guard", run->guard);
    ha_put_int(out, "power_off", run->power_off, 0);
    ha_put_int(out, "stated_dead", run->stated_dead, 0);
    ha_put_int(out, "migrating", run->migrating, 0);
    ha_put_int(out, "void", run->is_void, 0);
    g_string_append_c(out, '}');
}

static void
put_names(GString *out, const char *name, char **names)
{
    if (names == NULL)
        return;
    ha_put_name(out, name);
    g_string_append_c(out, '[');
    for (int i = 0; names[i] != NULL; i++) {
        if (i > 0)
            g_string_append_c(out, ',');
        ha_put_text(out, names[i]);
    }
    g_string_append_c(out, ']');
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
    for (guint i = 0; i < nodes->len; i++) {
        const HaObstacle *obstacle = ha_obstacles_at(obstacles, nodes->pdata[i]);
        ha_put_name(out, nodes->pdata[i]);
        g_string_append_c(out, '{');
        ha_put_string(out, "start", obstacle->start);
        ha_put_string(out, "migration", obstacle->migration);
        ha_put_string(out, "warning", obstacle->warning);
        ha_put_string(out, "risk", obstacle->risk);
        g_string_append_c(out, '}');
    }
    g_string_append_c(out, '}');
}

static GString *
write_config(const HaConfig *config)
{
    GString *out = g_string_new("{");

    ha_put_string(out, "type", config->type);
    ha_put_string(out, "node", config->node);
    q_schema_put_json(ha_resource_options, config, out);
    ha_put_string(out, "lock", config->lock);
    put_names(out, "unfit", config->unfit);
    put_names(out, "leaves", config->leaves);
    put_names(out, "no_uplink", config->no_uplink);
    put_obstacles(out, config->obstacles);
    ha_put_string(out, "local_disks", config->local_disks);
    ha_put_string(out, "left_to_hook", config->left_to_hook);
    ha_put_string(out, "corruption", config->corruption);
    ha_put_int(out, "corruption_is_local", config->corruption_is_local, 0);
    ha_put_string(out, "pending_error", config->pending_error);
    put_names(out, "exclusive", config->exclusive);
    ha_put_int(out, "order", config->order, 0);
    ha_put_int(out, "up_s", config->up_s, 0);
    put_copies(out, config->copies);
    if (config->copies != NULL && (config->disks.version != 0 || config->disks.publishers != NULL))
        put_positions(out, config->copies);
    ha_put_int(out, "replicated", config->disks.replicated, 0);
    ha_put_int(out, "history_version", (int64_t)config->disks.version, 0);
    ha_put_int(out, "history_owner", config->disks.owner, HA_OWNER_NONE);
    ha_put_int(out, "shutdown", config->disks.shutdown, 0);
    ha_put_string(out, "disk_fault", config->disks.fault);
    ha_put_int(out, "disks_replaced", config->disks.replaced, 0);
    ha_put_int(out, "writer_seen_s", config->disks.writer.seen_s, 0);
    ha_put_int(out, "set_back_s", config->disks.writer.set_back_s, 0);
    ha_put_int(out, "set_back_at_s", config->disks.writer.set_back_at_s, 0);
    put_names(out, "publishers", config->disks.publishers);
    put_names(out, "unreported", config->disks.unreported);
    ha_put_string(out, "unconfirmed_sync", config->disks.unconfirmed_sync);
    ha_put_int(out, "version", (int64_t)config->version, 0);
    put_run(out, config->run);
    ha_put_number(out, "max_cpu", config->max_cpu);
    ha_put_number(out, "max_mem", config->max_mem);
    ha_put_number(out, "next_mem", config->next_mem);
    ha_put_number(out, "cpu", config->cpu);
    ha_put_number(out, "mem", config->mem);
    ha_put_int(out, "static", config->has_static, 0);
    ha_put_int(out, "dynamic", config->has_dynamic, 0);
    ha_put_int(out, "unmanaged", config->unmanaged, 0);
    ha_put_int(out, "runs", config->runs, 0);
    return g_string_append_c(out, '}');
}

static GString *
write_lease(const HaLeaseView *lease)
{
    GString *out = g_string_new("{");

    ha_put_int(out, "state", lease->state, -1);
    ha_put_string(out, "node", lease->node);
    ha_put_string(out, "boot", lease->boot);
    ha_put_generation(out, "generation", lease->generation);
    ha_put_int(out, "heard_s", lease->heard_s, 0);
    ha_put_int(out, "hold_ms", lease->times.hold_ms, 0);
    ha_put_int(out, "lapse_ms", lease->times.lapse_ms, 0);
    return g_string_append_c(out, '}');
}

static GString *
write_off(const HaOff *off)
{
    GString *out = g_string_new("{");

    ha_put_string(out, "boot", off->boot);
    ha_put_generation(out, "manager", off->manager);
    ha_put_int(out, "deadline_s", off->deadline_s, 0);
    ha_put_int(out, "state", off->state, -1);
    return g_string_append_c(out, '}');
}

static GString *
write_datacenter(const HaDatacenter *datacenter)
{
    GString *out = g_string_new("{");

    ha_put_string(out, "mode", datacenter->mode);
    ha_put_int(out, "rebalance_on_start", datacenter->rebalance_on_start, 0);
    ha_put_int(out, "auto_rebalance", datacenter->auto_rebalance, 0);
    ha_put_number(out, "threshold", datacenter->threshold);
    ha_put_string(out, "method", datacenter->method);
    ha_put_int(out, "hold_rounds", datacenter->hold_rounds, 0);
    ha_put_number(out, "margin", datacenter->margin);
    ha_put_string(out, "shutdown_policy", datacenter->shutdown_policy);
    ha_put_int(out, "max_workers", datacenter->max_workers, 0);
    ha_put_string(out, "profile", datacenter->profile);
    ha_put_int(out, "reboot_wait", datacenter->reboot_wait_s, HA_REBOOT_WAIT_S);
    ha_put_int(out, "fencing", datacenter->fencing, 0);
    ha_put_int(out, "holds_for_memory", datacenter->holds_for_memory, 0);
    return g_string_append_c(out, '}');
}

static GString *
write_commands(GPtrArray *commands)
{
    GString *out = g_string_new("[");

    for (guint i = 0; i < commands->len; i++) {
        if (i > 0)
            g_string_append_c(out, ',');
        ha_put_text(out, commands->pdata[i]);
    }
    return g_string_append_c(out, ']');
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

    add_row(rows, "world", "", write_world(world));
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
        add_row(rows, "lease/", key, write_lease(value));
    if (world->status != NULL)
        add_status(rows, world->status);
    if (world->datacenter != NULL)
        add_row(rows, "datacenter", "", write_datacenter(world->datacenter));
    if (world->commands->len > 0)
        add_row(rows, "commands", "", write_commands(world->commands));
    if (world->offs != NULL) {
        g_hash_table_iter_init(&iter, world->offs);
        while (g_hash_table_iter_next(&iter, &key, &value))
            add_row(rows, "off/", key, write_off(value));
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

static double
get_number(JsonObject *object, const char *name)
{
    JsonNode *node = json_object_get_member(object, name);

    return node != NULL && JSON_NODE_HOLDS_VALUE(node) ? json_node_get_double(node) : 0;
}

static char *
get_string(JsonObject *object, const char *name)
{
    return g_strdup(q_json_string(object, name, NULL));
}

static HaGeneration
get_generation(JsonObject *object, const char *name)
{
    HaGeneration generation = { 0, 0 };

    ha_generation_parse(q_json_string(object, name, NULL), &generation);
    return generation;
}

static void
read_world(HaWorld *world, const char *name, JsonObject *row)
{
    world->version = (uint64_t)q_json_int(row, "version", 0);
    world->error = get_string(row, "error");
    world->quorate = q_json_bool(row, "quorate", false);
    world->witness = q_json_bool(row, "witness", false);
    world->grace = q_json_bool(row, "grace", false);
    world->boot = get_string(row, "boot");
    world->wall_s = q_json_int(row, "wall_s", 0);
    world->status_version = (uint64_t)q_json_int(row, "status_version", 0);
    world->resources_version = (uint64_t)q_json_int(row, "resources_version", 0);
    world->rules_version = (uint64_t)q_json_int(row, "rules_version", 0);
    world->groups_version = (uint64_t)q_json_int(row, "groups_version", 0);
    world->commands_version = (uint64_t)q_json_int(row, "commands_version", 0);
    world->fence_status_version = (uint64_t)q_json_int(row, "fence_status_version", 0);
}

static void
read_node(HaWorld *world, const char *name, JsonObject *row)
{
    HaNode *node = g_new0(HaNode, 1);

    node->name = g_strdup(name);
    node->online = q_json_bool(row, "online", false);
    node->boot = get_string(row, "boot");
    node->weight = (int)q_json_int(row, "weight", 1);
    node->version = get_string(row, "version");
    node->max_cpu = get_number(row, "max_cpu");
    node->max_mem = get_number(row, "max_mem");
    node->cpu = get_number(row, "cpu");
    node->mem = get_number(row, "mem");
    node->has_capacity = q_json_bool(row, "capacity", false);
    node->has_usage = q_json_bool(row, "usage", false);
    node->restarting = q_json_bool(row, "restarting", false);
    node->in_grace = q_json_bool(row, "in_grace", false);
    node->link_flaps = q_json_bool(row, "link_flaps", false);
    node->refusal = get_string(row, "refusal");
    node->cannot_write = get_string(row, "cannot_write");
    node->domain = get_string(row, "domain");
    node->reserved_mem = get_number(row, "reserved_mem");
    node->free_memory = ha_free_memory_parse(q_json_object(row, "free_memory"));
    g_hash_table_insert(world->nodes, g_strdup(name), node);
}

static HaRun *
read_run(JsonObject *row)
{
    if (row == NULL)
        return NULL;
    HaRun *run = g_new0(HaRun, 1);
    run->node = get_string(row, "node");
    run->boot = get_string(row, "boot");
    run->start_id = get_string(row, "start");
    run->guard = get_generation(row, "guard");
    run->power_off = q_json_bool(row, "power_off", false);
    run->stated_dead = q_json_bool(row, "stated_dead", false);
    run->migrating = q_json_bool(row, "migrating", false);
    run->is_void = q_json_bool(row, "void", false);
    return run;
}

static char **
read_names(JsonArray *names)
{
    GPtrArray *list = names != NULL ? g_ptr_array_new() : NULL;

    if (list == NULL)
        return NULL;
    for (guint i = 0; i < json_array_get_length(names); i++)
        g_ptr_array_add(list, g_strdup(json_array_get_string_element(names, i)));
    g_ptr_array_add(list, NULL);
    return (char **)g_ptr_array_free(list, FALSE);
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
    HaConfig *config = g_new0(HaConfig, 1);

    config->sid = g_strdup(sid);
    config->type = get_string(row, "type");
    config->node = get_string(row, "node");
    q_schema_get_json(ha_resource_options, row, config);
    config->lock = get_string(row, "lock");
    config->unfit = read_names(q_json_array(row, "unfit"));
    config->leaves = read_names(q_json_array(row, "leaves"));
    config->no_uplink = read_names(q_json_array(row, "no_uplink"));
    config->obstacles = read_obstacles(q_json_object(row, "obstacles"));
    config->local_disks = get_string(row, "local_disks");
    config->left_to_hook = get_string(row, "left_to_hook");
    config->corruption = get_string(row, "corruption");
    config->corruption_is_local = q_json_bool(row, "corruption_is_local", false);
    config->pending_error = get_string(row, "pending_error");
    config->exclusive = read_names(q_json_array(row, "exclusive"));
    config->order = (int)q_json_int(row, "order", 0);
    config->up_s = (int)q_json_int(row, "up_s", 0);
    config->copies = read_copies(q_json_object(row, "copies"), q_json_object(row, "positions"));
    config->disks = (HaDisks){
        .replicated = q_json_bool(row, "replicated", false),
        .version = (uint64_t)q_json_int(row, "history_version", 0),
        .owner = (HaOwner)q_json_int(row, "history_owner", HA_OWNER_NONE),
        .shutdown = q_json_bool(row, "shutdown", false),
        .fault = get_string(row, "disk_fault"),
        .replaced = q_json_bool(row, "disks_replaced", false),
        .writer = { q_json_int(row, "writer_seen_s", 0), q_json_int(row, "set_back_s", 0),
                    q_json_int(row, "set_back_at_s", 0) },
        .publishers = read_names(q_json_array(row, "publishers")),
        .unreported = read_names(q_json_array(row, "unreported")),
        .unconfirmed_sync = get_string(row, "unconfirmed_sync"),
    };
    config->version = (uint64_t)q_json_int(row, "version", 0);
    config->run = read_run(q_json_object(row, "run"));
    config->max_cpu = get_number(row, "max_cpu");
    config->max_mem = get_number(row, "max_mem");
    config->next_mem = get_number(row, "next_mem");
    config->cpu = get_number(row, "cpu");
    config->mem = get_number(row, "mem");
    config->has_static = q_json_bool(row, "static", false);
    config->has_dynamic = q_json_bool(row, "dynamic", false);
    config->unmanaged = q_json_bool(row, "unmanaged", false);
    config->runs = q_json_bool(row, "runs", false);
    g_hash_table_insert(world->configs, g_strdup(sid), config);
}

static void
read_lease(HaWorld *world, const char *name, JsonObject *row)
{
    HaLeaseView *lease = g_new0(HaLeaseView, 1);

    lease->state = CLAMP(q_json_int(row, "state", HA_LEASE_HELD), HA_LEASE_FREE, HA_LEASE_FENCED);
    lease->node = g_strdup(q_json_string(row, "node", ""));
    lease->boot = g_strdup(q_json_string(row, "boot", ""));
    lease->generation = get_generation(row, "generation");
    lease->heard_s = q_json_int(row, "heard_s", 0);
    lease->times.hold_ms = (int)q_json_int(row, "hold_ms", 0);
    lease->times.lapse_ms = (int)q_json_int(row, "lapse_ms", 0);
    g_hash_table_insert(world->leases, g_strdup(name), lease);
}

static void
read_off(HaWorld *world, const char *node, JsonObject *row)
{
    HaOff *off = g_new0(HaOff, 1);

    off->node = g_strdup(node);
    off->boot = g_strdup(q_json_string(row, "boot", ""));
    off->manager = get_generation(row, "manager");
    off->deadline_s = q_json_int(row, "deadline_s", 0);
    off->state = CLAMP(q_json_int(row, "state", HA_OFF_FAILED), HA_OFF_RUNNING, HA_OFF_FAILED);
    g_hash_table_insert(world->offs, g_strdup(node), off);
}

static HaDatacenter *
read_datacenter(JsonObject *row)
{
    HaDatacenter *datacenter = ha_datacenter_new(q_json_string(row, "profile", "fast"));

    g_free(datacenter->mode);
    g_free(datacenter->method);
    g_free(datacenter->shutdown_policy);
    datacenter->mode = g_strdup(q_json_string(row, "mode", "basic"));
    datacenter->rebalance_on_start = q_json_bool(row, "rebalance_on_start", false);
    datacenter->auto_rebalance = q_json_bool(row, "auto_rebalance", false);
    datacenter->threshold = get_number(row, "threshold");
    datacenter->method = g_strdup(q_json_string(row, "method", "bruteforce"));
    datacenter->hold_rounds = (int)q_json_int(row, "hold_rounds", 0);
    datacenter->margin = get_number(row, "margin");
    datacenter->shutdown_policy = g_strdup(q_json_string(row, "shutdown_policy", "conditional"));
    datacenter->max_workers = (int)q_json_int(row, "max_workers", 0);
    datacenter->reboot_wait_s = (int)q_json_int(row, "reboot_wait", HA_REBOOT_WAIT_S);
    datacenter->fencing = CLAMP(q_json_int(row, "fencing", 0), 0, HA_FENCING_BOTH);
    datacenter->holds_for_memory = q_json_bool(row, "holds_for_memory", false);
    return datacenter;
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
        world->datacenter = read_datacenter(row);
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
        HaNode *node = g_memdup2(value, sizeof *node);
        node->name = g_strdup(node->name);
        node->boot = g_strdup(node->boot);
        node->version = g_strdup(node->version);
        node->refusal = g_strdup(node->refusal);
        node->cannot_write = g_strdup(node->cannot_write);
        node->domain = g_strdup(node->domain);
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
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        HaLeaseView *lease = g_memdup2(value, sizeof *lease);
        lease->node = g_strdup(lease->node);
        lease->boot = g_strdup(lease->boot);
        g_hash_table_insert(copy->leases, g_strdup(key), lease);
    }
    if (world->offs == NULL)
        return;
    g_hash_table_iter_init(&iter, world->offs);
    while (g_hash_table_iter_next(&iter, &key, &value)) {
        HaOff *off = g_memdup2(value, sizeof *off);
        off->node = g_strdup(off->node);
        off->boot = g_strdup(off->boot);
        g_hash_table_insert(copy->offs, g_strdup(key), off);
    }
}

HaWorld *
ha_world_copy(const HaWorld *world)
{
    HaWorld *copy = ha_world_new();

    copy->version = world->version;
    copy->error = g_strdup(world->error);
    copy->quorate = world->quorate;
    copy->witness = world->witness;
    copy->grace = world->grace;
    copy->boot = g_strdup(world->boot);
    copy->wall_s = world->wall_s;
    copy->status = world->status != NULL ? ha_status_copy(world->status) : NULL;
    copy->status_version = world->status_version;
    copy->resources_version = world->resources_version;
    copy->rules_text = g_strdup(world->rules_text);
    copy->rules_version = world->rules_version;
    copy->groups_text = g_strdup(world->groups_text);
    copy->groups_version = world->groups_version;
    copy->commands_version = world->commands_version;
    copy->fence_text = g_strdup(world->fence_text);
    copy->fence_status_text = g_strdup(world->fence_status_text);
    copy->fence_status_version = world->fence_status_version;
    for (guint i = 0; i < world->commands->len; i++)
        g_ptr_array_add(copy->commands, g_strdup(world->commands->pdata[i]));
    copy->datacenter = world->datacenter != NULL ? ha_datacenter_copy(world->datacenter) : NULL;
    copy_tables(copy, world);
    return copy;
}
