#pragma once
#include "access/core/user_cfg.h"
#include "import/report.h"
#include "import/source.h"
#include "storage/core/storage_cfg.h"

/**
 * import_check:
 * @node: this node. Its QEMU stands for that of every node.
 *
 * Reports what works, changes and stops working, as judged by the code that will use the files.
 */
void import_check(const ImportSource *source, const char *node, ImportReport *report);

/* Shared by check*.c */
typedef struct {
    const ImportSource *source;
    const char *node;
    ImportReport *report;
    StorageConfig *storages;
    UserCfg *users;
    QSectionConfig *resources;    /* of HA */
    GHashTable *containers, *vms; /* ID, as a pointer -> node */
} ImportCheck;

void import_check_guests(ImportCheck *check); /* fills .containers and .vms */
void import_check_logins(const ImportCheck *check);
void import_check_notifications(const ImportCheck *check);
void import_check_storages(const ImportCheck *check);
void import_check_network(const ImportCheck *check);

/** import_storage_fault: (transfer full): why the storage @id cannot be used, or NULL */
char *import_storage_fault(const ImportCheck *check, const char *id);

/** import_storage_loss: (transfer full): why reinstalling the nodes destroys @id, or NULL */
char *import_storage_loss(const ImportCheck *check, const char *id);

/** import_storage_is_present: whether @id is a directory that exists on this node */
bool import_storage_is_present(const ImportCheck *check, const char *id);

bool import_has_file(const ImportCheck *check, const char *path);
QSectionConfig *import_sections(const ImportCheck *check, const char *path); /* (transfer full) */
