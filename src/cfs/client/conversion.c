#include "cfs/client/conversion.h"
#include "cfs/client/cluster_version.h"

bool
conversion_record_has(const char *record, const char *name)
{
    g_auto(GStrv) lines = g_strsplit(record, "\n", -1);

    return g_strv_contains((const char *const *)lines, name);
}

bool
cluster_conversion_is_pending(CfsClient *cfs, const char *name)
{
    /* The record is written before the version rises, so it is read afterwards. */
    g_autoptr(ClusterVersion) cluster = cluster_version_read(cfs, nullptr);

    if (cluster != nullptr && cluster->version < FORMAT_VERSION) {
        return true;
    }
    g_autofree char *record = cfs_read(cfs, CONVERSION_FILE, nullptr, nullptr, nullptr);
    return record != nullptr && !conversion_record_has(record, name);
}
