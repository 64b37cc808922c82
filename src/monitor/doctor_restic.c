#include "monitor/doctor_restic.h"
#include "storage/core/storage_cfg.h"
#include "storage/restic/command.h"

void
doctor_check_restic(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autofree char *text = cfs_read(cfs, "storage.cfg", NULL, NULL, NULL);
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        const QSection *section = storage_config_find(config, id, NULL);

        if (!restic_is_storage(section)) {
            continue;
        }
        if (!q_section_get_bool(section, "password-saved", false)) {
            g_autofree char *remedy = g_strdup_printf(
                "Store the password outside the cluster, then run: pvesm set %s --password-saved 1",
                id);

            finding_add(doctor, WARNING, "backup-password", remedy,
                        "The backups on storage '%s' cannot be read after a loss of the cluster, "
                        "unless its password is stored elsewhere",
                        id);
        }
        if (storage_section_is_on(section, cfs_client_node(cfs))
            && !restic_command_check_installed(NULL)) {
            JsonObject *row =
                finding_add(doctor, WARNING, "backup-program", "Install the package restic.",
                            "%s cannot use the backups on storage '%s': restic is missing",
                            cfs_client_node(cfs), id);

            json_object_set_string_member(row, "node", cfs_client_node(cfs));
        }
    }
}
