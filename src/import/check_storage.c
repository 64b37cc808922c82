/* Storages. None is activated: that would mount and log in while the old cluster still runs. */
#include <string.h>
#include "import/check.h"
#include "storage/files/mark.h"
#include "storage/storage.h"

#define STORAGE_FILE "storage.cfg"

char *
import_storage_fault(const ImportCheck *check, const char *id)
{
    const QSection *section = storage_config_find(check->storages, id, NULL);

    if (section == NULL) {
        return g_strdup_printf("storage '%s' is not defined, or its definition is invalid", id);
    }
    const char *type = q_section_type(section);
    if (strcmp(type, "pbs") == 0) {
        return g_strdup_printf("storage '%s' is a Proxmox Backup Server, which Quorate can neither "
                               "back up to nor restore from",
                               id);
    }
    return storage_type_is_supported(type)
               ? NULL
               : g_strdup_printf("storage '%s' has the unsupported type '%s'", id, type);
}

/* The names are those that Proxmox VE's installer gives. */
static bool
is_on_system_disk(const QSection *section)
{
    const char *type = q_section_type(section);

    if (q_is_word_of("lvm lvmthin", type)) {
        return strcmp(q_section_get(section, "vgname", ""), "pve") == 0;
    }
    if (strcmp(type, "zfspool") == 0) {
        return q_matches("rpool(/.*)?", q_section_get(section, "pool", ""));
    }
    return q_is_word_of("dir btrfs", type) && !storage_section_is_shared(section)
           && q_matches("/(var|rpool|root|home|opt)(/.*)?",
                        q_section_get(section, "path", "/var/lib/vz"));
}

char *
import_storage_loss(const ImportCheck *check, const char *id)
{
    const QSection *section = storage_config_find(check->storages, id, NULL);

    if (section != NULL && is_on_system_disk(section)) {
        return g_strdup_printf(
            "storage '%s' is on the system disk, which a new installation erases", id);
    }
    if (section != NULL && q_is_word_of("rbd cephfs", q_section_type(section))
        && q_section_get(section, "monhost", NULL) == NULL) {
        return g_strdup_printf("storage '%s' is on the Ceph cluster of the old nodes, whose "
                               "monitors a new installation erases",
                               id);
    }
    return NULL;
}

bool
import_storage_is_present(const ImportCheck *check, const char *id)
{
    const QSection *section = storage_config_find(check->storages, id, NULL);
    g_autofree char *path = section != NULL && strcmp(q_section_type(section), "dir") == 0
                                ? storage_section_path(section)
                                : NULL;

    return path != NULL && !storage_section_is_disabled(section)
           && q_section_get(section, "is_mountpoint", NULL) == NULL
           && storage_section_is_on(section, check->node) && g_file_test(path, G_FILE_TEST_IS_DIR);
}

static bool
stays_unmarked(const ImportCheck *check, const char *id)
{
    g_autoptr(JsonObject) nothing = json_object_new();
    MediumVerdict verdict = MEDIUM_NEW;

    return storage_mark_judge(storage_config_find(check->storages, id, NULL), nothing, check->node,
                              &verdict, NULL)
           && verdict == MEDIUM_UNPROVEN;
}

static void
check_storage(const ImportCheck *check, const char *id)
{
    const char *type = q_section_type(storage_config_find(check->storages, id, NULL));
    g_autofree char *fault = import_storage_fault(check, id);
    g_autofree char *loss = import_storage_loss(check, id);

    if (fault != NULL) {
        import_report_add(check->report, IMPORT_STOPS, STORAGE_FILE, "%s", fault);
    } else if (loss != NULL) {
        import_report_add(check->report, IMPORT_CHANGES, STORAGE_FILE, "%s; save its content first",
                          loss);
    } else if (import_storage_is_present(check, id) && stays_unmarked(check, id)) {
        import_report_add(check->report, IMPORT_UNCHECKED, STORAGE_FILE,
                          "storage '%s' (%s): its directory is empty and not a mount point; mount "
                          "its file system, or after the import run: pvesm adopt %s",
                          id, type, id);
    } else if (import_storage_is_present(check, id)) {
        import_report_add(check->report, IMPORT_WORKS, STORAGE_FILE,
                          "storage '%s' (%s): its directory exists on this node", id, type);
    } else {
        import_report_add(
            check->report, IMPORT_UNCHECKED, STORAGE_FILE,
            "storage '%s' (%s) was not activated; see 'pvesm status' after the import", id, type);
    }
}

void
import_check_storages(const ImportCheck *check)
{
    g_autoptr(GPtrArray) ids = storage_config_ids(check->storages);

    import_report_add_all(check->report, IMPORT_STOPS, STORAGE_FILE,
                          storage_config_warnings(check->storages));
    for (guint i = 0; i < ids->len; i++) {
        check_storage(check, ids->pdata[i]);
    }
    if (import_has_file(check, "ceph.conf")) {
        import_report_add(check->report, IMPORT_CHANGES, "ceph.conf",
                          "used only to reach Ceph storages; Quorate does not manage Ceph, and "
                          "the import does not move monitors or OSDs");
    }
}
