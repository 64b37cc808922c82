#include "firewall/budget.h"
#include "base/sorted.h"
#include "firewall/core/size.h"
#include "firewall/load.h"

enum { NICS_MAX = 32 };

static bool
check_size(uint32_t vmid, uint64_t size, guint nics, GError **error)
{
    g_autofree char *why = fw_vm_size_complaint(vmid, size, nics);

    return why == NULL || q_set_error(error, Q_ERROR_FULL, "%s", why);
}

bool
fw_budget_check_nics(CfsClient *cfs, uint32_t vmid, guint nics, GError **error)
{
    g_autofree char *path = fw_guest_path(vmid);
    g_autofree char *text = cfs_read(cfs, path, NULL, NULL, NULL);

    if (text == NULL) {
        return true;
    }
    g_autoptr(FwInputs) inputs = fw_load_base(cfs, error);
    if (inputs == NULL || !fw_load_file(inputs, cfs, FW_CLUSTER_PATH, error)
        || !fw_load_file(inputs, cfs, path, error)) {
        return false;
    }
    g_autoptr(FwSelection) selection = fw_select(inputs);
    const FwSelected *selected = fw_selection_get(selection, path);
    return selected == NULL || check_size(vmid, fw_selected_vm_size(selected, nics), nics, error);
}

static uint32_t
vmid_of(const char *path)
{
    g_autofree char *owner = NULL;

    fw_path_parse(path, NULL, &owner);
    return (uint32_t)g_ascii_strtoull(owner, NULL, 10);
}

static bool
check_growth(uint32_t vmid, const FwScope *before, const FwScope *after, GError **error)
{
    guint nics = fw_inputs_count_filtered(after->inputs, vmid);
    uint64_t size = fw_vm_size(after, nics);

    return size <= FW_VM_RULES_MAX || size <= fw_vm_size(before, nics)
           || check_size(vmid, size, nics, error);
}

/* Whether a group or set that VMs may use already has grown. */
static bool
has_shared_growth(const FwScope *before, const FwScope *after)
{
    g_autoptr(GHashTable) old = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) new = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GHashTableIter iter;
    gpointer name, size;

    fw_shared_sizes(before, old);
    fw_shared_sizes(after, new);
    g_hash_table_iter_init(&iter, old);
    while (g_hash_table_iter_next(&iter, &name, &size)) {
        if (GPOINTER_TO_SIZE(g_hash_table_lookup(new, name)) > GPOINTER_TO_SIZE(size)) {
            return true;
        }
    }
    return false;
}

static bool
check_all_vms(FwInputs *inputs, CfsClient *cfs, const FwFile *old_cluster, const FwFile *cluster,
              GError **error)
{
    g_autofree FwSource **sources = q_sorted_values(inputs->sources);

    for (FwSource **source = sources; *source != NULL; source++) {
        const FwFile *file = (*source)->kind == FW_FILE_GUEST ? fw_source_text(*source) : NULL;
        FwScope before = fw_scope(inputs, file, old_cluster),
                after = fw_scope(inputs, file, cluster);

        /* Few files are large enough for their NICs to matter. A file may have no VM. */
        if (fw_vm_size(&after, NICS_MAX) > FW_VM_RULES_MAX
            && fw_load_guest(inputs, cfs, vmid_of((*source)->path), NULL)
            && !check_growth(vmid_of((*source)->path), &before, &after, error)) {
            return false;
        }
    }
    return true;
}

bool
fw_budget_check_file(FwInputs *inputs, CfsClient *cfs, const char *path, const FwScope *before,
                     const FwScope *after, GError **error)
{
    FwFileKind kind = FW_FILE_HOST;

    fw_path_parse(path, &kind, NULL);
    if (kind == FW_FILE_GUEST) {
        return check_growth(vmid_of(path), before, after, error);
    }
    if (kind != FW_FILE_CLUSTER || !has_shared_growth(before, after)) {
        return true;
    }
    /* Loading replaces it in @inputs if another client has changed it meanwhile. */
    g_autoptr(FwFile) cluster = fw_file_ref((FwFile *)after->file);
    return fw_load_files(inputs, cfs, error)
           && check_all_vms(inputs, cfs, before->file, cluster, error);
}
