#include "base/hold_id.h"
#include "view/view_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "ha/core/model/status_groups.h"
#include "storage/config/state.h"
#include "storage/core/storage_cfg.h"
#include "storage/monitor.h"

/* What a guest's row was made of: unless that differs, the row stays. */
typedef struct {
    const char *node, *type; /* by its path, like vmid; static or interned */
    uint32_t vmid;
    uint64_t version;
    int64_t sampled_at_s;
    const char *status, *halt, *state, *pool; /* static or interned */
    bool seen;
} Inputs;

GPtrArray *
view_parts_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)view_part_free);
}

/* ------------------------------------------------------------------ rows that differ */

/* Rights are kept by a row's place in the order. */
static void
forget_order(ClusterView *view)
{
    g_clear_pointer(&view->order, g_ptr_array_unref);
    g_hash_table_remove_all(view->rights);
}

/* Takes @row. @parts gets what is new about it. */
static void
put_row(ClusterView *view, ViewRow *row, GPtrArray *parts)
{
    ViewRow *old = g_hash_table_lookup(view->rows, row->id);

    if (old != NULL) { /* it can differ though the text does not */
        g_clear_pointer(&old->sample, view_sample_unref);
        old->sample = g_steal_pointer(&row->sample);
    }
    if (old != NULL && strcmp(old->text, row->text) == 0) {
        view_row_free(row);
        return;
    }
    ViewPart *part = g_new0(ViewPart, 1);
    *part = (ViewPart){ .path = g_strdup(row->path),
                        .privilege = row->privilege,
                        .text = g_strdup(row->text),
                        .bare = g_strdup(row->bare) };
    g_ptr_array_add(parts, part);
    if (old == NULL) {
        forget_order(view);
        g_hash_table_insert(view->rows, row->id, row);
        return;
    }
    g_free(old->text);
    g_free(old->bare);
    old->text = g_steal_pointer(&row->text);
    old->bare = g_steal_pointer(&row->bare);
    view_row_free(row);
}

static void
drop_row(ClusterView *view, const char *id, GPtrArray *parts)
{
    const ViewRow *row = g_hash_table_lookup(view->rows, id);

    if (row == NULL) {
        return;
    }
    ViewPart *part = g_new0(ViewPart, 1);
    *part = (ViewPart){ .path = g_strdup(row->path),
                        .privilege = row->privilege,
                        .text = g_strdup_printf("{\"id\":\"%s\",\"removed\":1}", id) };
    part->bare = row->bare != NULL ? g_strdup(part->text) : NULL;
    g_ptr_array_add(parts, part);
    forget_order(view);
    g_hash_table_remove(view->rows, id);
}

/* ------------------------------------------------------------------ guests */

static ViewGuest *
summary(const HaFile *file)
{
    if (file->derived == NULL) {
        ha_file_derive(file, view_guest_new(file->text), view_guest_free);
    }
    return file->derived;
}

/* vmid → node on which it may run. */
static GHashTable *
running_guests(const ClusterView *view)
{
    GHashTable *running = g_hash_table_new(NULL, NULL);
    JsonArray *records = ha_mirror_records(view->mirror);

    for (guint i = 0; records != NULL && i < json_array_get_length(records); i++) {
        JsonObject *record = json_array_get_object_element(records, i);
        if (!q_json_bool(record, "dead", false)
            && !q_is_hold_id(q_json_string(record, "start", NULL))) {
            g_hash_table_insert(running, GUINT_TO_POINTER(q_json_int(record, "vmid", 0)),
                                (gpointer)g_intern_string(q_json_string(record, "node", "")));
        }
    }
    return running;
}

static const char *
guest_status(const ClusterView *view, GHashTable *running, uint32_t vmid, const char *node)
{
    const char *runs_on = g_hash_table_lookup(running, GUINT_TO_POINTER(vmid));

    if (!ha_mirror_online(view->mirror, runs_on != NULL ? runs_on : node)) {
        return "unknown";
    }
    return runs_on != NULL ? "running" : "stopped";
}

/* Returns: interned, or NULL */
static const char *
guest_halt(const ClusterView *view, const ViewGuestFacts *facts)
{
    JsonObject *halted = g_hash_table_lookup(view->halted, facts->node);

    if (halted == NULL || json_object_get_size(halted) == 0
        || strcmp(facts->status, "running") != 0) {
        return NULL;
    }
    g_autofree char *vmid = g_strdup_printf("%u", facts->vmid);
    return g_intern_string(q_json_string(halted, vmid, NULL));
}

/* "nodes/node1/qemu-server/100.conf" */
static bool
split_guest_path(const char *path, const char **node, const char **type, uint32_t *vmid)
{
    g_auto(GStrv) parts = g_strsplit(path, "/", 5);

    if (g_strv_length(parts) != 4 || !g_str_has_suffix(parts[3], ".conf")) {
        return false;
    }
    *node = g_intern_string(parts[1]);
    *type = strcmp(parts[2], "lxc") == 0 ? "lxc" : "qemu";
    *vmid = (uint32_t)g_ascii_strtoull(parts[3], NULL, 10);
    return *vmid > 0;
}

static void
refresh_guest(ClusterView *view, const char *path, GHashTable *running, GPtrArray *parts)
{
    const HaFile *file = ha_mirror_file(view->mirror, path);
    Inputs *inputs = g_hash_table_lookup(view->inputs, path);
    ViewGuestFacts facts = { 0 };

    if (inputs != NULL) {
        facts =
            (ViewGuestFacts){ .node = inputs->node, .type = inputs->type, .vmid = inputs->vmid };
    } else if (!split_guest_path(path, &facts.node, &facts.type, &facts.vmid)) {
        return;
    }
    g_autofree char *sid =
        g_strdup_printf("%s:%u", strcmp(facts.type, "lxc") == 0 ? "ct" : "vm", facts.vmid);
    g_autofree char *key = g_strdup_printf("pve-vm-9.0/%u", facts.vmid);
    facts.figures = g_hash_table_lookup(view->figures, key);
    facts.status = guest_status(view, running, facts.vmid, facts.node);
    facts.halt = guest_halt(view, &facts);
    facts.state = g_hash_table_lookup(view->states, sid);
    facts.pool = g_hash_table_lookup(view->pools, GUINT_TO_POINTER(facts.vmid));
    Inputs now = { .node = facts.node,
                   .type = facts.type,
                   .vmid = facts.vmid,
                   .version = file->version,
                   .sampled_at_s = facts.figures != NULL ? facts.figures->time_s : 0,
                   .status = facts.status,
                   .halt = facts.halt,
                   .state = facts.state,
                   .pool = facts.pool,
                   .seen = true };
    if (inputs != NULL && inputs->version == now.version && inputs->sampled_at_s == now.sampled_at_s
        && inputs->status == now.status && inputs->halt == now.halt && inputs->state == now.state
        && inputs->pool == now.pool) {
        inputs->seen = true;
        return;
    }
    if (inputs == NULL) {
        inputs = g_new0(Inputs, 1);
        g_hash_table_insert(view->inputs, g_strdup(path), inputs);
    }
    *inputs = now;
    put_row(view, view_guest_row(summary(file), &facts), parts);
}

void
view_refresh_guests(ClusterView *view, GPtrArray *parts)
{
    g_autoptr(GPtrArray) paths = ha_mirror_paths(view->mirror);
    g_autoptr(GHashTable) running = running_guests(view);
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GHashTableIter iter;
    gpointer value;

    for (guint i = 0; i < paths->len; i++) {
        if (g_str_has_prefix(paths->pdata[i], "nodes/")) {
            refresh_guest(view, paths->pdata[i], running, parts);
        }
    }
    g_autoptr(GPtrArray) gone = g_ptr_array_new_with_free_func(g_free);
    g_hash_table_iter_init(&iter, view->inputs);
    while (g_hash_table_iter_next(&iter, NULL, &value)) {
        Inputs *inputs = value;
        char *id = g_strdup_printf("%s/%u", inputs->type, inputs->vmid);
        if (inputs->seen) {
            inputs->seen = false;
            g_hash_table_add(present, id);
        } else {
            g_ptr_array_add(gone, id);
            g_hash_table_iter_remove(&iter);
        }
    }
    for (guint i = 0; i < gone->len; i++) {
        if (!g_hash_table_contains(present, gone->pdata[i])) { /* else it moved */
            drop_row(view, gone->pdata[i], parts);
        }
    }
}

/* ------------------------------------------------------------------ the rest of the rows */

/* A handful for each node: made anew, and told if they differ. */
static void
refresh_nodes(ClusterView *view, GHashTable *present, GPtrArray *parts)
{
    JsonObject *members = ha_mirror_members(view->mirror);
    JsonObject *list = members != NULL ? q_json_object(members, "nodelist") : NULL;
    g_autoptr(GList) names = list != NULL ? json_object_get_members(list) : NULL;
    const HaFile *file = ha_mirror_file(view->mirror, "storage.cfg");
    g_autoptr(StorageConfig) storages = storage_config_parse(file != NULL ? file->text : NULL);
    g_autoptr(GPtrArray) ids = storage_config_ids(storages);

    if (names == NULL) { /* alone */
        names = g_list_prepend(NULL, (gpointer)cfs_client_node(view->cfs));
    }
    for (GList *item = names; item != NULL; item = item->next) {
        const char *node = item->data;
        bool online = ha_mirror_online(view->mirror, node);
        const char *lost = ha_mirror_figures(view->mirror, node, STORAGE_STATUS_KEY);
        g_autofree char *key = g_strdup_printf("pve-node-9.0/%s", node);
        g_autofree char *name = g_strdup_printf("node/%s", node);
        const char *status = !online                                ? "offline"
                             : view_silence_is(view->silence, node) ? "unknown"
                                                                    : "online";
        g_autoptr(GPtrArray) rows = view_zones_rows(view->zones, node, online);
        g_ptr_array_insert(rows, 0,
                           view_node_row(node, status, g_hash_table_lookup(view->states, name),
                                         g_hash_table_lookup(view->figures, key)));
        for (guint i = 0; i < rows->len; i++) {
            g_hash_table_add(present, g_strdup(((ViewRow *)rows->pdata[i])->id));
            put_row(view, rows->pdata[i], parts);
        }
        for (guint i = 0; i < ids->len; i++) {
            const QSection *section = storage_config_find(storages, ids->pdata[i], NULL);
            g_autofree char *line =
                g_strdup_printf("pve-storage-9.0/%s/%s", node, (char *)ids->pdata[i]);
            if (storage_section_is_disabled(section) || !storage_section_is_on(section, node)) {
                continue;
            }
            bool answers = online && !storage_states_name(lost, ids->pdata[i]);
            ViewRow *row =
                view_storage_row(node, section, answers, g_hash_table_lookup(view->figures, line));
            g_hash_table_add(present, g_strdup(row->id));
            put_row(view, row, parts);
        }
    }
}

void
view_refresh_others(ClusterView *view, GPtrArray *parts)
{
    g_autoptr(GHashTable) present = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) pools = q_sorted_keys(view->users->pools);
    g_autoptr(GPtrArray) ids = q_sorted_keys(view->rows);

    refresh_nodes(view, present, parts);
    for (guint i = 0; i < pools->len; i++) {
        ViewRow *row = view_pool_row(pools->pdata[i]);
        g_hash_table_add(present, g_strdup(row->id));
        put_row(view, row, parts);
    }
    for (guint i = 0; i < ids->len; i++) {
        const ViewRow *row = g_hash_table_lookup(view->rows, ids->pdata[i]);
        if (strcmp(row->type, "vm") != 0 && !g_hash_table_contains(present, ids->pdata[i])) {
            g_autofree char *id = g_strdup(ids->pdata[i]);
            ids->pdata[i] = NULL;
            drop_row(view, id, parts);
        }
    }
}

/* ------------------------------------------------------------------ what HA says */

void
view_add_part(GPtrArray *parts, const char *path, const char *privilege, char *text)
{
    ViewPart *part = g_new0(ViewPart, 1);

    *part = (ViewPart){ .path = g_strdup(path), .privilege = privilege, .text = text };
    g_ptr_array_add(parts, part);
}

static void
take_state(ClusterView *view, GHashTable *states, const char *id, const char *state,
           GPtrArray *parts)
{
    const char *word = g_intern_string(state);

    g_hash_table_insert(states, g_strdup(id), (gpointer)word);
    if (g_hash_table_lookup(view->states, id) != word) {
        g_autoptr(JsonObject) row = json_object_new();
        json_object_set_string_member(row, "id", id);
        json_object_set_string_member(row, "state", word);
        view_add_part(parts, "/", "Sys.Audit", q_json_object_text(row, Q_JSON_COMPACT));
    }
}

/* Placed nowhere because too much would be lost: somebody has to say a word. */
static const char *
state_of(JsonObject *service)
{
    const char *state = q_json_string(service, "state", "unknown");
    bool held = q_json_int(service, "loss", HA_LOSS_NONE) == HA_LOSS_HELD;

    return held && strcmp(state, ha_state_name(HA_STATE_RECOVERY)) == 0 ? "recovery-held" : state;
}

/* States of services and nodes in the manager's document. */
void
view_refresh_states(ClusterView *view)
{
    const HaFile *file = ha_mirror_file(view->mirror, "ha/manager_status");

    if (file == NULL || file->version == view->states_version) {
        return;
    }
    GPtrArray *parts = view_parts_new();
    view->states_version = file->version;
    GHashTable *states = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(JsonObject) status =
        ha_status_expand_groups(q_json_parse_object(file->text, -1, NULL));
    JsonObject *services = status != NULL ? q_json_object(status, "service_status") : NULL;
    JsonObject *nodes = status != NULL ? q_json_object(status, "node_status") : NULL;
    g_autoptr(GList) sids = services != NULL ? json_object_get_members(services) : NULL;
    g_autoptr(GList) names = nodes != NULL ? json_object_get_members(nodes) : NULL;

    for (GList *sid = sids; sid != NULL; sid = sid->next) {
        JsonObject *service = q_json_object(services, sid->data);
        if (service != NULL) {
            take_state(view, states, sid->data, state_of(service), parts);
        }
    }
    for (GList *name = names; name != NULL; name = name->next) {
        g_autofree char *id = g_strdup_printf("node/%s", (char *)name->data);
        take_state(view, states, id, q_json_string(nodes, name->data, "unknown"), parts);
    }
    g_hash_table_unref(view->states);
    view->states = states;
    g_mutex_lock(&view->lock);
    view->ha_disarmed = status != NULL && q_json_object(status, "disarm") != NULL;
    g_mutex_unlock(&view->lock);
    view_feed_tell(view->feed, "ha", parts);
}

void
view_tell_quorum(ClusterView *view)
{
    JsonObject *members = ha_mirror_members(view->mirror);
    JsonObject *cluster = members != NULL ? q_json_object(members, "cluster") : NULL;
    bool quorate = cluster == NULL || q_json_bool(cluster, "quorate", false);

    if (view->quorate != quorate) {
        GPtrArray *parts = view_parts_new();
        view->quorate = quorate;
        view_add_part(parts, NULL, NULL, g_strdup_printf("{\"quorate\":%d}", quorate));
        view_feed_tell(view->feed, "quorum", parts);
    }
}

void
view_tell_storages(ClusterView *view, const GPtrArray *resources)
{
    GPtrArray *parts = view_parts_new();

    for (guint i = 0; i < resources->len; i++) {
        const ViewPart *part = resources->pdata[i];
        if (!g_str_has_prefix(part->text, "{\"id\":\"storage/")) {
            continue;
        }
        g_autoptr(JsonObject) row = q_json_parse_object(part->text, -1, NULL);
        const char *id = q_json_string(row, "id", "");
        const char *status = g_intern_string(q_json_string(row, "status", NULL));
        if (g_hash_table_lookup(view->storages, id) != status) {
            view_add_part(parts, part->path, part->privilege, g_strdup(part->text));
        }
        if (status != NULL) {
            g_hash_table_insert(view->storages, g_strdup(id), (gpointer)status);
        } else {
            g_hash_table_remove(view->storages, id);
        }
    }
    view_feed_tell(view->feed, "storage", parts);
}
