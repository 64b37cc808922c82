#include "monitor/checks/table.h"
#include "access/realms.h"
#include "base/property_string.h"
#include "cfs/client/datacenter.h"

static void
check_realm(Survey *survey, const QSection *realm)
{
    bool is_encrypted = q_is_word_of("ldaps ldap+starttls", realm_mode(realm));

    if (!q_is_word_of("ldap ad", q_section_type(realm))
        || (is_encrypted && q_section_get_bool(realm, "verify", false))) {
        return;
    }
    FOUND(survey, is_encrypted ? FINDING_REALM_UNVERIFIED : FINDING_REALM_UNENCRYPTED,
          .name = q_section_id(realm));
}

void
check_encryption(Survey *survey)
{
    g_autofree char *text = datacenter_text(survey->cfs);
    g_autofree char *domains = cfs_read(survey->cfs, REALMS_FILE, NULL, NULL, NULL);
    g_autoptr(QSectionConfig) config = realms_parse(domains);
    const GPtrArray *realms = q_section_config_sections(config);

    for (guint i = 0; i < realms->len; i++) {
        check_realm(survey, realms->pdata[i]);
    }
    if (datacenter_text_is_insecure(text, "migration")) {
        FOUND(survey, FINDING_MIGRATION_UNENCRYPTED);
    }
    if (datacenter_text_is_insecure(text, "replication")) {
        FOUND(survey, FINDING_REPLICATION_UNENCRYPTED);
    }
}
