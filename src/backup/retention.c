#include "backup/retention.h"
#include <string.h>
#include "base/plural.h"
#include "base/property_string.h"
#include "base/sorted.h"
#include "sys/clock.h"

StorageOwner
backup_retention_owner(JsonObject *request)
{
    return storage_owner_make(q_json_string(request, "cluster", nullptr),
                              q_json_string(request, "job", nullptr));
}

bool
backup_retention_is_orphan(JsonObject *request, const StorageOwner *owner)
{
    JsonObject *jobs = q_json_object(request, "jobs");

    return owner->cluster[0] == '\0'
           || (!storage_owner_is_foreign(owner, q_json_string(request, "cluster", nullptr))
               && owner->job[0] != '\0' && jobs != nullptr
               && !json_object_has_member(jobs, owner->job));
}

/* Returns: (transfer full): a word for a shell */
static char *
quoted(const char *word)
{
    return q_matches("[-+_.:/A-Za-z0-9]+", word) ? g_strdup(word) : g_shell_quote(word);
}

/* Returns: (transfer full): how to get rid of @orphans, which all have this @owner */
static char *
remedy_for(JsonObject *request, const char *owner, const GPtrArray *orphans)
{
    const char *storage = q_json_string(request, "storage", nullptr);
    const char *first = ((const StorageBackup *)orphans->pdata[0])->volid;

    if (storage == nullptr) {
        return g_strdup("delete the files");
    }
    if (orphans->len == 1) {
        return first[0] == '/'
                   ? g_strdup_printf("run: pvesm free %s:backup%s", storage, strrchr(first, '/'))
                   : g_strdup_printf("run: pvesm free %s", first);
    }
    g_autofree char *word = quoted(owner);
    return g_strdup_printf("run: pvesm prune-backups %s --vmid %d --owner %s --keep-last 1",
                           storage, (int)q_json_int(request, "vmid", 0), word);
}

static void
log_orphans(JsonObject *request, const char *owner, const GPtrArray *orphans)
{
    const char *job = ((const StorageBackup *)orphans->pdata[0])->owner.job;
    g_autofree char *remedy = remedy_for(request, owner, orphans);
    g_autofree char *origin = *job != '\0' ? g_strdup_printf("of the deleted job '%s'", job)
                                           : g_strdup("without a recorded job");

    helper_log("info", "keeping %u %s %s, which no retention deletes; to free the space, %s",
               orphans->len, q_plural(orphans->len, "backup", "backups"), origin, remedy);
}

void
backup_retention_select(JsonObject *request, GPtrArray *backups)
{
    StorageOwner own = backup_retention_owner(request);
    g_autoptr(GHashTable) orphans =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, (GDestroyNotify)g_ptr_array_unref);
    guint foreign = 0;

    for (guint i = backups->len; i > 0; i--) {
        StorageBackup *backup = backups->pdata[i - 1];

        if (storage_owner_equal(&backup->owner, &own)) {
            continue;
        }
        foreign += storage_owner_is_foreign(&backup->owner, own.cluster);
        if (backup->is_protected || !backup_retention_is_orphan(request, &backup->owner)) {
            g_ptr_array_remove_index(backups, i - 1);
            continue;
        }
        g_autofree char *owner = storage_owner_text(&backup->owner, own.cluster);
        if (!g_hash_table_contains(orphans, owner)) {
            g_hash_table_insert(orphans, g_strdup(owner), g_ptr_array_new_with_free_func(g_free));
        }
        g_ptr_array_add(g_hash_table_lookup(orphans, owner),
                        g_ptr_array_steal_index(backups, i - 1));
    }
    g_autoptr(GPtrArray) owners = q_sorted_keys(orphans);
    for (guint i = 0; i < owners->len; i++) {
        log_orphans(request, owners->pdata[i], g_hash_table_lookup(orphans, owners->pdata[i]));
    }
    if (foreign > 0) {
        helper_log("info", "keeping %u %s of another cluster", foreign,
                   q_plural(foreign, "backup", "backups"));
    }
}

GPtrArray *
restic_retention_mark(JsonObject *request, const StoragePrune *prune, const GPtrArray *volumes)
{
    GPtrArray *marks = restic_backups_mark(prune, volumes, q_clock_wall_s());

    backup_retention_select(request, marks);
    return marks;
}

bool
restic_retention_owns(JsonObject *request, const ResticBackup *backup)
{
    StorageOwner own = backup_retention_owner(request);

    return storage_owner_equal(&backup->owner, &own);
}
