#include "firewall/core/ruleset.h"
#include <string.h>

void
fw_ruleset_free(FwRuleset *ruleset)
{
    if (ruleset == NULL) {
        return;
    }
    for (guint i = 0; i < ruleset->nics->len; i++) {
        g_clear_pointer(&g_array_index(ruleset->nics, FwNic, i).ether_types, g_array_unref);
    }
    g_ptr_array_unref(ruleset->sets);
    g_ptr_array_unref(ruleset->chains);
    g_array_unref(ruleset->nics);
    g_array_unref(ruleset->vnets);
    g_array_unref(ruleset->left_out);
    g_array_unref(ruleset->settings.helpers);
    g_array_unref(ruleset->files);
    g_array_unref(ruleset->errors);
    g_array_unref(ruleset->warnings);
    g_string_chunk_free(ruleset->strings);
    g_free(ruleset);
}

const FwNic *
fw_ruleset_nic(const FwRuleset *ruleset, uint32_t vmid, int index)
{
    for (guint i = 0; i < ruleset->nics->len; i++) {
        const FwNic *nic = &g_array_index(ruleset->nics, FwNic, i);
        if (nic->vmid == vmid && nic->index == index) {
            return nic;
        }
    }
    return NULL;
}

FwUsed
fw_ruleset_used(const FwRuleset *ruleset, const char *path)
{
    for (guint i = 0; i < ruleset->files->len; i++) {
        const FwFileState *file = &g_array_index(ruleset->files, FwFileState, i);
        if (strcmp(file->path, path) == 0) {
            return file->used;
        }
    }
    return FW_USED_NOTHING;
}

const char *
fw_verdict_name(FwVerdict verdict)
{
    static const char *const names[] = {
        [FW_ACCEPT] = "ACCEPT", [FW_DROP] = "DROP",     [FW_REJECT] = "REJECT",
        [FW_JUMP] = "JUMP",     [FW_RETURN] = "RETURN", [FW_NOTRACK] = "NOTRACK",
    };

    return names[verdict];
}
