#pragma once
#include "import/report.h"
#include "import/source.h"
#include "storage/core/storage_cfg.h"

/**
 * import_check:
 * @node: this node. Its QEMU stands for that of every node.
 *
 * Reports what works, changes and stops working, as judged by the parsers that will read the files.
 */
void import_check(const ImportSource *source, const char *node, ImportReport *report);

/* Shared by check*.c */
typedef struct {
    const ImportSource *source;
    const char *node;
    ImportReport *report;
    StorageConfig *storages;
    GHashTable *containers; /* a set of their IDs, as pointers */
} ImportCheck;

void import_check_guests(ImportCheck *check); /* fills .containers */
void import_check_network(const ImportCheck *check);

/** import_storage_fault: (transfer full): why the storage @id cannot be used, or NULL */
char *import_storage_fault(const ImportCheck *check, const char *id);

QSectionConfig *import_sections(const ImportCheck *check, const char *path); /* (transfer full) */
