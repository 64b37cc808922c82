#include "sim/cfs/check_config.h"
#include "base/numbers.h"
#include "sim/cfs/witness.h"

typedef struct {
    uint64_t counted, total;
} Weight;

void
sim_disks_read(SimDisks *disks, const SimWorld *world)
{
    *disks = (SimDisks){ .world = world };
    for (uint32_t d = 0; d < world->n_nodes; d++) {
        const SimDisk *disk = &world->nodes[d].disk;
        GBytes *config = g_hash_table_lookup(disk->rows, "record/config");

        disks->configs[d] = config == NULL ? NULL : config_decode(config);
        disks->with_point |= sim_point_of(disk, &disks->points[d]) ? 1u << d : 0;
    }
}

void
sim_disks_clear(SimDisks *disks)
{
    for (uint32_t d = 0; d < disks->world->n_nodes; d++) {
        config_unref(disks->configs[d]);
    }
}

static bool
lists(const ConfigVoter *voter, size_t n, const SimNode *node, const SimPoint *point)
{
    return voter->database == point->database && (voter->node_id == node->id || n == 1)
           && voter->weight > 0 && point->promised.number >= voter->joined;
}

static Weight
weigh(const SimDisks *disks, const ConfigVoter *voters, size_t n, SimMask mask)
{
    Weight weight = { 0 };

    for (size_t i = 0; i < n; i++) {
        weight.total += voters[i].weight;
        for (uint32_t d = 0; d < disks->world->n_nodes; d++) {
            if ((mask & disks->with_point & 1u << d)
                && lists(&voters[i], n, &disks->world->nodes[d], &disks->points[d])) {
                weight.counted += voters[i].weight;
            }
        }
    }
    return weight;
}

/* Whatever its weight: who has given its vote up knows by which change it did. */
static bool
is_listed(const Config *config, const SimNode *node, const SimPoint *point)
{
    for (int set = 0; set < 2; set++) {
        const ConfigVoter *voters = set == 0 ? config->voters : config->old;
        for (size_t i = 0; i < (set == 0 ? config->n : config->n_old); i++) {
            if (voters[i].database == point->database && voters[i].node_id == node->id) {
                return true;
            }
        }
    }
    return false;
}

/* @newest: (out): the newest epoch that one of them has installed. Only these can vouch to the
 * register: who has no vote may follow an epoch and lack what was acknowledged there without it. */
static GArray *
databases_of(const SimDisks *disks, const Config *config, SimMask mask, uint64_t *newest)
{
    GArray *databases = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    for (uint32_t d = 0; d < disks->world->n_nodes; d++) {
        const SimNode *node = &disks->world->nodes[d];
        const SimPoint *point = &disks->points[d];
        bool listed = false;
        if (!(mask & disks->with_point & 1u << d)) {
            continue;
        }
        for (size_t i = 0; i < config->n; i++) {
            listed = listed || lists(&config->voters[i], config->n, node, point);
        }
        for (size_t i = 0; i < config->n_old; i++) {
            listed = listed || lists(&config->old[i], config->n_old, node, point);
        }
        if (listed) {
            g_array_append_val(databases, point->database);
            *newest = MAX(*newest, point->installed.number);
        }
    }
    g_array_sort(databases, q_compare_u64);
    return databases;
}

/* 2: more than half of each set, 1: half of one, 0: less. */
static int
judge(const SimDisks *disks, const Config *config, SimMask mask)
{
    Weight now = weigh(disks, config->voters, config->n, mask);
    Weight before = weigh(disks, config->old, config->n_old, mask);
    bool more = now.counted * 2 > now.total;
    bool half = now.counted * 2 >= now.total && now.counted > 0;

    if (config->n_old > 0) {
        more = more && before.counted * 2 > before.total;
        half = half && before.counted * 2 >= before.total && before.counted > 0
               && config->witness == config->old_witness;
    }
    return more ? 2 : half && config->witness != 0 ? 1 : 0;
}

static bool
is_better(const SimPoint *a, const SimPoint *b)
{
    return a->installed.number != b->installed.number ? a->installed.number > b->installed.number
                                                      : a->sequence > b->sequence;
}

const SimNode *
sim_config_winner(const SimDisks *disks, SimMask mask)
{
    const SimNode *winner = NULL;

    for (uint32_t d = 0; d < disks->world->n_nodes; d++) {
        const SimNode *node = &disks->world->nodes[d];
        const SimPoint *point = &disks->points[d];
        if (!(mask & 1u << d)) {
            continue;
        }
        if (node->disk.broken) {
            return NULL;
        }
        if (disks->configs[d] == NULL || !(disks->with_point & 1u << d)
            || !is_listed(disks->configs[d], node, point)) {
            continue;
        }
        if (winner == NULL || is_better(point, &disks->points[winner->number])) {
            winner = node;
        }
    }
    if (winner == NULL) {
        return NULL;
    }
    const Config *config = disks->configs[winner->number];
    int verdict = judge(disks, config, mask);
    if (verdict == 1) {
        uint64_t newest = 0;
        g_autoptr(GArray) databases = databases_of(disks, config, mask, &newest);
        verdict = sim_witness_would(disks->world, config->witness, newest, databases) ? 2 : 0;
    }
    return verdict == 2 ? winner : NULL;
}

bool
sim_config_suffices(const SimNode *node, SimMask mask, Epoch plan)
{
    g_auto(SimDisks) disks;

    sim_disks_read(&disks, node->world);
    const Config *config = disks.configs[node->number];
    if (config == NULL) {
        return true;
    }
    int verdict = judge(&disks, config, mask);
    return verdict == 2 || (verdict == 1 && sim_witness_granted(node->world, plan));
}

static SimMask
disks_with(const SimWorld *world, uint64_t sequence)
{
    SimMask disks = 0;
    SimPoint point;

    for (uint32_t n = 0; n < world->n_nodes; n++) {
        if (sim_point_of(&world->nodes[n].disk, &point) && point.sequence >= sequence) {
            disks |= 1u << n;
        }
    }
    return disks;
}

bool
sim_config_may_show(const SimNode *node, uint64_t sequence)
{
    g_autoptr(GArray) voters = replica_voters(node->replica);
    Epoch epoch = replica_quorum(node->replica).epoch;
    Weight weight = { 0 };
    bool sees_any = false;

    for (guint i = 0; i < voters->len; i++) {
        const ReplicaVoter *voter = &g_array_index(voters, ReplicaVoter, i);
        weight.total += voter->weight;
        weight.counted += voter->present && voter->installed ? voter->weight : 0;
        sees_any = sees_any || voter->present;
    }
    if (!sees_any) {
        return sim_config_suffices(node, disks_with(node->world, sequence), epoch);
    }
    return weight.counted * 2 > weight.total
           || (weight.counted * 2 == weight.total && sim_witness_granted(node->world, epoch));
}
