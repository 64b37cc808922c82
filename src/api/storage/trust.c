#include "api/storage/trust.h"
#include "storage/files/trust.h"

bool
api_storage_limit_trust(ApiCall *call, const char *before, StorageConfig *config, const char *id,
                        bool *loses_trust, GError **error)
{
    g_autoptr(StorageConfig) old = storage_config_parse(before);
    const QSection *stored = storage_config_find(old, id, NULL);
    const QSection *section = storage_config_find(config, id, NULL);

    *loses_trust = false;
    if (api_has_root_rights(call) || section == NULL
        || storage_trust_option(section) == STORAGE_TRUST_OFF
        || (stored != NULL && storage_trust_option(stored) == STORAGE_TRUST_OFF)
        || !storage_has_other_files(stored, section)) {
        return true;
    }
    g_autoptr(GHashTable) values = g_hash_table_new(g_str_hash, g_str_equal);
    g_hash_table_insert(values, (char *)"trusted", (char *)"0");
    *loses_trust = storage_is_trusted(section);
    return storage_config_set(config, id, values, NULL, error);
}

bool
api_storage_check_trust(const QSection *stored, const QSection *section, GError **error)
{
    if (storage_trust_option(section) == STORAGE_TRUST_OFF) {
        return true;
    }
    if (stored != NULL && storage_trust_option(stored) < storage_trust_option(section)) {
        return q_set_error(error, Q_ERROR_DENIED, "only root can make storage '%s' trusted",
                           q_section_id(section));
    }
    return !storage_has_other_files(stored, section)
           || q_set_error(error, Q_ERROR_DENIED,
                          "only root can restore the trusted storage '%s': add or change it "
                          "instead, which makes it untrusted",
                          q_section_id(section));
}
