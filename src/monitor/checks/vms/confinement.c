#include "monitor/checks/host.h"
#include "monitor/checks/table.h"
#include "base/property_string.h"
#include "cfs/client/conversion.h"
#include "guest/confine/confinement.h"
#include "guest/core/confine_rule.h"
#include "guest/qemu/process.h"
#include "view/samples.h"

#define STATUS_KEY "unconfined"

/* Returns: (transfer full): a word, then the IDs of this node's VMs whose QEMU runs as root. Only a
 * value that is not empty replaces that of the last boot. */
static char *
list_unconfined(void)
{
    g_autoptr(GArray) running = guest_list_running();
    GString *text = g_string_new("vms");

    for (guint i = 0; i < running->len; i++) {
        uint32_t vmid = g_array_index(running, uint32_t, i);

        if (!confinement_is_active(vmid) && guest_running(vmid)) {
            g_string_append_printf(text, " %u", vmid);
        }
    }
    return g_string_free(text, FALSE);
}

void
confinement_publish(CfsClient *cfs)
{
    g_autofree char *text = list_unconfined();
    g_autofree char *published = cfs_status_get(cfs, NULL, STATUS_KEY, NULL);

    if (g_strcmp0(text, published) != 0) {
        cfs_status_set(cfs, STATUS_KEY, text, NULL); /* the next round retries */
    }
}

/* @lists: each node's name -> its list_unconfined(), as far as it has been read */
static bool
runs_as_root(CfsClient *cfs, GHashTable *lists, const ViewSample *vm)
{
    if (!g_str_equal(vm->status, "running")) {
        return false;
    }
    if (!g_hash_table_contains(lists, vm->node)) {
        g_hash_table_insert(lists, (gpointer)vm->node,
                            g_str_equal(vm->node, cfs_client_node(cfs))
                                ? list_unconfined()
                                : cfs_status_get(cfs, vm->node, STATUS_KEY, NULL));
    }
    const char *list = g_hash_table_lookup(lists, vm->node);
    g_autofree char *vmid = g_strdup_printf("%u", vm->vmid);
    return list != NULL && q_is_word_of(list, vmid);
}

void
check_confinement(Survey *survey)
{
    CfsClient *cfs = survey->cfs;
    g_autoptr(GHashTable) lists = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, g_free);

    for (guint i = 0; i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        if (vm->is_exempt) {
            FOUND(survey, FINDING_EXEMPT, .vmid = vm->vmid, .node = vm->node,
                  .cause = vm->needs_root ? "args" : nullptr);
        } else if (vm->needs_root
                   && !cluster_conversion_is_pending(cfs, GUEST_CONFINE_CONVERSION)) {
            FOUND(survey, FINDING_NEEDS_ROOT, .vmid = vm->vmid, .node = vm->node);
        } else if (runs_as_root(cfs, lists, vm)) {
            FOUND(survey, FINDING_RUNS_AS_ROOT, .vmid = vm->vmid, .node = vm->node);
        }
    }
}
