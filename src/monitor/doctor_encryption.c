#include "monitor/doctor_encryption.h"
#include "access/realms.h"
#include "base/property_string.h"
#include "cfs/client/datacenter.h"

static void
check_realm(Doctor *doctor, const QSection *realm)
{
    const char *id = q_section_id(realm);
    bool is_encrypted = q_is_word_of("ldaps ldap+starttls", realm_mode(realm));

    if (!q_is_word_of("ldap ad", q_section_type(realm))
        || (is_encrypted && q_section_get_bool(realm, "verify", false))) {
        return;
    }
    g_autofree char *command =
        g_strdup_printf("pveum realm modify %s%s --verify 1 --check-connection 1", id,
                        is_encrypted ? "" : " --mode ldap+starttls");
    g_autofree char *remedy = g_strconcat(
        "If the nodes do not trust the server's CA, add --capath FILE. Run: ", command, nullptr);
    JsonObject *row =
        is_encrypted
            ? finding_add(doctor, WARNING, "unverified-realm", remedy,
                          "Realm '%s' does not verify its server's certificate: another host can "
                          "pose as the server and get the passwords of its users",
                          id)
            : finding_add(doctor, WARNING, "unencrypted-realm", remedy,
                          "Realm '%s' is unencrypted: the network can read the passwords of its "
                          "users",
                          id);
    json_object_set_string_member(row, "command", command);
}

void
doctor_check_encryption(Doctor *doctor)
{
    g_autofree char *text = datacenter_text(doctor->cluster->cfs);
    g_autofree char *domains = cfs_read(doctor->cluster->cfs, REALMS_FILE, NULL, NULL, NULL);
    g_autoptr(QSectionConfig) config = realms_parse(domains);
    const GPtrArray *realms = q_section_config_sections(config);

    for (guint i = 0; i < realms->len; i++) {
        check_realm(doctor, realms->pdata[i]);
    }
    if (datacenter_text_is_insecure(text, "migration")) {
        finding_add(doctor, WARNING, "unencrypted",
                    "Unless the network is trusted, remove type=insecure from the cluster option "
                    "migration, and delete the option migration_unsecure.",
                    "Migration is unencrypted: the network can read the memory and disks of VMs");
    }
    if (datacenter_text_is_insecure(text, "replication")) {
        finding_add(doctor, WARNING, "unencrypted",
                    "Unless the network is trusted, remove type=insecure from the cluster option "
                    "replication.",
                    "Replication is unencrypted: the network can read the disks of VMs");
    }
}
