#include <string.h>
#include "guest/core/drive.h"
#include "guest/core/volumes.h"
#include "guest/migrate/migrate.h"
#include "storage/state.h"

/* Whether every volume that a configuration names will be there when its guest is. */

typedef struct {
    StorageSet *set;
    const GuestFile *file;
    const char *target, *pairs;
    JsonObject *states;
    GHashTable *seen; /* volume ids */
    GPtrArray *reasons;
} Check;

static bool
has_place(const Check *check, const char *here, const char *there, GError **error)
{
    if (storage_get(check->set, here, error) == NULL) {
        return false;
    }
    if (!storage_available_on(check->set, there, check->target, NULL)) {
        return q_set_error(error, Q_ERROR_INVALID, "storage '%s' is not available on node '%s'",
                           there, check->target);
    }
    return strcmp(here, there) == 0 || storage_check_makes_images(check->set, there, error);
}

static void
check_volume(const Check *check, const GuestSection *section, const char *key, const char *volume)
{
    g_autoptr(GuestDrive) drive = guest_drive_parse(key, guest_get(section, key), NULL);
    bool is_medium = drive != NULL && drive->cdrom;
    bool is_present = drive != NULL && section == guest_config_main(check->file->config);
    g_autofree char *here = g_strndup(volume, strcspn(volume, ":"));
    Storage *storage = storage_get(check->set, here, NULL);
    bool is_copied = storage != NULL && !storage_is_shared(storage) && !is_medium;
    g_autofree char *there = guest_storage_there(is_copied ? check->pairs : NULL, here);
    g_autoptr(GError) error = NULL;

    if (is_medium && !is_present) {
        return;
    }
    if (is_copied && !guest_volume_is_owned(volume, check->file->vmid)) {
        g_ptr_array_add(check->reasons,
                        g_strdup_printf("can't migrate local disk '%s': not owned by VM %u; give "
                                        "it a copy of its own (qm disk move), or detach it",
                                        volume, check->file->vmid));
    }
    /* Of the place for its present drives guest_migrate_obstacles() has spoken. What it does not
     * use, and what is not copied, can wait until its server is back. */
    bool is_needed =
        is_copied
        || (section == guest_config_main(check->file->config) && !g_str_has_prefix(key, "unused"));
    if ((!is_present && !has_place(check, here, there, &error))
        || (is_needed && !storage_state_check(check->states, check->target, there, &error))) {
        g_ptr_array_add(check->reasons, g_strdup_printf("%s: %s", key, error->message));
    }
}

static void
check_section(const Check *check, const GuestSection *section)
{
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const char *key = keys->pdata[i];
        g_autofree char *volume = strcmp(key, "vmstate") == 0 ? g_strdup(guest_get(section, key))
                                                              : guest_volume_of(section, key);

        if (volume != NULL && volume[0] != '/' && strchr(volume, ':') != NULL
            && g_hash_table_add(check->seen, g_strdup(volume))) {
            check_volume(check, section, key, volume);
        }
    }
}

void
guest_migrate_volume_obstacles(StorageSet *set, const GuestFile *file, const char *target,
                               const char *targetstorage, JsonObject *states, GPtrArray *reasons)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) snapshots = guest_config_snapshots(file->config);
    Check check = { set, file, target, targetstorage, states, seen, reasons };

    check_section(&check, guest_config_main(file->config));
    check_section(&check, guest_config_pending(file->config));
    for (guint i = 0; i < snapshots->len; i++) {
        check_section(&check, guest_config_snapshot(file->config, snapshots->pdata[i]));
    }
}
