#include "ops/conversion/service.h"
#include "base/import_state.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/conversion.h"
#include "cfs/client/read_optional.h"
#include "guest/config/import_hold.h"
#include "ops/conversion/table.h"
#include "sys/log.h"

static void
say(const char *line, gpointer data)
{
    q_info("%s", line);
}

static bool
convert(JobRun *run, GError **error)
{
    CfsClient *cfs = run->cfs;
    g_autofree char *record = nullptr;

    if (!cfs_read_optional(cfs, CONVERSION_FILE, &record, nullptr, error)) {
        return false;
    }
    g_autofree char *import = record != nullptr ? guest_import_state(cfs, nullptr) : nullptr;
    if (record == nullptr || g_strcmp0(import, IMPORT_COPYING) == 0) {
        return true; /* an import converts by itself, once it has written all files */
    }
    return cluster_version_require(cfs, FORMAT_VERSION, "converting the configuration", error)
           && conversion_run(&(Conversion){ cfs, cfs_client_node(cfs), say }, error);
}

const JobRow conversion_job = {
    .name = "conversion",
    .action = "complete the upgrade",
    .run = convert,
    .deadline_ms = 10 * 60 * 1000,
    .paths = { CONVERSION_FILE, IMPORT_STATE_FILE },
};
