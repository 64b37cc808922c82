#include "storage/core/snapshot.h"
#include <string.h>
#include "base/property_string.h"

#define POINT_PREFIX "__replicate_"

void
storage_snapshot_free(StorageSnapshot *snapshot)
{
    if (snapshot != NULL) {
        g_free(snapshot->name);
        g_free(snapshot->id);
        g_free(snapshot->twin);
        g_free(snapshot);
    }
}

GPtrArray *
storage_snapshots_new(void)
{
    return g_ptr_array_new_with_free_func((GDestroyNotify)storage_snapshot_free);
}

static gint
compare(gconstpointer a, gconstpointer b)
{
    const StorageSnapshot *one = *(StorageSnapshot *const *)a,
                          *other = *(StorageSnapshot *const *)b;

    return one->order < other->order ? -1 : one->order > other->order;
}

void
storage_snapshots_sort(GPtrArray *snapshots)
{
    g_ptr_array_sort(snapshots, compare);
}

StorageSnapshot *
storage_snapshots_find(GPtrArray *snapshots, const char *name)
{
    for (guint i = 0; i < snapshots->len; i++) {
        StorageSnapshot *snapshot = snapshots->pdata[i];

        if (strcmp(snapshot->name, name) == 0) {
            return snapshot;
        }
    }
    return NULL;
}

char *
storage_point_name(const char *job, int64_t time_s)
{
    return g_strdup_printf(POINT_PREFIX "%s_%" G_GINT64_FORMAT "__", job, time_s);
}

bool
storage_is_point(const char *name)
{
    return q_matches(POINT_PREFIX "[0-9]+-[0-9]+_[0-9]+__", name);
}

char *
storage_point_job(const char *name)
{
    if (!storage_is_point(name)) {
        return NULL;
    }
    const char *job = name + strlen(POINT_PREFIX);
    return g_strndup(job, strcspn(job, "_"));
}
