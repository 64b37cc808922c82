#include "monitor/checks/table.h"
#include "backup/restic/salvage.h"
#include "backup/restic/site.h"
#include "storage/core/storage_cfg.h"
#include "storage/restic/command.h"
#include "view/samples.h"

constexpr int64_t VERIFICATION_OVERDUE_S = 3 * 24 * 3600;

/* Returns: (nullable): the node of the VM of @name, if this cluster has it */
static const char *
home_of(const Survey *survey, const ResticName *name)
{
    g_autofree char *cluster = restic_site_own_name(survey->cfs);

    for (guint i = 0; restic_site_has(cluster, name) && i < survey->vms->len; i++) {
        const ViewSample *vm = survey->vms->pdata[i];

        if (vm->vmid == name->vmid) {
            return vm->node;
        }
    }
    return nullptr;
}

static void
add_damage(Survey *survey, const QSection *section, JsonObject *state, const char *repository)
{
    const char *id = q_section_id(section);
    ResticVerification record = restic_state_verification(state, repository);
    ResticName name;

    if (!restic_name_parse(repository, &name)) {
        return;
    }
    bool may_delete = !q_section_get_bool(section, "append-only", false)
                      && !q_section_get_bool(section, "read-only", false);
    g_autofree char *gap =
        record.failed ? nullptr : restic_incomplete_text(id, name.vmid, record.incomplete);
    FOUND(survey, may_delete ? FINDING_BACKUP_DAMAGED : FINDING_BACKUP_DAMAGED_ON_SERVER,
          .vmid = name.vmid, .storage = id, .name = repository, .reason = gap,
          .target = home_of(survey, &name));
}

static void
check_repositories(Survey *survey, const QSection *section)
{
    const char *id = q_section_id(section);
    g_autofree char *path = restic_state_path(id);
    g_autofree char *text = cfs_read(survey->cfs, path, nullptr, nullptr, nullptr);
    g_autoptr(JsonObject) state =
        text != nullptr ? q_json_parse_object(text, -1, nullptr) : nullptr;

    if (state == nullptr) {
        return;
    }
    g_autoptr(GPtrArray) damaged = restic_state_damaged(state);
    for (guint i = 0; i < damaged->len; i++) {
        add_damage(survey, section, state, damaged->pdata[i]);
    }
    int64_t verified_s = q_json_int(state, RESTIC_STATE_VERIFIED, survey->cluster->now_s);
    if (verified_s < survey->cluster->now_s - VERIFICATION_OVERDUE_S
        && !storage_section_is_disabled(section)) {
        g_autofree char *since = restic_time_text(verified_s);

        FOUND(survey, FINDING_BACKUP_UNVERIFIED, .storage = id, .date = since);
    }
}

void
check_restic(Survey *survey)
{
    const StorageConfig *config = survey_storages(survey);
    g_autoptr(GPtrArray) ids = storage_config_ids(config);

    for (guint i = 0; i < ids->len; i++) {
        const char *id = ids->pdata[i];
        const QSection *section = storage_config_find(config, id, NULL);

        if (!restic_is_storage(section)) {
            continue;
        }
        check_repositories(survey, section);
        if (!q_section_get_bool(section, "password-saved", false)) {
            FOUND(survey, FINDING_BACKUP_PASSWORD, .storage = id);
        }
        if (storage_section_is_on(section, survey->node) && !restic_command_check_installed(NULL)) {
            FOUND(survey, FINDING_BACKUP_PROGRAM, .storage = id, .node = survey->node);
        }
    }
}
