#include "ha/core/rules/search.h"
#include "ha/core/rules/matching.h"

/* Branch and bound, deepened by the number of groups that may be displaced. Work is counted in
 * nodes and neighbours visited, so that the result does not depend on the machine. */
enum { MOST_WORK = 400 * 1000, LEAST_WORK = 4 * 1000 };

typedef enum {
    AT_HOME,  /* it stays unless it is displaced */
    WAITING,  /* on the stack: it occupies no node */
    ASSIGNED, /* on the trail */
} UnitState;

typedef struct {
    HaSearchUnit unit; /* first */
    int64_t *costs;    /* NULL: not filled yet */
    int64_t floor;     /* the least that it can cost once it waits */
    int64_t cost;      /* in the result */
    guint options;     /* free nodes when the search began */
    UnitState state;
    int at;
} Unit;

typedef struct {
    Unit *unit;
    int node; /* HA_NOWHERE: unplaced */
    int64_t cost;
} Choice;

/* What taking a node would mean for the unit that is being placed. */
typedef struct {
    int64_t
        least; /* its own cost plus the floors of those displaced; HA_COST_NEVER: not possible */
    guint displaced;
} Option;

struct HaSearch {
    Unit *units;
    guint count, nodes;
    HaSearchCosts fill;
    gpointer data;
    int64_t *shared_work;
    GPtrArray *open;     /* Unit that need a node; the one with the fewest options last */
    GArray *result;      /* Choice */
    int64_t cost;        /* of the result */
    int64_t unavoidable; /* no placement costs less */
    bool cut_short;

    /* of the descent under way */
    GPtrArray *stack;
    GArray *trail;
    int64_t to_beat;
    int64_t work;
    bool first_is_enough, found, needs_depth;
};

HaSearch *
ha_search_new(GPtrArray *component, guint nodes, int64_t *work, HaSearchCosts costs, gpointer data)
{
    HaSearch *search = g_new(HaSearch, 1);

    *search = (HaSearch){ .units = g_new0(Unit, component->len),
                          .count = component->len,
                          .nodes = nodes,
                          .fill = costs,
                          .data = data,
                          .open = g_ptr_array_new(),
                          .result = g_array_new(FALSE, FALSE, sizeof(Choice)),
                          .stack = g_ptr_array_new(),
                          .trail = g_array_new(FALSE, FALSE, sizeof(Choice)) };
    search->shared_work = work;
    for (guint i = 0; i < component->len; i++)
        search->units[i].unit = (HaSearchUnit){ .group = component->pdata[i], .home = HA_NOWHERE };
    return search;
}

void
ha_search_free(HaSearch *search)
{
    if (search == NULL)
        return;
    for (guint i = 0; i < search->count; i++)
        g_free(search->units[i].costs);
    g_free(search->units);
    g_ptr_array_unref(search->open);
    g_array_unref(search->result);
    g_ptr_array_unref(search->stack);
    g_array_unref(search->trail);
    g_free(search);
}

HaSearchUnit *
ha_search_unit(HaSearch *search, const HaGroup *group)
{
    return &search->units[group->place].unit;
}

bool
ha_search_was_cut_short(const HaSearch *search)
{
    return search->cut_short;
}

static Unit *
neighbour(const HaSearch *search, const Unit *unit, guint index)
{
    return &search->units[((HaGroup *)unit->unit.group->apart->pdata[index])->place];
}

static bool
is_open(const Unit *unit)
{
    return unit->unit.unplaced_cost > 0;
}

/* The part of @cost that stands for VMs that are down and for violated rules. */
static int64_t
grave_part(int64_t cost)
{
    return cost - (cost % HA_COST_VIOLATION);
}

static const int64_t *
costs_of(HaSearch *search, Unit *unit)
{
    if (unit->costs != NULL)
        return unit->costs;
    unit->costs = g_new0(int64_t, search->nodes + 1);
    search->fill(&unit->unit, unit->costs, search->data);
    unit->floor = is_open(unit) ? unit->unit.unplaced_cost : HA_COST_NEVER;
    for (guint node = 0; node < search->nodes; node++) {
        int64_t cost = unit->costs[node];
        if (cost != HA_COST_NEVER && (is_open(unit) || (int)node != unit->unit.home)
            && (unit->floor == HA_COST_NEVER || cost < unit->floor))
            unit->floor = cost;
    }
    return unit->costs;
}

/* ------------------------------------------------------------------ the descent */

/* @displace: how many more groups may be displaced */
static void
list_options(HaSearch *search, Unit *unit, guint displace, Option *options)
{
    const int64_t *costs = costs_of(search, unit);

    search->work -= search->nodes + unit->unit.group->apart->len;
    for (guint node = 0; node < search->nodes; node++)
        options[node] = (Option){ costs[node], 0 };
    for (guint i = 0; i < unit->unit.group->apart->len; i++) {
        Unit *other = neighbour(search, unit, i);
        if (other->state == WAITING || other->at == HA_NOWHERE)
            continue;
        Option *option = &options[other->at];
        if (option->least == HA_COST_NEVER)
            continue;
        bool movable = other->state == AT_HOME && !other->unit.fixed;
        if (movable && displace > 0) { /* else the costs are not needed yet, and take time */
            costs_of(search, other);
            movable = other->floor != HA_COST_NEVER;
            option->least += other->floor;
        }
        option->displaced++;
        if (!movable)
            option->least = HA_COST_NEVER;
    }
}

static void
keep_trail(HaSearch *search)
{
    for (guint i = 0; i < search->result->len; i++) {
        Unit *unit = g_array_index(search->result, Choice, i).unit;
        unit->unit.planned = unit->unit.home;
        unit->unit.unplaced = false;
        unit->cost = 0;
    }
    g_array_set_size(search->result, 0);
    g_array_append_vals(search->result, search->trail->data, search->trail->len);
    search->cost = 0;
    for (guint i = 0; i < search->result->len; i++) {
        const Choice *choice = &g_array_index(search->result, Choice, i);
        choice->unit->unit.unplaced = choice->node == HA_NOWHERE;
        choice->unit->unit.planned =
            choice->node != HA_NOWHERE ? choice->node : choice->unit->unit.home;
        choice->unit->cost = choice->cost;
        search->cost += choice->cost;
    }
}

static bool
is_over(const HaSearch *search)
{
    return search->work < 0 || (search->found && search->first_is_enough);
}

/* Whether a placement can still be better. @spent is certain, @least includes the floors. */
static bool
is_promising(const HaSearch *search, int64_t spent, int64_t least)
{
    if (grave_part(least) < search->unavoidable)
        least = search->unavoidable + (spent - grave_part(spent));
    return least < search->to_beat;
}

/* An unplaced unit stays at home, so no neighbour may be sent there. */
static bool
may_stay_unplaced(const HaSearch *search, const Unit *unit)
{
    for (guint i = 0; unit->unit.home != HA_NOWHERE && i < unit->unit.group->apart->len; i++) {
        const Unit *other = neighbour(search, unit, i);
        if (other->state == ASSIGNED && other->at == unit->unit.home
            && other->at != other->unit.home)
            return false;
    }
    return is_open(unit);
}

/* Running totals of a descent. */
typedef struct {
    int64_t spent;  /* by the units on the trail */
    int64_t floors; /* of the units on the stack */
    guint displace;
} Totals;

static void descend(HaSearch *search, Totals totals);

/* The recursion has one level for each unit that needs a node or is displaced. */
/* NOLINTBEGIN(misc-no-recursion) */
static void
take(HaSearch *search, Choice choice, Totals totals)
{
    Unit *unit = choice.unit;
    guint height = search->stack->len;

    for (guint i = 0; choice.node != HA_NOWHERE && i < unit->unit.group->apart->len; i++) {
        Unit *other = neighbour(search, unit, i);
        if (other->state != AT_HOME || other->at != choice.node)
            continue;
        other->state = WAITING;
        totals.floors += other->floor;
        totals.displace--;
        g_ptr_array_add(search->stack, other);
    }
    unit->state = ASSIGNED;
    unit->at = choice.node != HA_NOWHERE ? choice.node : unit->unit.home;
    g_array_append_val(search->trail, choice);
    totals.spent += choice.cost;
    descend(search, totals);
    g_array_set_size(search->trail, search->trail->len - 1);
    unit->state = WAITING;
    unit->at = unit->unit.home;
    while (search->stack->len > height)
        ((Unit *)g_ptr_array_steal_index(search->stack, search->stack->len - 1))->state = AT_HOME;
}

static int
cheapest(HaSearch *search, const Option *options)
{
    int best = HA_NOWHERE;

    search->work -= search->nodes;
    for (int node = 0; node < (int)search->nodes; node++) {
        if (options[node].least != HA_COST_NEVER
            && (best == HA_NOWHERE || options[node].least < options[best].least))
            best = node;
    }
    return best;
}

static void
place(HaSearch *search, Unit *unit, Totals totals)
{
    g_autofree Option *options = g_new0(Option, search->nodes + 1);
    int64_t base = totals.spent + totals.floors, unplaced = unit->unit.unplaced_cost;

    list_options(search, unit, totals.displace, options);
    for (int node; !is_over(search) && (node = cheapest(search, options)) != HA_NOWHERE;) {
        Option option = options[node];
        int64_t cost = unit->costs[node];
        options[node].least = HA_COST_NEVER;
        if (!is_promising(search, totals.spent + option.least, base + option.least))
            break;
        if (option.displaced <= totals.displace)
            take(search, (Choice){ unit, node, cost }, totals);
        else if (totals.displace > 0
                 || is_promising(search, totals.spent + cost + HA_COST_MOVE,
                                 base + cost + HA_COST_MOVE))
            search->needs_depth = true;
    }
    if (!is_over(search) && is_promising(search, totals.spent + unplaced, base + unplaced)
        && may_stay_unplaced(search, unit))
        take(search, (Choice){ unit, HA_NOWHERE, unplaced }, totals);
}

static void
descend(HaSearch *search, Totals totals)
{
    if (search->stack->len > 0) {
        Unit *unit = g_ptr_array_steal_index(search->stack, search->stack->len - 1);
        totals.floors -= unit->floor;
        place(search, unit, totals);
        g_ptr_array_add(search->stack, unit);
    } else if (totals.spent < search->to_beat) {
        keep_trail(search);
        search->to_beat = totals.spent;
        search->found = true;
    }
}
/* NOLINTEND(misc-no-recursion) */

/* ------------------------------------------------------------------ bounds */

static gint
compare_unplaced_costs(gconstpointer a, gconstpointer b)
{
    int64_t x = (*(Unit *const *)a)->unit.unplaced_cost,
            y = (*(Unit *const *)b)->unit.unplaced_cost;

    return (x > y) - (x < y);
}

/* What it costs at least that @set has more groups than nodes for them; 0 if the bound of another
 * set has counted one of its units. Without it, N groups on N - 1 nodes would be tried in every
 * order. */
static int64_t
shortage_cost(HaSearch *search, const HaApartSet *set, GHashTable *counted)
{
    g_autofree bool *allowed = g_new0(bool, ((size_t)set->groups->len * search->nodes) + 1);
    g_autoptr(GPtrArray) open = g_ptr_array_new();
    guint count = 0;
    int64_t cost = 0;

    for (guint i = 0; i < set->groups->len; i++) {
        Unit *unit = &search->units[((HaGroup *)set->groups->pdata[i])->place];
        bool urgent = grave_part(unit->unit.unplaced_cost) > 0;
        if (g_hash_table_contains(counted, unit))
            return 0;
        if (!urgent && (is_open(unit) || unit->unit.home == HA_NOWHERE))
            continue;
        bool *row = allowed + ((size_t)count++ * search->nodes);
        for (guint node = 0; !unit->unit.fixed && node < search->nodes; node++)
            row[node] = costs_of(search, unit)[node] != HA_COST_NEVER;
        if (urgent)
            g_ptr_array_add(open, unit);
        else
            row[unit->unit.home] = true;
    }
    guint shortage = ha_matching_shortage(allowed, count, search->nodes);
    g_ptr_array_sort(open, compare_unplaced_costs);
    for (guint i = 0; shortage > 0 && i < open->len; i++) {
        g_hash_table_add(counted, open->pdata[i]);
        if (i < shortage)
            cost += grave_part(((Unit *)open->pdata[i])->unit.unplaced_cost);
    }
    return cost;
}

static int64_t
unavoidable_cost(HaSearch *search)
{
    g_autoptr(GHashTable) counted = g_hash_table_new(NULL, NULL);
    int64_t cost = 0;

    for (guint i = 0; i < search->open->len; i++) {
        Unit *unit = search->open->pdata[i];
        GPtrArray *sets = unit->unit.group->sets;
        for (guint s = 0; unit->unit.unplaced && s < sets->len; s++)
            cost += shortage_cost(search, sets->pdata[s], counted);
    }
    return cost;
}

/* ------------------------------------------------------------------ searches */

/* Looks for a placement cheaper than to_beat, displacing at most @most_displaced groups.
 * @forced: (nullable): a choice that it must contain */
static void
deepen(HaSearch *search, const Choice *forced, guint most_displaced)
{
    Totals totals = { 0 };
    int64_t allowance = CLAMP(*search->shared_work, LEAST_WORK, MOST_WORK);

    g_ptr_array_set_size(search->stack, 0);
    for (guint i = 0; i < search->open->len; i++) {
        Unit *unit = search->open->pdata[i];
        /* One descent without backtracking is always paid for. */
        allowance += (3 * (int64_t)search->nodes) + unit->unit.group->apart->len;
        if (forced != NULL && unit == forced->unit)
            continue;
        g_ptr_array_add(search->stack, unit);
        totals.floors += unit->floor;
    }
    search->work = allowance;
    search->found = false;
    search->needs_depth = true;
    for (guint depth = 0; depth <= most_displaced && search->needs_depth && !is_over(search);
         depth++) {
        search->needs_depth = false;
        totals.displace = depth;
        if (forced != NULL)
            take(search, *forced, totals);
        else
            descend(search, totals);
    }
    *search->shared_work -= allowance - search->work;
}

static gint
compare_options(gconstpointer a, gconstpointer b)
{
    const Unit *x = *(Unit *const *)a, *y = *(Unit *const *)b;

    if (x->options != y->options)
        return x->options > y->options ? -1 : 1;
    return x->unit.group->index > y->unit.group->index ? -1 : 1;
}

static void
collect_open(HaSearch *search)
{
    g_autofree Option *options = g_new0(Option, search->nodes + 1);

    for (guint i = 0; i < search->count; i++) {
        Unit *unit = &search->units[i];
        unit->at = unit->unit.planned = unit->unit.home;
        unit->state = is_open(unit) ? WAITING : AT_HOME;
        if (is_open(unit))
            g_ptr_array_add(search->open, unit);
    }
    for (guint i = 0; i < search->open->len; i++) {
        Unit *unit = search->open->pdata[i];
        list_options(search, unit, 0, options);
        for (guint node = 0; node < search->nodes; node++)
            unit->options += options[node].least != HA_COST_NEVER && options[node].displaced == 0;
        Choice stays = { unit, HA_NOWHERE, unit->unit.unplaced_cost };
        g_array_append_val(search->trail, stays);
    }
    g_ptr_array_sort(search->open, compare_options);
    keep_trail(search); /* the result to beat: nothing changes */
    g_array_set_size(search->trail, 0);
}

void
ha_search_run(HaSearch *search)
{
    collect_open(search);
    search->to_beat = search->cost;
    search->first_is_enough = true;
    deepen(search, NULL, 0);
    search->first_is_enough = false;
    if (grave_part(search->cost) > 0)
        search->unavoidable = unavoidable_cost(search);
    deepen(search, NULL, search->count);
    search->cut_short = search->work < 0 && grave_part(search->cost) > search->unavoidable;
}

/* Whether the result stays valid if @unit alone changes to @node. */
static bool
is_left_free(const HaSearch *search, const Unit *unit, int node)
{
    for (guint i = 0; i < unit->unit.group->apart->len; i++) {
        if (neighbour(search, unit, i)->unit.planned == node)
            return false;
    }
    return true;
}

static void
remove_choice(GArray *choices, const Unit *unit)
{
    for (guint i = choices->len; i-- > 0;) {
        if (g_array_index(choices, Choice, i).unit == unit)
            g_array_remove_index(choices, i);
    }
}

bool
ha_search_try(HaSearch *search, HaSearchUnit *public_unit, int node, bool for_free)
{
    Unit *unit = (Unit *)public_unit;
    Choice choice = { unit, node, for_free ? 0 : costs_of(search, unit)[node] };

    if (choice.cost == HA_COST_NEVER)
        return false;
    if (choice.cost <= unit->cost && is_left_free(search, unit, node)) {
        g_array_append_vals(search->trail, search->result->data, search->result->len);
        remove_choice(search->trail, unit);
        g_array_append_val(search->trail, choice);
        keep_trail(search);
        g_array_set_size(search->trail, 0);
        return true;
    }
    for (guint i = 0; i < unit->unit.group->apart->len; i++) {
        const Unit *other = neighbour(search, unit, i);
        if (other->state == AT_HOME && other->at == node)
            return false; /* the caller asks only for nodes that can be used at once */
    }
    UnitState before = unit->state;
    search->to_beat = search->cost + 1;
    search->first_is_enough = true;
    deepen(search, &choice, search->count);
    unit->state = before;
    return search->found;
}

void
ha_search_fix(HaSearch *search, HaSearchUnit *public_unit)
{
    Unit *unit = (Unit *)public_unit;

    remove_choice(search->result, unit);
    g_ptr_array_remove(search->open, unit);
    search->cost -= unit->cost;
    search->unavoidable = MIN(search->unavoidable, grave_part(search->cost));
    unit->cost = 0;
    unit->state = AT_HOME;
    unit->at = unit->unit.home = unit->unit.planned;
    unit->unit.fixed = true;
    unit->unit.unplaced_cost = 0;
}
