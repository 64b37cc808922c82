#include <inttypes.h>
#include <string.h>
#include "monitor/checks/table.h"
#include "guest/config/file.h"
#include "guest/config/unlisted.h"
#include "guest/core/line_faults.h"
#include "history/core/files.h"
#include "history/lookup.h"
#include "history/reader.h"
#include "sys/clock.h"
#include "validate/origin.h"

/* The search validates the faulty files at each earlier revision. */
enum { REVISION_SEARCH_MS = 5000 };

typedef struct {
    Survey *survey;
    CfsClient *cfs;
    ConfigTree *tree;
} FileCheck;

/* Returns: (transfer full) (nullable): the arguments of `pvecm revert` that undo @cause */
static char *
revert_of(const char *path, HistoryChange cause)
{
    /* Undoing the creation of a file would remove all of it. */
    if (cause.after == NULL || history_kind(cause.after->key) >= HISTORY_MEMBERSHIP
        || cause.before == NULL || cause.before->size_bytes == 0) {
        return NULL;
    }
    g_autofree char *key = history_key(path);
    bool is_own = strcmp(cause.after->key, key) == 0;
    return g_strdup_printf("%" PRIu64 "%s%s", cause.after->revision, is_own ? " " : "",
                           is_own ? path : "");
}

static FindingKind
kind_of(const char *path, ConfigProblemKind problem)
{
    if (g_str_equal(path, "ha/fence.cfg")) {
        return problem == CONFIG_INVALID ? FINDING_FENCE_FILE_INVALID : FINDING_FENCE_FILE_DOUBTFUL;
    }
    if (problem == CONFIG_DANGLING) {
        return strstr(path, "/qemu-server/") ? FINDING_VM_REFERENCE : FINDING_FILE_REFERENCE;
    }
    return problem == CONFIG_INVALID ? FINDING_FILE_INVALID : FINDING_FILE_DOUBTFUL;
}

static void
check_contents(FileCheck *check)
{
    g_autoptr(GPtrArray) paths = config_tree_paths(check->tree);
    g_autoptr(GPtrArray) lists = g_ptr_array_new_with_free_func((GDestroyNotify)g_ptr_array_unref);
    g_autoptr(GArray) origins = g_array_new(FALSE, FALSE, sizeof(ConfigOrigin));
    g_autoptr(ConfigTree) past = config_tree_copy(check->tree);

    for (guint i = 0; i < paths->len; i++) {
        GPtrArray *problems = config_validate(check->tree, paths->pdata[i]);

        g_ptr_array_add(lists, problems);
        for (guint k = 0; k < problems->len; k++) {
            g_array_append_vals(origins, &(ConfigOrigin){ paths->pdata[i], problems->pdata[k] }, 1);
        }
    }
    g_autofree char *gap = NULL;
    g_autoptr(HistoryStore) store = origins->len > 0 ? history_read(check->cfs, &gap, NULL) : NULL;
    if (store != NULL && gap == NULL) {
        config_find_origins(past, history_store_log(store), origins,
                            q_clock_mono_ms() + REVISION_SEARCH_MS);
    }
    for (guint i = 0; i < origins->len; i++) {
        const ConfigOrigin *origin = &g_array_index(origins, ConfigOrigin, i);
        g_autofree char *revert = revert_of(origin->path, origin->cause);

        FOUND(check->survey, kind_of(origin->path, origin->problem->kind), .file = origin->path,
              .line = origin->problem->line, .reason = origin->problem->text, .subject = revert,
              .revision = origin->cause.after ? (int64_t)origin->cause.after->revision : 0);
    }
}

static void
check_disks_of_run(const FileCheck *check, const CfsRun *run, const char *path)
{
    const char *text = config_tree_get(check->tree, path);
    g_autofree char *start_id = NULL;
    g_autoptr(GPtrArray) claims = guest_unlisted_claims(check->cfs, run->vmid, text, &start_id);

    if (claims == NULL || claims->len == 0 || g_strcmp0(start_id, run->start_id) != 0) {
        return;
    }
    /* A command may have attached the disk since the files were read. */
    g_autofree char *now = cfs_read(check->cfs, path, NULL, NULL, NULL);
    g_autoptr(GuestConfig) config = guest_config_parse(text);
    if (g_strcmp0(now, text) != 0 || guest_config_fault(config) != NULL) {
        return;
    }
    const VolumeClaim *claim = claims->pdata[0];
    FOUND(check->survey, FINDING_VM_DISK_UNLISTED, .vmid = run->vmid, .drive = claim->key);
}

static void
check_run(const FileCheck *check, const CfsRun *run)
{
    g_autofree char *path = guest_file_path(run->node, run->vmid);

    if (run->is_void) {
        return;
    }
    if (config_tree_get(check->tree, path) != NULL) {
        check_disks_of_run(check, run, path);
        return;
    }
    g_autofree char *owner = guest_find_node(check->cfs, run->vmid, NULL);
    if (owner != NULL) {
        return; /* it was created or migrated just now */
    }
    FOUND(check->survey, FINDING_VM_CONFIG_LOST, .vmid = run->vmid, .node = run->node,
          .subject = path, .revision = (int64_t)history_deletion_revision(check->cfs, path));
}

void
check_files(Survey *survey)
{
    CfsClient *cfs = survey->cfs;
    g_autoptr(GError) error = NULL;
    g_autoptr(ConfigTree) tree = config_tree_read(cfs, &error);
    g_autoptr(GPtrArray) runs = tree != NULL ? cfs_runs(cfs, 0, &error) : NULL;
    FileCheck check = { survey, cfs, tree };

    if (runs == NULL) {
        FOUND(survey, FINDING_FILES_UNCHECKED, .reason = error->message);
        return;
    }
    for (guint i = 0; i < runs->len; i++) {
        check_run(&check, runs->pdata[i]);
    }
    check_contents(&check);
    check_corosync_file(survey, config_tree_get(tree, "corosync.conf"));
}
