#include "sim/differences.h"
#include <string.h>

/*
 * The reference scenarios and rule files whose outcome Quorate changes on purpose. `ours` lists the
 * facts that differ as KEY=VALUE, separated by "; ". An empty value means that there is no such
 * fact.
 */
/* clang-format off */
static const struct {
    const char *name, *reason, *ours;
} differences[] = {
    { "crs-dynamic-auto-rebalance4",
      "CPU and memory count separately, so the first load is already uneven and the hold duration is over during the spike.",
      "2 vm:105=started node2; 3 vm:104=started node3; 3 vm:105=started node2" },
    { "crs-dynamic-auto-rebalance-topsis4",
      "As crs-dynamic-auto-rebalance4.",
      "2 vm:105=started node2; 3 vm:104=started node3; 3 vm:105=started node2" },
    { "crs-static-rebalance-resource-affinity2",
      "The largest VMs are recovered first, and a node whose memory is fully assigned is chosen last.",
      "2 vm:103=started node1" },
    { "crs-static-rebalance1",
      "As crs-static-rebalance-resource-affinity2.",
      "2 vm:105=started node2; 2 vm:111=started node2" },
    { "locked-service2",
      "The start of a locked VM waits for the lock instead of using up its retries.",
      "3 vm:103=started node1" },
    { "shutdown-policy-migrate-fail1",
      "After a failed migration off a node that is being evacuated, the next attempt uses another target.",
      "2 fa:109=started node2" },
};
/* clang-format on */

void
differences_apply(const char *name, GHashTable *expected)
{
    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if (!g_str_equal(differences[i].name, name))
            continue;
        g_auto(GStrv) facts = g_strsplit(differences[i].ours, "; ", -1);
        for (char **fact = facts; *fact != NULL; fact++) {
            g_auto(GStrv) pair = g_strsplit(*fact, "=", 2);
            if (pair[1][0] == '\0')
                g_hash_table_remove(expected, pair[0]);
            else
                g_hash_table_insert(expected, g_strdup(pair[0]), g_strdup(pair[1]));
        }
    }
}
