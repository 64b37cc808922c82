#include "monitor/doctor_restic.h"
#include "backup/restic/salvage.h"
#include "backup/restic/site.h"
#include "storage/core/storage_cfg.h"
#include "storage/restic/command.h"
#include "view/samples.h"

constexpr int64_t VERIFICATION_OVERDUE_S = 3 * 24 * 3600;

/* A new backup completes earlier ones, so it comes first. It must not apply a retention.
 * Returns: (transfer full) */
static char *
damage_command(const Doctor *doctor, const char *id, const ResticName *name)
{
    g_autofree char *cluster = restic_site_own_name(doctor->cluster->cfs);
    g_autofree char *salvage = restic_salvage_command(id, name->vmid);

    for (guint i = 0; restic_site_has(cluster, name) && i < doctor->vms->len; i++) {
        const ViewSample *vm = doctor->vms->pdata[i];

        if (vm->vmid == name->vmid) {
            return g_strdup_printf("pvesh create /nodes/%s/vzdump --vmid %u --storage %s "
                                   "--prune-backups keep-all=1 && %s",
                                   vm->node, vm->vmid, id, salvage);
        }
    }
    return g_steal_pointer(&salvage);
}

static void
add_damage(Doctor *doctor, const QSection *section, JsonObject *state, const char *repository)
{
    const char *id = q_section_id(section);
    ResticVerification record = restic_state_verification(state, repository);
    ResticName name;

    if (!restic_name_parse(repository, &name)) {
        return;
    }
    bool may_delete = !q_section_get_bool(section, "append-only", false)
                      && !q_section_get_bool(section, "read-only", false);
    g_autofree char *command = may_delete ? damage_command(doctor, id, &name) : nullptr;
    g_autofree char *remedy =
        may_delete
            ? g_strdup_printf("To delete only the backups that stay damaged, run: %s", command)
            : g_strdup_printf("Back the VM up. Delete the damaged backups in '%s' on the "
                              "server, then run: pvesm verify %s --vmid %u --full 1",
                              repository, id, name.vmid);
    g_autofree char *cause =
        record.failed
            ? g_strdup_printf("repository '%s' on storage '%s' has failed a check", repository, id)
            : restic_incomplete_text(id, name.vmid, record.incomplete);
    JsonObject *row = finding_add(doctor, WARNING, "backup-damaged", remedy,
                                  "VM %u has damaged backups: %s", name.vmid, cause);

    json_object_set_int_member(row, "vmid", name.vmid);
    q_json_set_optional(row, "command", command);
}

static void
check_records(Doctor *doctor, const QSection *section)
{
    const char *id = q_section_id(section);
    g_autofree char *path = restic_state_path(id);
    g_autofree char *text = cfs_read(doctor->cluster->cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(JsonObject) state =
        text != nullptr ? q_json_parse_object(text, -1, nullptr) : nullptr;

    if (state == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) damaged = restic_state_damaged(state);
    for (guint i = 0; i < damaged->len; i++) {
        add_damage(doctor, section, state, damaged->pdata[i]);
    }
    int64_t verified_s = q_json_int(state, RESTIC_STATE_VERIFIED, doctor->cluster->now_s);
    if (verified_s < doctor->cluster->now_s - VERIFICATION_OVERDUE_S
        && !storage_section_is_disabled(section)) {
        g_autofree char *since = restic_time_text(verified_s);
        g_autofree char *command = g_strdup_printf("pvesm verify %s", id);
        g_autofree char *remedy =
            g_strdup_printf("To verify it now, or to see the cause, run: %s", command);
        JsonObject *row =
            finding_add(doctor, WARNING, "backup-unverified", remedy,
                        "Damage of the backups on storage '%s' could go unnoticed: no "
                        "verification has succeeded since %s",
                        id, since);

        json_object_set_string_member(row, "command", command);
    }
}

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
        check_records(doctor, section);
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
