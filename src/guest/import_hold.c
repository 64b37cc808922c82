#include "guest/import_hold.h"
#include <string.h>
#include "cfs/queries.h"
#include "guest/branches.h"

char *
guest_import_state(CfsClient *cfs, GError **error)
{
    uint64_t version;
    char *text = cfs_read_or_empty(cfs, IMPORT_STATE_FILE, &version, error);

    return text != NULL ? g_strstrip(text) : NULL;
}

bool
guest_import_state_holds(const char *state)
{
    return state[0] != '\0' && !g_str_has_prefix(state, IMPORT_CONFIRMED);
}

bool
guest_import_check(CfsClient *cfs, GError **error)
{
    g_autofree char *state = guest_import_state(cfs, error);

    return state != NULL
           && (!guest_import_state_holds(state)
               || q_set_error(error, Q_ERROR_BUSY, IMPORT_HOLD_TEXT));
}

/* Proxmox VE has no disk history. Consent to a copy begins a branch. */
bool
guest_import_awaits_placement(CfsClient *cfs, uint32_t vmid, bool *awaits, GError **error)
{
    g_autofree char *journal = cfs_read_or_empty(cfs, IMPORT_JOURNAL_FILE, NULL, error);
    g_autofree char *line = g_strdup_printf(" priv/disk-history/%u.json\n", vmid);

    *awaits = false;
    if (journal == NULL || strstr(journal, line) == NULL) {
        return journal != NULL;
    }
    g_autoptr(DataHistory) history = guest_branches_read(cfs, vmid, NULL, error);
    *awaits = history != NULL && data_history_head(history) == 0;
    return history != NULL;
}
