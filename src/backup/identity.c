#include "backup/identity.h"
#include "backup/archive.h"
#include "guest/config/history.h"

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

bool
backup_may_be_of_other_vm(StorageSet *set, const char *name, JsonObject *identity,
                          GError **unreadable)
{
    static const char *const facts[] = { "created", "uuid" };
    g_autoptr(GError) cause = NULL;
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
    bool differs = false;
    for (size_t i = 0; i < G_N_ELEMENTS(facts); i++) {
        const char *ours = q_json_string(identity, facts[i], NULL);
        const char *theirs = q_json_string(archived, facts[i], NULL);

        if (ours != NULL && theirs != NULL && g_ascii_strcasecmp(ours, theirs) == 0) {
            return false;
        }
        differs = differs || (ours != NULL && theirs != NULL);
    }
    return differs;
}
