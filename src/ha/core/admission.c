#include "ha/core/admission.h"
#include <string.h>
#include "ha/core/fence.h"
#include "ha/core/group_plan.h"
#include "ha/core/view.h"

#define GIB (1024.0 * 1024 * 1024)

typedef struct {
    const HaConfig *config;
    int node;         /* where it counts now */
    bool *allowed;    /* by node; NULL: everywhere */
    GArray *together; /* int: indices of partners */
    GArray *apart;
} Item;

typedef struct {
    HaView *view;
    GPtrArray *names; /* nodes, sorted */
    int *weights;
    bool *present; /* its vote counts */
    bool *online;  /* the manager would put a service there */
    bool *proven;  /* that it is off, if it fails */
    double *left;  /* bytes; negative: not known */
    GPtrArray *items;
    GHashTable *index; /* sid -> item + 1 */
} Table;

static void
item_free(gpointer data)
{
    Item *item = data;

    g_free(item->allowed);
    g_array_unref(item->together);
    g_array_unref(item->apart);
    g_free(item);
}

static int
node_index(const Table *table, const char *name)
{
    for (guint i = 0; name != NULL && i < table->names->len; i++) {
        if (g_str_equal(table->names->pdata[i], name))
            return (int)i;
    }
    return -1;
}

static void
add_nodes(Table *table, const HaWorld *world)
{
    table->names = q_sorted_keys(world->nodes);
    table->weights = g_new0(int, table->names->len);
    table->present = g_new0(bool, table->names->len);
    table->online = g_new0(bool, table->names->len);
    table->proven = g_new0(bool, table->names->len);
    table->left = g_new0(double, table->names->len);
    for (guint i = 0; i < table->names->len; i++) {
        const HaNode *node = ha_world_node(world, table->names->pdata[i]);
        table->weights[i] = node->weight;
        table->present[i] = node->online;
        table->proven[i] =
            world->datacenter->fencing != HA_FENCING_HARDWARE
            || ha_fence_any_trusted(world->fence_text, world->fence_status_text, node->name);
        table->online[i] = round_online(ha_view_round(table->view), node->name)
                           && round_refusal(ha_view_round(table->view), node->name) == NULL
                           && node->cannot_write == NULL;
        table->left[i] = ha_view_free_memory(table->view, node->name);
    }
}

static void
add_item(Table *table, const HaService *service, const HaConfig *config)
{
    const HaAffinity *affinity = ha_view_round(table->view)->crm->affinity;
    GHashTable *priorities = ha_affinity_nodes(affinity, service->sid);
    Item *item = g_new0(Item, 1);

    item->config = config;
    item->node = node_index(table, service->target != NULL ? service->target : service->node);
    item->together = g_array_new(FALSE, FALSE, sizeof(int));
    item->apart = g_array_new(FALSE, FALSE, sizeof(int));
    if (priorities != NULL || config->copies != NULL || config->unfit != NULL) {
        item->allowed = g_new0(bool, table->names->len);
        for (guint i = 0; i < table->names->len; i++) {
            const char *node = table->names->pdata[i];
            item->allowed[i] = (priorities == NULL || g_hash_table_contains(priorities, node))
                               && ha_copies_allow(config->copies, service->node, node)
                               && ha_config_fits(config, node);
        }
    }
    g_ptr_array_add(table->items, item);
    g_hash_table_insert(table->index, config->sid, GUINT_TO_POINTER(table->items->len));
}

static void
add_partners(const Table *table, GArray *into, GPtrArray *sids)
{
    for (guint i = 0; sids != NULL && i < sids->len; i++) {
        int index = (int)GPOINTER_TO_UINT(g_hash_table_lookup(table->index, sids->pdata[i])) - 1;
        if (index >= 0)
            g_array_append_val(into, index);
    }
}

static void
add_items(Table *table, const HaWorld *world)
{
    const HaAffinity *affinity = ha_view_round(table->view)->crm->affinity;
    g_autoptr(GPtrArray) sids = q_sorted_keys(world->status->services);

    table->items = g_ptr_array_new_with_free_func(item_free);
    table->index = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < sids->len; i++) {
        const HaConfig *config = ha_world_config(world, sids->pdata[i]);
        const HaService *service = ha_status_service(world->status, sids->pdata[i]);
        if (config != NULL && config->state == HA_REQUEST_STARTED
            && service->state != HA_STATE_ERROR)
            add_item(table, service, config);
    }
    for (guint i = 0; i < table->items->len; i++) {
        Item *item = table->items->pdata[i];
        add_partners(table, item->together, ha_affinity_together(affinity, item->config->sid));
        add_partners(table, item->apart, ha_affinity_apart(affinity, item->config->sid));
    }
}

/* ------------------------------------------------------------------ one loss */

typedef struct {
    const Table *table;
    const bool *lost;
    int *at; /* item -> node; -1: not placed */
    double *left;
    HaRound
        *round; /* the CRM's tables after the loss, whose plans decide; NULL: they are not asked */
    bool needs_plans; /* the nodes of a service are taken by its partners */
} Loss;

typedef enum { FITS, NO_NODE, NO_MEMORY, NO_PROOF } Fit;

static bool
on(const Loss *loss, GArray *partners, int node)
{
    for (guint i = 0; i < partners->len; i++) {
        if (loss->at[g_array_index(partners, int, i)] == node)
            return true;
    }
    return false;
}

static bool
is_placed(const Loss *loss, GArray *partners)
{
    for (guint i = 0; i < partners->len; i++) {
        if (loss->at[g_array_index(partners, int, i)] >= 0)
            return true;
    }
    return false;
}

/* (nullable): its group, if the CRM's plan for that counts */
static const HaGroup *
planned_group(const Loss *loss, const Item *item)
{
    bool tied = item->together->len > 0 || item->apart->len > 0;

    return loss->round != NULL && tied
               ? ha_affinity_group(loss->round->crm->affinity, item->config->sid)
               : NULL;
}

/* Running services that the plans migrate to make room. */
static void
follow_plans(Loss *loss)
{
    const Table *table = loss->table;

    for (guint i = 0; i < table->items->len; i++) {
        const Item *item = table->items->pdata[i];
        const HaGroup *group = loss->at[i] >= 0 ? planned_group(loss, item) : NULL;
        int to = group != NULL ? node_index(table, group_plan_node(loss->round, group)) : -1;
        if (to < 0 || to == loss->at[i])
            continue;
        if (table->left[to] >= 0)
            loss->left[to] -= item->config->max_mem;
        if (table->left[loss->at[i]] >= 0)
            loss->left[loss->at[i]] += item->config->max_mem;
        loss->at[i] = to;
    }
}

static bool
plan_objects(const Loss *loss, const Item *item, int node)
{
    const HaGroup *group = planned_group(loss, item);
    const char *name = loss->table->names->pdata[node];

    return group != NULL && g_strcmp0(group_plan_node(loss->round, group), name) != 0
           && !group_plan_permits(loss->round, group, name, false);
}

typedef struct {
    const Loss *loss;
    const Item *item;
} Recovery;

static HaAccess
access_after_loss(const char *name, gconstpointer data)
{
    const Recovery *recovery = data;
    const Table *table = recovery->loss->table;
    const HaRound *round = ha_view_round(table->view);
    int node = node_index(table, name);

    if (node < 0 || recovery->loss->lost[node] || !table->present[node])
        return HA_ACCESS_OFFLINE;
    if (!recovery->item->allowed[node] || round_refusal(round, name) != NULL
        || ha_world_cannot_write(round->world, name))
        return HA_ACCESS_BLOCKED;
    return table->online[node] ? HA_ACCESS_READY : HA_ACCESS_AVOIDED;
}

static HaDisksQuery
query_of(const Recovery *recovery)
{
    const HaConfig *config = recovery->item->config;

    return (HaDisksQuery){ .config = config,
                           .home = ha_disks_home(config, config->node),
                           .now_s = ha_view_round(recovery->loss->table->view)->world->wall_s,
                           .access = access_after_loss,
                           .data = recovery };
}

/* G5: a replicated VM needs room at its newest copy, unless a partner may keep it from there. */
static bool
may_take(const Loss *loss, const Item *item, int node)
{
    const char *name = loss->table->names->pdata[node];
    Recovery recovery = { loss, item };

    if (loss->lost[node] || (item->allowed != NULL && !item->allowed[node]))
        return false;
    if (item->config->copies == NULL)
        return loss->table->online[node];
    HaDisksQuery query = query_of(&recovery);
    const char *newest = ha_disks_choose(&query);
    if (newest == NULL || access_after_loss(name, &recovery) < HA_ACCESS_AVOIDED)
        return false;
    return ha_disks_hold(&query, name, NULL) == HA_HOLD_NONE
           && (ha_copies_compare(item->config->copies, query.home, name, newest) >= 0
               || item->together->len > 0
               || on(loss, item->apart, node_index(loss->table, newest)));
}

/* The node with most memory left of those that may take it; unknown memory comes last. */
static Fit
place(Loss *loss, int index)
{
    const Table *table = loss->table;
    const Item *item = table->items->pdata[index];
    bool bound = is_placed(loss, item->together);
    bool taken = false;
    int best = -1;
    Fit fit = NO_NODE;

    if (!table->proven[item->node])
        return NO_PROOF;
    for (int node = 0; node < (int)table->names->len; node++) {
        if (!may_take(loss, item, node))
            continue;
        if (on(loss, item->apart, node) || (bound && !on(loss, item->together, node))) {
            taken = true;
            continue;
        }
        if (table->online[node] && plan_objects(loss, item, node))
            continue;
        if (table->left[node] >= 0 && loss->left[node] < item->config->max_mem) {
            fit = NO_MEMORY;
            continue;
        }
        if (best < 0 || loss->left[node] > loss->left[best])
            best = node;
    }
    loss->needs_plans = loss->needs_plans || (fit == NO_NODE && best < 0 && taken);
    if (best < 0)
        return fit;
    const HaGroup *group = planned_group(loss, item);
    if (group != NULL && table->online[best] && !plan_objects(loss, item, best))
        group_plan_keep(loss->round, group);
    loss->at[index] = best;
    if (table->left[best] >= 0)
        loss->left[best] -= item->config->max_mem;
    return FITS;
}

static int
compare_items(gconstpointer a, gconstpointer b, gpointer data)
{
    const Table *table = data;
    const Item *x = table->items->pdata[*(const int *)a], *y = table->items->pdata[*(const int *)b];
    bool bound_x = x->allowed != NULL, bound_y = y->allowed != NULL;

    /* Those with fewest choices first, then the largest. */
    if (bound_x != bound_y)
        return bound_x ? -1 : 1;
    if (x->config->max_mem != y->config->max_mem)
        return x->config->max_mem > y->config->max_mem ? -1 : 1;
    return strcmp(x->config->sid, y->config->sid);
}

/* (transfer full) (nullable): why it cannot start on the first node that would otherwise do */
static char *
obstacle_text(const Loss *loss, const Item *item)
{
    const Table *table = loss->table;
    const HaConfig *config = item->config;
    Recovery recovery = { loss, item };
    HaDisksQuery query = query_of(&recovery);

    for (guint i = 0; i < table->names->len; i++) {
        const char *node = table->names->pdata[i];
        const char *why = ha_obstacles_at(config->obstacles, node)->start;
        if (loss->lost[i] || !(config->copies != NULL ? table->present[i] : table->online[i]))
            continue;
        if (why != NULL)
            return g_strdup_printf("it cannot start on %s: %s", node, why);
        HaHold hold = config->copies != NULL ? ha_disks_hold(&query, node, NULL) : HA_HOLD_NONE;
        if (hold == HA_HOLD_SHUTDOWN || hold == HA_HOLD_IN_SYNC || hold == HA_HOLD_ABANDONED)
            return g_strdup(ha_hold_text(hold));
        if (hold != HA_HOLD_NONE)
            return g_strdup_printf("its replica on %s is too old or in doubt", node);
    }
    return NULL;
}

/* Not its rules alone: nodes that they allow may be in maintenance, or away. */
static char *
away_text(const Loss *loss, const Item *item)
{
    const Table *table = loss->table;
    HaRound *round = ha_view_round(table->view);
    g_autoptr(GPtrArray) away = g_ptr_array_new_with_free_func(g_free);
    bool rules = false, maintenance = true;

    for (guint i = 0; i < table->names->len; i++) {
        const char *node = table->names->pdata[i];
        if (loss->lost[i])
            continue;
        rules = rules || table->online[i];
        maintenance = maintenance && round_node(round, node) == HA_NODE_MAINTENANCE;
        if (item->config->copies != NULL && table->present[i]
            && round_node(round, node) == HA_NODE_MAINTENANCE)
            continue; /* G5: that is no obstacle */
        if (!table->online[i] && (item->allowed == NULL || item->allowed[i]))
            g_ptr_array_add(away,
                            g_strdup_printf("%s %s", node,
                                            round_node(round, node) == HA_NODE_MAINTENANCE
                                                ? "is in maintenance"
                                            : round_online(round, node) ? "takes no part in HA"
                                                                        : "is offline"));
    }
    const char *disks = item->config->local_disks;
    bool alone = item->config->copies != NULL && g_hash_table_size(item->config->copies) == 0;
    char *obstacle = away->len == 0 ? obstacle_text(loss, item) : NULL;
    if (obstacle != NULL)
        return obstacle;
    if (alone)
        return g_strconcat("its disks are only on that node", disks != NULL ? ": " : NULL, disks,
                           NULL);
    if (away->len == 0 && item->config->unfit != NULL && item->config->copies == NULL)
        return g_strdup("no permitted node has its storages");
    if (away->len == 0)
        return g_strdup(item->config->copies != NULL ? "no node with a replica of its disks is left"
                                                     : "its rules leave no node");
    if (maintenance && away->len > 1)
        return g_strdup("all other nodes are in maintenance");
    g_ptr_array_add(away, NULL);
    g_autofree char *list = g_strjoinv(", ", (char **)away->pdata);
    return g_strdup_printf("%s%s", rules ? "its rules leave no other node, and " : "", list);
}

static void
add_unplaced(const Loss *loss, JsonArray *rows, const Item *item, Fit fit)
{
    JsonObject *row = json_object_new();
    g_autofree char *why =
        fit == NO_MEMORY
            ? g_strdup_printf("no node has %.1f GiB of memory left", item->config->max_mem / GIB)
        : fit == NO_PROOF ? g_strdup("no tested fence device could confirm that its node is off, "
                                     "which 'fencing: hardware' requires")
                          : away_text(loss, item);

    json_object_set_string_member(row, "sid", item->config->sid);
    json_object_set_string_member(row, "why", why);
    json_array_add_object_element(rows, row);
}

static bool
keeps_quorum(const Table *table, const bool *lost)
{
    int total = 0, left = 0;

    for (guint i = 0; i < table->names->len; i++) {
        total += table->weights[i];
        left += lost[i] || !table->present[i] ? 0 : table->weights[i];
    }
    return ha_world_goes_on(ha_view_round(table->view)->world, left, total);
}

static JsonArray *
place_all(Loss *loss)
{
    const Table *table = loss->table;
    g_autoptr(GArray) waiting = g_array_new(FALSE, FALSE, sizeof(int));
    JsonArray *unplaced = json_array_new();

    for (guint i = 0; i < table->items->len; i++) {
        const Item *item = table->items->pdata[i];
        loss->at[i] = item->node;
        if (item->node < 0 || !loss->lost[item->node])
            continue;
        loss->at[i] = -1;
        g_array_append_val(waiting, i);
    }
    if (loss->round != NULL)
        follow_plans(loss);
    g_array_sort_with_data(waiting, compare_items, (gpointer)table);
    for (guint i = 0; i < waiting->len; i++) {
        int index = g_array_index(waiting, int, i);
        Fit fit = place(loss, index);
        if (fit != FITS)
            add_unplaced(loss, unplaced, table->items->pdata[index], fit);
    }
    return unplaced;
}

/* Placing one service after the other is fast, and nearly always enough. Where it is not, the CRM's
 * search may still find a placement. */
static JsonArray *
place_or_plan(Loss *loss)
{
    const Table *table = loss->table;
    JsonArray *unplaced = place_all(loss);

    if (!loss->needs_plans)
        return unplaced;
    json_array_unref(unplaced);
    g_autoptr(GHashTable) lost = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < table->names->len; i++) {
        loss->left[i] = table->left[i];
        if (loss->lost[i])
            g_hash_table_add(lost, table->names->pdata[i]);
    }
    g_autoptr(HaView) view = ha_view_after_loss(table->view, lost);
    loss->round = ha_view_round(view);
    unplaced = place_all(loss);
    loss->round = NULL;
    return unplaced;
}

/* Adds the loss of @lost to @losses unless it can be absorbed. */
static void
try_loss(const Table *table, const bool *lost, JsonArray *losses)
{
    Loss loss = { table, lost, g_new(int, MAX(table->items->len, 1)),
                  g_memdup2(table->left, table->names->len * sizeof(double)) };
    bool quorate = keeps_quorum(table, lost);
    JsonArray *unplaced = quorate ? place_or_plan(&loss) : json_array_new();

    if (!quorate || json_array_get_length(unplaced) > 0) {
        JsonObject *row = json_object_new();
        JsonArray *nodes = json_array_new();
        for (guint i = 0; i < table->names->len; i++) {
            if (lost[i])
                json_array_add_string_element(nodes, table->names->pdata[i]);
        }
        json_object_set_array_member(row, "nodes", nodes);
        json_object_set_int_member(row, "quorate", quorate);
        json_object_set_array_member(row, "unplaced", json_array_ref(unplaced));
        json_array_add_object_element(losses, row);
    }
    json_array_unref(unplaced);
    g_free(loss.at);
    g_free(loss.left);
}

/* ------------------------------------------------------------------ all of them */

static JsonObject *
try_all(const Table *table, bool pairs)
{
    guint count = table->names->len;
    g_autofree bool *lost = g_new0(bool, MAX(count, 1));
    JsonArray *losses = json_array_new();
    JsonObject *answer = json_object_new();

    for (guint a = 0; a < count; a++) {
        lost[a] = true;
        for (guint b = pairs ? a + 1 : a; b < (pairs ? count : a + 1); b++) {
            bool was = lost[b];
            lost[b] = true;
            /* Who is away already is lost in any case. */
            if (table->present[a] && table->present[b])
                try_loss(table, lost, losses);
            lost[b] = was;
        }
        lost[a] = false;
    }
    json_object_set_int_member(answer, "ok", json_array_get_length(losses) == 0);
    json_object_set_array_member(answer, "losses", losses);
    return answer;
}

static char *
loss_text(JsonObject *loss)
{
    JsonArray *nodes = q_json_array(loss, "nodes");
    JsonArray *unplaced = q_json_array(loss, "unplaced");
    GString *out = g_string_new(json_array_get_string_element(nodes, 0));

    if (json_array_get_length(nodes) > 1)
        g_string_append_printf(out, " and %s", json_array_get_string_element(nodes, 1));
    if (!q_json_bool(loss, "quorate", true)) {
        /* Who is left has nobody to hear its renewals (S19, S29). */
        g_string_append(out, ": no majority remains, so no HA VM keeps running");
    } else {
        JsonObject *first = json_array_get_object_element(unplaced, 0);
        g_string_append_printf(out, ": %u would not run, such as %s: %s",
                               json_array_get_length(unplaced), q_json_string(first, "sid", ""),
                               q_json_string(first, "why", ""));
    }
    return g_string_free(out, FALSE);
}

static char *
sentence(JsonObject *answer, guint nodes, guint unknown)
{
    JsonObject *one = q_json_object(answer, "one"), *two = q_json_object(answer, "two");
    JsonArray *losses = q_json_array(one, "losses");
    GString *out = g_string_new(NULL);

    if (json_array_get_length(losses) > 0) {
        g_autofree char *worst = loss_text(json_array_get_object_element(losses, 0));
        g_string_append_printf(out, "NOT every single node may fail (%s)", worst);
        if (nodes == 2 && !q_json_bool(json_array_get_object_element(losses, 0), "quorate", true))
            g_string_append(out, "; two nodes need a witness: pvecm qdevice setup");
    } else if (two != NULL && q_json_bool(two, "ok", false)) {
        g_string_append(out, "any two nodes may fail");
    } else {
        g_string_append(out, "any one node may fail");
        losses = two != NULL ? q_json_array(two, "losses") : NULL;
        if (losses != NULL) {
            g_autofree char *worst = loss_text(json_array_get_object_element(losses, 0));
            g_string_append_printf(out, ", not any two (%s)", worst);
        }
    }
    if (unknown > 0)
        g_string_append_printf(out, "; memory of %u %s not known and not counted", unknown,
                               unknown == 1 ? "node is" : "nodes is");
    return g_string_free(out, FALSE);
}

JsonObject *
ha_admission(const HaWorld *world, const HaTiming *timing)
{
    Table table = { .view = ha_view_new(world, timing, "") };
    JsonObject *answer = json_object_new();
    JsonArray *unknown = json_array_new();

    add_nodes(&table, world);
    add_items(&table, world);
    json_object_set_object_member(answer, "one", try_all(&table, false));
    if (table.names->len >= 3)
        json_object_set_object_member(answer, "two", try_all(&table, true));
    for (guint i = 0; i < table.names->len; i++) {
        if (table.online[i] && table.left[i] < 0)
            json_array_add_string_element(unknown, table.names->pdata[i]);
    }
    g_autofree bool *nobody = g_new0(bool, MAX(table.names->len, 1));
    bool quorate = keeps_quorum(&table, nobody);
    g_autofree char *text =
        quorate ? sentence(answer, table.names->len, json_array_get_length(unknown))
                : g_strdup("there is no quorum: nothing is restarted until enough nodes are back");
    if (quorate && world->status->disarm_mode != NULL) {
        g_free(text);
        text = g_strdup("HA is disarmed: nothing is restarted, whichever node fails, until: "
                        "ha-manager crm-command arm-ha");
        if (table.names->len >= 3)
            json_object_set_int_member(q_json_object(answer, "two"), "ok", 0);
    }
    /* A node that sees nobody finds nobody to lose. */
    if (!quorate || world->status->disarm_mode != NULL)
        json_object_set_int_member(q_json_object(answer, "one"), "ok", 0);
    json_object_set_array_member(answer, "unknown", unknown);
    json_object_set_string_member(answer, "text", text);
    g_ptr_array_unref(table.items);
    g_hash_table_unref(table.index);
    g_ptr_array_unref(table.names);
    g_free(table.weights);
    g_free(table.present);
    g_free(table.online);
    g_free(table.proven);
    g_free(table.left);
    ha_view_free(table.view);
    return answer;
}
