#include "cfs/client/read_optional.h"
#include "cfs/client/queries.h"

bool
cfs_read_optional(CfsClient *cfs, const char *path, char **text, uint64_t *version, GError **error)
{
    uint64_t found = CFS_ABSENT;
    g_autofree char *content = cfs_read_or_empty(cfs, path, &found, error);

    if (content == NULL) {
        return false;
    }
    *text = found != CFS_ABSENT ? g_steal_pointer(&content) : NULL;
    if (version != NULL) {
        *version = found;
    }
    return true;
}
