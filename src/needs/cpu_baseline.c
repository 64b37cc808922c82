#include "needs/cpu_baseline.h"
#include <string.h>
#include "base/sorted.h"
#include "guest/core/cpu_model.h"

enum { VERSION_MAX = 9, NO_LEVEL = -1, V2 = 0, V2_AES, V3, V4 }; /* as guest_cpu_level_at() */

/* Each vendor's models, oldest first, with the level that they include. */
/* clang-format off */
static const struct {
    const char *name;
    int level;
} generations[] = {
    { "Conroe", NO_LEVEL }, { "Penryn", NO_LEVEL }, { "Nehalem", V2 }, { "Westmere", V2_AES },
    { "Denverton", V2_AES }, { "Snowridge", V2_AES }, { "SandyBridge", V2_AES }, { "IvyBridge", V2_AES },
    { "Haswell", V3 }, { "Broadwell", V3 }, { "Skylake-Client", V3 }, { "SierraForest", V3 },
    { "ClearwaterForest", V3 }, { "Skylake-Server", V4 }, { "Cascadelake-Server", V4 }, { "Cooperlake", V4 },
    { "Icelake-Server", V4 }, { "SapphireRapids", V4 }, { "GraniteRapids", V4 }, { "DiamondRapids", V4 },
    { "Opteron_G1", NO_LEVEL }, { "Opteron_G2", NO_LEVEL }, { "Opteron_G3", NO_LEVEL }, { "Opteron_G4", V2_AES },
    { "Opteron_G5", V2_AES }, { "EPYC", V3 }, { "EPYC-Rome", V3 }, { "EPYC-Milan", V3 }, { "EPYC-Genoa", V4 },
    { "EPYC-Turin", V4 },
    { "Dhyana", V3 },
};
/* clang-format on */

static const GuestFacts *
facts_at(const GPtrArray *nodes, guint i)
{
    return &((const GuestNode *)nodes->pdata[i])->facts;
}

static bool
all_run_level(const GPtrArray *nodes, const char *level)
{
    g_auto(GStrv) flags = g_strsplit(guest_cpu_level_flags(level), ";", -1);

    for (guint i = 0; i < nodes->len; i++) {
        for (char **flag = flags; *flag != NULL; flag++) {
            if (!q_is_word_of(facts_at(nodes, i)->cpu_features, *flag + 1)) {
                return false;
            }
        }
    }
    return true;
}

/* Another vendor's model may run too, but guests would choose the wrong mitigations. */
static bool
all_run_model(const GPtrArray *nodes, const char *model)
{
    const char *vendor = NULL;

    guest_cpu_family(model, &vendor);
    for (guint i = 0; i < nodes->len; i++) {
        const GuestFacts *facts = facts_at(nodes, i);

        if (g_strcmp0(facts->cpu_vendor, vendor) != 0 || !q_is_word_of(facts->cpu_models, model)) {
            return false;
        }
    }
    return true;
}

static char *
best_named_model(const GPtrArray *nodes, int least_level)
{
    for (size_t i = G_N_ELEMENTS(generations); i-- > 0;) {
        for (int version = VERSION_MAX; version > 0 && generations[i].level >= least_level;
             version--) {
            g_autofree char *model = g_strdup_printf("%s-v%d", generations[i].name, version);

            if (all_run_model(nodes, model)) {
                return g_steal_pointer(&model);
            }
        }
    }
    return NULL;
}

void
guest_cpu_baseline(const GPtrArray *nodes, GuestCpuBaseline *baseline)
{
    int level = NO_LEVEL;

    while (guest_cpu_level_at(level + 1) != NULL
           && all_run_level(nodes, guest_cpu_level_at(level + 1))) {
        level++;
    }
    baseline->level = level != NO_LEVEL ? guest_cpu_level_at(level) : NULL;
    baseline->model = best_named_model(nodes, level);
    if (baseline->model == NULL) {
        baseline->model = g_strdup(baseline->level != NULL ? baseline->level : "kvm64");
    }
}

void
guest_cpu_baseline_clear(GuestCpuBaseline *baseline)
{
    g_clear_pointer(&baseline->model, g_free);
}

GPtrArray *
guest_cpu_baseline_nodes(const GPtrArray *nodes)
{
    GPtrArray *counted = g_ptr_array_new();

    for (int kvm = 1; kvm >= 0 && counted->len == 0; kvm--) {
        for (guint i = 0; i < nodes->len; i++) {
            if (facts_at(nodes, i)->cpu_vendor != NULL && facts_at(nodes, i)->has_kvm == kvm) {
                g_ptr_array_add(counted, nodes->pdata[i]);
            }
        }
    }
    return counted;
}

char *
guest_cpu_baseline_lacking(const GPtrArray *nodes, const GuestNode *node)
{
    g_autoptr(GHashTable) lacking = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = 0; i < nodes->len; i++) {
        g_auto(GStrv) features = g_strsplit(facts_at(nodes, i)->cpu_features, " ", -1);

        for (char **name = features; *name != NULL; name++) {
            if (!q_is_word_of(node->facts.cpu_features, *name)) {
                g_hash_table_add(lacking, g_strdup(*name));
            }
        }
    }
    g_autoptr(GPtrArray) sorted = q_sorted_keys(lacking);
    g_ptr_array_add(sorted, NULL);
    return g_strjoinv(" ", (char **)sorted->pdata);
}
