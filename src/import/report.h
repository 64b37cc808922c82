#pragma once
#include "base/error.h"

/* What an import means for each file and VM. */

typedef enum {
    IMPORT_STOPS,
    IMPORT_CHANGES,
    IMPORT_UNCHECKED,
    IMPORT_WORKS,
    IMPORT_EFFECTS
} ImportEffect;

typedef struct ImportReport ImportReport;

ImportReport *import_report_new(void);
void import_report_free(ImportReport *report);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportReport, import_report_free)

/** import_report_add: @subject: a path, or "VM 100" */
void import_report_add(ImportReport *report, ImportEffect effect, const char *subject,
                       const char *format, ...) G_GNUC_PRINTF(4, 5);

/** import_report_add_all: one entry for each of @texts (element-type utf8) */
void import_report_add_all(ImportReport *report, ImportEffect effect, const char *subject,
                           const GPtrArray *texts);

bool import_report_has(const ImportReport *report, const char *subject);

/** import_report_text: (transfer full): a section for each effect, the worst first */
char *import_report_text(const ImportReport *report);
