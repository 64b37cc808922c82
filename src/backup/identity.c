#include "backup/identity.h"
#include <string.h>
#include "backup/archive.h"
#include "guest/config/file.h"
#include "guest/config/history.h"
#include "storage/restic/backups.h"

JsonObject *
backup_identity(const GuestSection *section)
{
    g_autoptr(QPropertyString) smbios = guest_get_properties(section, "smbios1", NULL);
    int64_t created_s = guest_created_s(section);
    g_autofree char *created =
        created_s != 0 ? g_strdup_printf("%" G_GINT64_FORMAT, created_s) : NULL;
    JsonObject *identity = json_object_new();

    q_json_set_optional(identity, "created", created);
    q_json_set_optional(identity, "uuid",
                        smbios != NULL ? q_property_get(smbios, "uuid", NULL) : NULL);
    return identity;
}

/* A VM can be created, backed up and replaced within one second. Its successor then has the same
 * creation time, so only the UUID tells them apart. */
static bool
is_from_second_of_creation(const char *name, const GuestSection *section)
{
    g_autoptr(GDateTime) created = g_date_time_new_from_unix_local(guest_created_s(section));
    g_autofree char *text =
        created != NULL ? g_date_time_format(created, "-%Y_%m_%d-%H_%M_%S.") : NULL;

    return text != NULL && strstr(name, text) != NULL;
}

/* @is_young: the backup is from the second of its VM's creation */
static bool
identities_differ(JsonObject *present, JsonObject *archived, bool is_young)
{
    static const char *const facts[] = { "created", "uuid" };
    bool differs = false;

    for (size_t i = 0; i < G_N_ELEMENTS(facts); i++) {
        const char *ours = q_json_string(present, facts[i], NULL);
        const char *theirs = q_json_string(archived, facts[i], NULL);

        if (ours == NULL || theirs == NULL) {
            continue;
        }
        if (g_ascii_strcasecmp(ours, theirs) != 0) {
            differs = true;
        } else if (strcmp(facts[i], "created") != 0 || !is_young) {
            return false;
        }
    }
    return differs;
}

bool
backup_may_be_of_other_vm(StorageSet *set, const char *name, JsonObject *identity,
                          GError **unreadable)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(StorageVolume) listed =
        identity != NULL && set != NULL && q_matches("[^/:]+:backup/vm/.*", name)
            ? storage_volume_stat(set, name, NULL)
            : NULL;
    const ResticBackup *backup = listed != NULL ? restic_backup_of(listed) : NULL;

    if (backup != NULL && backup->uuid[0] != '\0') { /* opening it would load the whole index */
        return backup_is_of_other_vm(set, listed, identity);
    }
    g_autofree char *text = identity != NULL ? backup_archive_config(set, name, &cause) : NULL;

    if (cause != NULL && cause->code != Q_ERROR_INVALID) {
        q_propagate_error(unreadable, &cause);
        return true;
    }
    if (text == NULL) {
        return false;
    }
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    g_autoptr(JsonObject) archived = backup_identity(guest_config_main(config));
    return identities_differ(identity, archived,
                             is_from_second_of_creation(name, guest_config_main(config)));
}

bool
backup_is_of_other_vm(StorageSet *set, const StorageVolume *volume, JsonObject *identity)
{
    const ResticBackup *backup = restic_backup_of(volume);
    g_autoptr(GError) unreadable = NULL;

    if (identity == NULL) {
        return false;
    }
    if (backup == NULL) {
        int64_t created_s = g_ascii_strtoll(q_json_string(identity, "created", "0"), NULL, 10);

        return (created_s == 0 || volume->ctime_s <= created_s)
               && backup_may_be_of_other_vm(set, volume->volid, identity, &unreadable)
               && unreadable == NULL;
    }
    const char *created = strrchr(backup->name.series, '-') + 1;
    g_autoptr(JsonObject) archived = json_object_new();
    q_json_set_optional(archived, "created", strcmp(created, "0") != 0 ? created : NULL);
    q_json_set_optional(archived, "uuid", backup->uuid[0] != '\0' ? backup->uuid : NULL);
    return identities_differ(identity, archived,
                             volume->ctime_s == g_ascii_strtoll(created, NULL, 10));
}

JsonObject *
backup_identity_of_vm(CfsClient *cfs, uint32_t vmid)
{
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GuestFile) file = node != NULL ? guest_file_read(cfs, node, vmid, NULL) : NULL;

    return file != NULL ? backup_identity(guest_config_main(file->config)) : NULL;
}

static gint
compare_newest_first(gconstpointer a, gconstpointer b)
{
    int64_t a_s = (*(StorageVolume *const *)a)->ctime_s,
            b_s = (*(StorageVolume *const *)b)->ctime_s;

    return (a_s < b_s) - (a_s > b_s);
}

const StorageVolume *
backup_newest_own(CfsClient *cfs, StorageSet *set, uint32_t vmid, GPtrArray *backups)
{
    g_autoptr(JsonObject) identity = backups->len > 0 ? backup_identity_of_vm(cfs, vmid) : NULL;

    g_ptr_array_sort(backups, compare_newest_first);
    for (guint i = 0; i < backups->len; i++) {
        const StorageVolume *backup = backups->pdata[i];

        if (!backup_may_be_of_other_vm(set, backup->volid, identity, NULL)) {
            return backup;
        }
    }
    return NULL;
}
