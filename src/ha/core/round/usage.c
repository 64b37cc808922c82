#include "ha/core/round/usage.h"
#include <math.h>
#include <string.h>

typedef struct {
    char *sid;
    int nodes[2]; /* index of current and target; -1: none */
    double reserved;
    bool unmeasured[2]; /* it needs memory on that node which the last measurement lacks */
    bool running;
    const HaConfig *config; /* or NULL */
} Load;

typedef struct {
    const HaNode *node;
    GPtrArray *loads; /* Load: the services that load it */
    bool summed;      /* cpu and mem are up to date */
    double cpu, mem;  /* as summed */
    double max_cpu, max_mem;
    double reserved;   /* memory of all that loads it, as configured: whole bytes, so exact */
    double unmeasured; /* the part of that which has arrived since the measurement, or will */
} Node;

struct HaUsage {
    HaUsageMode mode;
    guint count;
    Node *nodes;
    GHashTable *index;    /* name -> index + 1 */
    GHashTable *services; /* sid -> Load */
};

typedef struct {
    double cpu, mem, max_cpu, max_mem;
} Figures;

static void
load_free(gpointer data)
{
    Load *load = data;

    g_free(load->sid);
    g_free(load);
}

HaUsage *
ha_usage_new(HaUsageMode mode, GPtrArray *nodes)
{
    HaUsage *usage = g_new0(HaUsage, 1);

    usage->mode = mode;
    usage->count = nodes->len;
    usage->nodes = g_new0(Node, MAX(nodes->len, 1));
    usage->index = g_hash_table_new(g_str_hash, g_str_equal);
    usage->services = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, load_free);
    for (guint i = 0; i < nodes->len; i++) {
        Node *node = &usage->nodes[i];
        node->node = nodes->pdata[i];
        node->loads = g_ptr_array_new();
        node->max_cpu = node->node->max_cpu > 0 ? node->node->max_cpu : 24;
        node->max_mem = node->node->max_mem > 0 ? node->node->max_mem : 128.0 * (1 << 30);
        g_hash_table_insert(usage->index, node->node->name, GUINT_TO_POINTER(i + 1));
    }
    return usage;
}

void
ha_usage_free(HaUsage *usage)
{
    if (usage == NULL)
        return;
    for (guint i = 0; i < usage->count; i++)
        g_ptr_array_unref(usage->nodes[i].loads);
    g_free(usage->nodes);
    g_hash_table_unref(usage->index);
    g_hash_table_unref(usage->services);
    g_free(usage);
}

guint
ha_usage_nodes(const HaUsage *usage)
{
    return usage->count;
}

const char *
ha_usage_node_name(const HaUsage *usage, guint index)
{
    return usage->nodes[index].node->name;
}

int
ha_usage_find(const HaUsage *usage, const char *node)
{
    if (node == NULL)
        return -1;
    return (int)GPOINTER_TO_UINT(g_hash_table_lookup(usage->index, node)) - 1;
}

bool
ha_usage_has(const HaUsage *usage, const char *sid)
{
    return g_hash_table_contains(usage->services, sid);
}

static bool
is_on(const Load *load, int node)
{
    return load->nodes[0] == node || load->nodes[1] == node;
}

/* @sign 1: it comes to its nodes; -1: it goes. */
static void
change_load(HaUsage *usage, Load *load, int sign)
{
    for (int i = 0; i < 2; i++) {
        if (load->nodes[i] < 0)
            continue;
        Node *node = &usage->nodes[load->nodes[i]];
        if (sign > 0)
            g_ptr_array_add(node->loads, load);
        else
            g_ptr_array_remove(node->loads, load);
        node->reserved += sign * load->reserved;
        node->unmeasured += load->unmeasured[i] ? sign * load->reserved : 0;
        node->summed = false;
    }
}

void
ha_usage_set(HaUsage *usage, const char *sid, const char *current, const char *target, bool running,
             const HaConfig *config)
{
    Load *load = g_hash_table_lookup(usage->services, sid);
    int nodes[2] = { ha_usage_find(usage, current), ha_usage_find(usage, target) };

    if (nodes[1] == nodes[0])
        nodes[1] = -1;
    if (load != NULL)
        change_load(usage, load, -1);
    if (nodes[0] < 0 && nodes[1] < 0) {
        g_hash_table_remove(usage->services, sid);
        return;
    }
    if (load == NULL) {
        load = g_new0(Load, 1);
        load->sid = g_strdup(sid);
        g_hash_table_insert(usage->services, load->sid, load);
    }
    memcpy(load->nodes, nodes, sizeof nodes);
    load->running = running;
    load->config = config;
    load->reserved = config != NULL && config->has_static ? config->max_mem : 0;
    /* A resource in `error` or `recovery` keeps its node without a process. */
    bool is_down = running && config != NULL && config->run == NULL && !config->runs;
    for (int i = 0; i < 2; i++) {
        load->unmeasured[i] = nodes[i] >= 0 && (i == 1 || !is_down)
                              && !ha_free_memory_includes(&usage->nodes[nodes[i]].node->free_memory,
                                                          ha_sid_vmid(sid));
    }
    change_load(usage, load, 1);
}

double
ha_usage_needs(const HaUsage *usage, guint node, const HaConfig *config)
{
    if (config == NULL || !config->has_static)
        return 0;
    const Load *load = g_hash_table_lookup(usage->services, config->sid);
    return load != NULL && is_on(load, (int)node) ? 0 : config->max_mem;
}

bool
ha_usage_fits(const HaUsage *usage, guint node, double bytes)
{
    const Node *there = &usage->nodes[node];

    return !there->node->has_capacity || bytes <= ha_usage_free_memory(usage, node);
}

double
ha_usage_free_memory(const HaUsage *usage, guint node)
{
    return MAX(ha_node_vm_memory(usage->nodes[node].node) - usage->nodes[node].reserved, 0);
}

double
ha_usage_measured_room(const HaUsage *usage, guint node)
{
    const HaFreeMemory *measured = &usage->nodes[node].node->free_memory;

    return ha_free_memory_is_known(measured)
               ? MAX(measured->bytes - usage->nodes[node].unmeasured, 0)
               : INFINITY;
}

static double
cpu_of(const HaConfig *config, const Node *node)
{
    return config->max_cpu > 0 ? config->max_cpu : node->max_cpu;
}

static gint
compare_loads(gconstpointer a, gconstpointer b)
{
    return strcmp((*(Load *const *)a)->sid, (*(Load *const *)b)->sid);
}

/* Added up anew in the order of names when something changed: the same sum whatever the history. */
static void
sum_up(Node *node, HaUsageMode mode)
{
    if (node->summed)
        return;
    node->cpu = mode == HA_USAGE_DYNAMIC ? node->node->cpu : 0;
    node->mem = mode == HA_USAGE_DYNAMIC ? node->node->mem : 0;
    g_ptr_array_sort(node->loads, compare_loads);
    for (guint i = 0; i < node->loads->len; i++) {
        const Load *load = node->loads->pdata[i];
        if (load->config == NULL || !load->config->has_static
            || (mode == HA_USAGE_DYNAMIC && load->running))
            continue;
        node->cpu += cpu_of(load->config, node);
        node->mem += load->config->max_mem;
    }
    node->summed = true;
}

/* Figures of all nodes; @measured: without what is about to start. */
static Figures *
all_figures(HaUsage *usage, bool measured)
{
    Figures *figures = g_new(Figures, MAX(usage->count, 1));

    for (guint i = 0; i < usage->count; i++) {
        Node *node = &usage->nodes[i];
        sum_up(node, usage->mode);
        figures[i] = (Figures){ node->cpu, node->mem, node->max_cpu, node->max_mem };
        if (measured && usage->mode == HA_USAGE_DYNAMIC) {
            figures[i].cpu = node->node->cpu;
            figures[i].mem = node->node->mem;
        }
    }
    return figures;
}

/* ------------------------------------------------------------------ TOPSIS */

enum { CRITERIA = 4 };
static const double weights[CRITERIA] = { 1.0 / 18, 2.0 / 18, 5.0 / 18, 10.0 / 18 };

/* Average and highest load of processors and memory, the average by its root of squares. */
static void
fill_row(const Figures *figures, guint count, double row[CRITERIA])
{
    double cpu_squares = 0, cpu_highest = 0, mem_squares = 0, mem_highest = 0;

    for (guint i = 0; i < count; i++) {
        double cpu = figures[i].cpu / figures[i].max_cpu;
        double mem = figures[i].mem / figures[i].max_mem;
        cpu_squares += cpu * cpu;
        mem_squares += mem * mem;
        cpu_highest = MAX(cpu_highest, cpu);
        mem_highest = MAX(mem_highest, mem);
    }
    row[0] = 1 + sqrt(cpu_squares / count);
    row[1] = 1 + cpu_highest;
    row[2] = 1 + sqrt(mem_squares / count);
    row[3] = 1 + mem_highest;
}

/* Scores of the rows: 1 is best, 0 worst. */
static void
topsis(double (*rows)[CRITERIA], guint count, double *scores)
{
    double best[CRITERIA], worst[CRITERIA];

    for (int j = 0; j < CRITERIA; j++) {
        double squares = 0;
        for (guint i = 0; i < count; i++)
            squares += rows[i][j] * rows[i][j];
        double norm = sqrt(squares);
        for (guint i = 0; i < count; i++) {
            if (norm != 0)
                rows[i][j] /= norm;
            best[j] = i == 0 ? rows[i][j] : MIN(best[j], rows[i][j]);
            worst[j] = i == 0 ? rows[i][j] : MAX(worst[j], rows[i][j]);
        }
    }
    for (guint i = 0; i < count; i++) {
        double to_best = 0, to_worst = 0;
        for (int j = 0; j < CRITERIA; j++) {
            double b = weights[j] * (rows[i][j] - best[j]),
                   w = weights[j] * (rows[i][j] - worst[j]);
            to_best += b * b;
            to_worst += w * w;
        }
        to_best = sqrt(to_best);
        to_worst = sqrt(to_worst);
        scores[i] = to_best + to_worst == 0 ? 0 : to_worst / (to_best + to_worst);
    }
}

void
ha_usage_score(HaUsage *usage, const HaConfig *config, double *scores)
{
    if (usage->mode == HA_USAGE_BASIC || config == NULL || !config->has_static) {
        for (guint i = 0; i < usage->count; i++)
            scores[i] = usage->nodes[i].loads->len;
        return;
    }
    g_autofree Figures *figures = all_figures(usage, false);
    g_autofree double(*rows)[CRITERIA] = g_malloc_n(MAX(usage->count, 1), sizeof *rows);
    for (guint i = 0; i < usage->count; i++) {
        Figures before = figures[i];
        figures[i].cpu += cpu_of(config, &usage->nodes[i]);
        figures[i].mem += config->max_mem;
        fill_row(figures, usage->count, rows[i]);
        figures[i] = before;
    }
    topsis(rows, usage->count, scores);
    for (guint i = 0; i < usage->count; i++)
        scores[i] = -scores[i];
}

/* ------------------------------------------------------------------ imbalance */

static double
deviation(const double *loads, guint count, double *mean)
{
    double sum = 0, squares = 0;

    for (guint i = 0; i < count; i++)
        sum += loads[i];
    *mean = sum / count;
    for (guint i = 0; i < count; i++)
        squares += (loads[i] - *mean) * (loads[i] - *mean);
    return sqrt(squares / count);
}

static double
imbalance(const HaUsage *usage, const Figures *figures)
{
    guint count = usage->count;
    g_autofree double *cpu = g_new(double, MAX(count, 1));
    g_autofree double *mem = g_new(double, MAX(count, 1));
    double mean_cpu, mean_mem;

    if (count == 0)
        return 0;
    for (guint i = 0; i < count; i++) {
        cpu[i] = figures[i].cpu / figures[i].max_cpu;
        mem[i] = figures[i].mem / figures[i].max_mem;
    }
    double spread = deviation(cpu, count, &mean_cpu) + deviation(mem, count, &mean_mem);
    return mean_cpu + mean_mem > 0 ? spread / (mean_cpu + mean_mem) : 0;
}

double
ha_usage_imbalance(HaUsage *usage)
{
    if (usage->mode == HA_USAGE_BASIC)
        return 0;
    g_autofree Figures *figures = all_figures(usage, true);
    return imbalance(usage, figures);
}

static void
apply_move(Figures *figures, const HaUsageMove *move)
{
    figures[move->from].cpu = MAX(figures[move->from].cpu - move->cpu, 0);
    figures[move->from].mem = MAX(figures[move->from].mem - move->mem, 0);
    figures[move->to].cpu += move->cpu;
    figures[move->to].mem += move->mem;
}

double
ha_usage_imbalance_after(HaUsage *usage, const HaUsageMove *move)
{
    g_autofree Figures *figures = all_figures(usage, true);

    apply_move(figures, move);
    return imbalance(usage, figures);
}

guint
ha_usage_rank(HaUsage *usage, const HaUsageMove *moves, guint count)
{
    g_autofree double(*rows)[CRITERIA] = g_malloc_n(MAX(count, 1), sizeof *rows);
    g_autofree double *scores = g_new(double, MAX(count, 1));
    g_autofree Figures *figures = all_figures(usage, true);
    g_autofree Figures *after = g_new(Figures, MAX(usage->count, 1));
    guint best = 0;

    for (guint i = 0; i < count; i++) {
        memcpy(after, figures, usage->count * sizeof *figures);
        apply_move(after, &moves[i]);
        fill_row(after, usage->count, rows[i]);
    }
    topsis(rows, count, scores);
    for (guint i = 1; i < count; i++) {
        if (scores[i] > scores[best])
            best = i;
    }
    return best;
}
