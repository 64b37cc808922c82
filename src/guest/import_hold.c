#include "guest/import_hold.h"
#include "cfs/queries.h"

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
