#pragma once
#include "import/report.h"
#include "import/source.h"
#include "ops/ops.h"

/* Writing an import into /etc/pve, and ending it one way or the other. */

/** import_check_target: Errors: Q_ERROR_EXISTS if the cluster has VMs or an unconfirmed import */
[[nodiscard]] bool import_check_target(CfsClient *cfs, GError **error);

/** import_report_replaced: names the files of this cluster that @source would replace. */
bool import_report_replaced(CfsClient *cfs, const ImportSource *source, ImportReport *report,
                            GError **error);

/** import_apply: writes @source, with HA disarmed and the hold of guest/config/import_hold.h in
 * place. A failure is undone; after a crash, import_abort() does that. */
bool import_apply(Ops *ops, const ImportSource *source, GError **error);

/** import_confirm: ends the hold and arms HA. From then on the import cannot be undone.
 *  @force: of import_place_vms() */
bool import_confirm(Ops *ops, bool force, GError **error);

/** import_abort: restores /etc/pve as it was before an unconfirmed import. No volume is touched. */
bool import_abort(Ops *ops, GError **error);
