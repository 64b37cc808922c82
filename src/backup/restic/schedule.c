#include "backup/restic/upkeep.h"
#include "guest/config/import_hold.h"
#include "storage/plugin.h"
#include "storage/restic/shared_lock.h"
#include "storage/restic/state.h"
#include "storage/restic/store.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "task/task.h"

/* The weekly compaction. The first node that finds it due, and can reach the storage, runs it. */

enum { TICK_US = 60 * G_USEC_PER_SEC };

static bool
needs_compaction(const Storage *storage)
{
    const QSection *section = storage_section(storage);

    return restic_is_storage(section) && !q_section_get_bool(section, "append-only", false)
           && !q_section_get_bool(section, "read-only", false) && !storage_is_lost(storage);
}

static void
start_task(CfsClient *cfs, const char *storage)
{
    g_autoptr(JsonObject) arguments = q_json_with_string("storage", storage);
    g_autoptr(GError) error = NULL;
    TaskSpec spec = { .type = RESTIC_COMPACT_TASK,
                      .id = storage,
                      .user = "root@pam",
                      .method = "POST " RESTIC_COMPACT_PATH,
                      .arguments = arguments };

    json_object_set_string_member(arguments, "node", cfs_client_node(cfs));
    g_autofree char *upid = task_start(&spec, &error);
    if (upid == NULL) {
        q_warn("storage '%s': cannot start the compaction, retrying tomorrow: %s", storage,
               error->message);
    }
}

static void
visit_storages(CfsClient *cfs)
{
    g_autoptr(StorageSet) set = storage_set_read(cfs, NULL);
    g_autoptr(GPtrArray) ids = set != NULL ? storage_set_ids(set) : NULL;

    for (guint i = 0; ids != NULL && i < ids->len; i++) {
        const Storage *storage = storage_get(set, ids->pdata[i], NULL);

        if (storage != NULL && needs_compaction(storage)
            && restic_state_claim_compaction(cfs, ids->pdata[i], q_clock_wall_s())) {
            start_task(cfs, ids->pdata[i]);
        }
    }
}

static gpointer
run_schedule(gpointer program)
{
    for (;;) {
        g_usleep(TICK_US);
        g_autoptr(CfsClient) cfs = cfs_client_connect(program, NULL);

        if (cfs != NULL && cfs_quorate(cfs, NULL) && guest_import_check(cfs, NULL)
            && restic_lock_check_clock(NULL)) {
            visit_storages(cfs);
        }
    }
    return NULL;
}

void
restic_compaction_schedule_start(const char *program)
{
    g_thread_unref(g_thread_new("restic-compact", run_schedule, (char *)program));
}
