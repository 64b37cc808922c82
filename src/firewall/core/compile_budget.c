/* Keeps a ruleset within its limits in such a way that a large file harms only its own VM or vnet.
 */
#include "firewall/core/compile_priv.h"
#include <string.h>
#include "firewall/core/options.h"
#include "firewall/core/size.h"

/* Larger files get the room that is left, and are loaded only while their VM runs. */
enum { SMALL_RULES_MAX = 1000 };

typedef struct {
    const char *path;
    uint32_t vmid; /* 0: a vnet */
    guint nics;
    uint64_t size;  /* without the groups, which count with cluster.fw */
    uint64_t total; /* of a VM: with them */
    bool is_stopped;
    guint start; /* as in FwInputs.running */
} Claim;

static Claim
claim_of(const FwInputs *inputs, const FwSelected *file)
{
    Claim claim = { .path = file->source->path };
    g_autofree char *owner = NULL;
    gpointer start = NULL;

    fw_path_parse(claim.path, NULL, &owner);
    if (file->source->kind == FW_FILE_VNET) {
        bool is_on = fw_option_int(file->in_force, FW_FILE_VNET, "enable")
                     && g_hash_table_contains(inputs->vnets, owner);

        claim.size = is_on ? file->rules : 0;
        return claim;
    }
    claim.vmid = (uint32_t)g_ascii_strtoull(owner, NULL, 10);
    claim.nics = fw_inputs_count_filtered(inputs, claim.vmid);
    claim.total = fw_selected_vm_size(file, claim.nics);
    claim.size = claim.total > 0 ? claim.total - file->groups : 0;
    claim.is_stopped = inputs->running != NULL
                       && !g_hash_table_lookup_extended(inputs->running,
                                                        GUINT_TO_POINTER(claim.vmid), NULL, &start);
    claim.start = GPOINTER_TO_UINT(start);
    return claim;
}

/* Small files first, and the start of a VM never displaces one that runs. */
static int
compare_claims(gconstpointer first, gconstpointer second)
{
    const Claim *a = first, *b = second;
    int order = a->is_stopped - b->is_stopped;

    order = order != 0 ? order : (a->size > SMALL_RULES_MAX) - (b->size > SMALL_RULES_MAX);
    order = order != 0 ? order : (a->start > b->start) - (a->start < b->start);
    return order != 0 ? order : strcmp(a->path, b->path);
}

/* @reason: (nullable) */
static void
leave_out(FwCompiler *compiler, GHashTable *paths, const Claim *claim, const char *reason)
{
    FwLeftOut entry = { claim->vmid,
                        reason != NULL ? fw_compiler_printf(compiler, "%s", reason) : NULL };

    g_hash_table_insert(paths, (char *)claim->path, (char *)entry.reason);
    if (claim->vmid != 0) {
        g_array_append_val(compiler->ruleset->left_out, entry);
    }
}

GHashTable *
fw_compile_budget(FwCompiler *compiler, const FwSelected **files)
{
    g_autoptr(GArray) claims = g_array_new(FALSE, FALSE, sizeof(Claim));
    GHashTable *paths = g_hash_table_new(g_str_hash, g_str_equal);
    uint64_t used = 0;

    for (const FwSelected **file = files; *file != NULL; file++) {
        const FwFile *in_force = (*file)->in_force;

        if (in_force == compiler->cluster || in_force == compiler->host) {
            used += (*file)->rules + (*file)->sets;
        } else if (in_force != NULL && in_force->kind != FW_FILE_HOST) {
            Claim claim = claim_of(compiler->inputs, *file);
            g_array_append_val(claims, claim);
        }
    }
    g_array_sort(claims, compare_claims);
    for (guint i = 0; i < claims->len; i++) {
        const Claim *claim = &g_array_index(claims, Claim, i);
        g_autofree char *reason = fw_vm_size_complaint(claim->vmid, claim->total, claim->nics);
        bool has_room = claim->size == 0 || used + claim->size <= FW_NODE_RULES_MAX;

        if (reason == NULL && !has_room && !claim->is_stopped) {
            reason = g_strdup_printf("its %" G_GUINT64_FORMAT " nftables rules exceed the limit of "
                                     "%d on this node: remove rules or NICs, or migrate VMs",
                                     claim->size, FW_NODE_RULES_MAX);
        }
        if (reason != NULL || !has_room || (claim->is_stopped && claim->size > SMALL_RULES_MAX)) {
            leave_out(compiler, paths, claim, reason);
        } else {
            used += claim->size;
        }
    }
    return paths;
}
