#include <fnmatch.h>
#include <string.h>
#include "monitor/checks/table.h"
#include "base/data_history.h"
#include "base/shared_record.h"
#include "base/sorted.h"
#include "cfs/client/conversion.h"
#include "cfs/client/join_record.h"
#include "cfs/client/snapshot.h"
#include "cluster/cluster_paths.h"
#include "guest/operation/core/effect_damage.h"
#include "replication/core/verification.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/record.h"
#include "sys/system_disk.h"

#define JOIN_PATH Q_STATE_DIR "/" JOIN_STATE_FILE

constexpr int64_t CONVERSION_USUAL_S = 20;

static bool
history_is_damaged(const char *text)
{
    g_autoptr(DataHistory) history = data_history_parse(text);

    return history->is_damaged;
}

static bool
sync_is_damaged(const char *text)
{
    bool is_damaged = false;

    json_object_unref(shared_record_parse(text, "in-sync", &is_damaged));
    return is_damaged;
}

static bool
verification_is_damaged(const char *text)
{
    g_autoptr(Verification) record = verification_parse(text, NULL);

    return record->is_lost;
}

static bool
json_is_damaged(const char *text)
{
    g_autoptr(JsonNode) record = *text != '\0' ? q_json_parse(text, -1, NULL) : NULL;

    return *text != '\0' && record == NULL;
}

typedef struct {
    const char *pattern, *remedy;
    bool (*is_damaged)(const char *text); /* NULL: json_is_damaged() */
} SharedRecord;

/* Files that the daemons write in /etc/pve. The cluster version keeps newer ones away. */
/* clang-format off */
static const SharedRecord shared_records[] = {
    { "ha/branches/*",              "Run that VM's replication jobs, which rewrites the file: pvesr run JOB", history_is_damaged },
    { "ha/sync/*",                  "Remove the file. That VM's synchronous job then resynchronizes", sync_is_damaged },
    { "replica-verification/*",     "Verify that job again, which rewrites the file: pvesr verify JOB", verification_is_damaged },
    { "priv/operations/*",          "Remove the damaged lines, and look for volumes that were left behind: qm disk rescan", effects_are_damaged },
    { "priv/disk-history/*.json",   "Remove the file, and verify that VM's replicas: pvesr verify JOB" },
    { "priv/disk-ids/*.json",       "Make sure that each drive of that VM leads to the right disk, and remove the file" },
    { "priv/cluster-shutdown.json", "Remove the file. If 'ha-manager status' shows HA as disarmed, arm it" },
    { "priv/rolling-update.json",   "Remove the file, and check with 'ha-manager status' that no node is left in maintenance" },
    { "nodes/*/evacuated.json",     "Remove the file, and migrate or start the VMs that were on that node before its maintenance" },
    { "priv/join-*.json",           "Remove the file, and repeat any unfinished join with a new token" },
    { "backup-success.json",        "Remove the file. VMs then count as not backed up until their next backup" },
};
/* clang-format on */

static const SharedRecord *
find_shared_record(const char *path)
{
    for (size_t i = 0; i < G_N_ELEMENTS(shared_records); i++) {
        if (fnmatch(shared_records[i].pattern, path, FNM_PATHNAME) == 0) {
            return &shared_records[i];
        }
    }
    return NULL;
}

static bool
is_shared_record(const char *path)
{
    return find_shared_record(path) != NULL;
}

/* check_files() reports if /etc/pve cannot be read. */
static void
check_shared_records(Survey *survey)
{
    g_autoptr(GHashTable) files = cfs_snapshot(survey->cfs, is_shared_record, NULL);
    g_autoptr(GPtrArray) paths = files != NULL ? q_sorted_keys(files) : NULL;

    for (guint i = 0; paths != NULL && i < paths->len; i++) {
        const char *path = paths->pdata[i];
        gsize size = 0;
        const char *data = g_bytes_get_data(g_hash_table_lookup(files, path), &size);
        g_autofree char *text = g_strndup(size > 0 ? data : "", size);
        const SharedRecord *record = find_shared_record(path);

        if (strlen(text) < size
            || (record->is_damaged != NULL ? record->is_damaged(text) : json_is_damaged(text))) {
            FOUND(survey, FINDING_SHARED_RECORD_DAMAGED, .name = path, .remedy = record->remedy);
        }
    }
}

static void
report_record(const char *path, QRecordResult result, const char *remedy, gpointer data)
{
    Survey *survey = data;

    FOUND(survey, result == Q_RECORD_NEWER ? FINDING_RECORD_NEWER : FINDING_RECORD_DAMAGED,
          .name = path, .node = survey->node, .remedy = remedy);
}

/* A command that still runs holds the lock. */
static void
check_interrupted_change(Survey *survey)
{
    g_auto(JoinState) state = { 0 };

    if (!join_state_load(&state, NULL) || state.step == JOIN_NONE) {
        return;
    }
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL);
    if (lock == NULL) {
        return;
    }
    if (join_record_age(&state, survey->cfs) == JOIN_RECORD_OBSOLETE) {
        FOUND(survey, FINDING_JOIN_RECORD_OBSOLETE, .node = survey->node, .name = JOIN_PATH,
              .cause = state.leaves ? "leave" : "add");
    } else {
        FOUND(survey, state.leaves ? FINDING_LEAVE_INTERRUPTED : FINDING_JOIN_INTERRUPTED,
              .node = survey->node);
    }
}

static void
check_conversion(Survey *survey)
{
    g_autoptr(GPtrArray) entries = cfs_list(survey->cfs, "priv", nullptr);

    for (guint i = 0; entries != nullptr && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (g_str_equal(entry->name, strchr(CONVERSION_FILE, '/') + 1)
            && q_clock_wall_s() - entry->mtime_s > CONVERSION_USUAL_S) {
            FOUND(survey, FINDING_CONVERSION_PENDING);
        }
    }
}

void
check_records(Survey *survey)
{
    check_conversion(survey);
    check_interrupted_change(survey);
    check_shared_records(survey);
    /* Another check reports a disk that fails, and reading from it may block. */
    if (q_system_disk_check(JOIN_PATH, NULL)) {
        q_records_check(Q_STATE_DIR, report_record, survey);
    }
}
