#pragma once
#include "cfs/client/client.h"
#include "import/report.h"
#include "import/source.h"

/* What becomes of each file of Proxmox VE. */

/** import_files_select: leaves in @source what is to be written, in the form that it gets. */
void import_files_select(ImportSource *source, ImportReport *report);

/** import_files_report_rest: reports the files that no check has had anything to say about. */
void import_files_report_rest(const ImportSource *source, ImportReport *report);

/** import_files_without_effect: adds to @remarks (element-type utf8) a message for each file of
 *  this cluster that configures a feature that only Proxmox VE has. */
void import_files_without_effect(CfsClient *cfs, GPtrArray *remarks);
