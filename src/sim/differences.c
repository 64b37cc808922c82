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

    { "multi-priority-node-affinity-with-resource-affinity-rules",
      "Node priorities combine with resource affinity.",
      "dropped vm101-vm102-must-be-kept-separate=; dropped vm101-vm102-should-be-on-node1-or-node2=; "
      "dropped vm201-vm202-must-be-kept-together=; dropped vm201-vm202-must-be-on-node1-or-node2=; "
      "negative vm:101=[\"vm:102\"]; negative vm:102=[\"vm:101\"]; positive vm:201=[\"vm:202\"]; positive vm:202=[\"vm:201\"]; "
      "node-affinity vm:101={\"node1\":1,\"node2\":2,\"node3\":-1}; node-affinity vm:102={\"node1\":1,\"node2\":2,\"node3\":-1}; "
      "node-affinity vm:201={\"node1\":1,\"node2\":2}; node-affinity vm:202={\"node1\":1,\"node2\":2}" },
    { "multiple-resource-refs-in-node-affinity-rules",
      "A resource may be in several node rules: strict sets intersect, and priorities add up.",
      "dropped same-resource1=; dropped same-resource2=; dropped same-resource3=; "
      "node-affinity vm:201={\"node3\":2}; node-affinity vm:202={\"node3\":0}; "
      "node-affinity vm:203={\"node1\":2,\"node2\":-1,\"node3\":3}; node-affinity vm:204={\"node1\":2,\"node2\":-1,\"node3\":3}" },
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
