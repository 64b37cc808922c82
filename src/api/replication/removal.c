#include "api/replication/removal.h"

bool
api_check_removal(ApiCall *call, const Removal *removal, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *warning = NULL;

    if (cfs == NULL || !removal_check(cfs, removal, &warning, error)) {
        return false;
    }
    /* A task checks twice: before it starts, and in its worker. */
    if (warning != NULL && (call->method->task == NULL || call->is_task)) {
        api_caution(call, warning);
    }
    return true;
}
