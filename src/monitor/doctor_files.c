#include "monitor/doctor_files.h"
#include <inttypes.h>
#include <string.h>
#include "backup/config_job.h"
#include "backup/jobs.h"
#include "cfs/client/corosync_test.h"
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "cluster/corosync_file.h"
#include "cluster/maps.h"
#include "guest/config/file.h"
#include "guest/config/unlisted.h"
#include "guest/core/line_faults.h"
#include "history/core/diff.h"
#include "history/core/files.h"
#include "history/lookup.h"
#include "history/reader.h"
#include "sys/clock.h"
#include "sys/paths.h"
#include "validate/origin.h"

/* The search validates the faulty files at each earlier revision. */
enum { REVISION_SEARCH_MS = 5000 };
enum { COROSYNC_TESTS_MAX = 8 };

typedef struct {
    Doctor *doctor;
    CfsClient *cfs;
    ConfigTree *tree;
} FileCheck;

/* Returns: (transfer full): "/etc/pve/storage.cfg, line 3 (revision 17): @text" */
static char *
with_place(JsonObject *row, const char *text)
{
    GString *out = g_string_new(Q_PVE_DIR "/");

    g_string_append(out, q_json_string(row, "file", ""));
    if (json_object_has_member(row, "line")) {
        g_string_append_printf(out, ", line %" PRId64, q_json_int(row, "line", 0));
    }
    if (json_object_has_member(row, "revision")) {
        g_string_append_printf(out, " (revision %" PRId64 ")", q_json_int(row, "revision", 0));
    }
    g_string_append_printf(out, ": %s", text);
    return g_string_free(out, FALSE);
}

/* Returns: (transfer full). @cause: its `after` is NULL if it is not known */
static char *
remedy_for(const char *path, const ConfigProblem *problem, HistoryChange cause)
{
    if (problem->kind == CONFIG_DANGLING && problem->line == 0 && strstr(path, "/qemu-server/")) {
        return g_strdup(
            "The VM's node has left the cluster. Move the file to a member's directory, "
            "or restore the VM with 'qmrestore --force'.");
    }
    if (problem->kind == CONFIG_DANGLING) {
        return g_strdup("Remove the reference, or restore what it names: see 'pvecm history'.");
    }
    /* Undoing the creation of a file would remove all of it. */
    if (cause.after == NULL || history_kind(cause.after->key) >= HISTORY_MEMBERSHIP
        || cause.before == NULL || cause.before->size_bytes == 0) {
        return g_strdup_printf("Correct " Q_PVE_DIR "/%s.", path);
    }
    g_autofree char *key = history_key(path);
    bool is_own = strcmp(cause.after->key, key) == 0;
    return g_strdup_printf("Correct the line, or undo the change that made it faulty: pvecm revert "
                           "%" PRIu64 "%s%s",
                           cause.after->revision, is_own ? " " : "", is_own ? path : "");
}

static void
report_problem(FileCheck *check, const char *path, const ConfigProblem *problem, uint64_t revision,
               const char *remedy)
{
    bool dangling = problem->kind == CONFIG_DANGLING;
    bool is_fault =
        problem->kind == CONFIG_INVALID || (dangling && strstr(path, "/qemu-server/") != NULL);
    const char *name = strcmp(path, "ha/fence.cfg") == 0 ? "fence-device"
                       : dangling                        ? "config-reference"
                                                         : "config-file";
    JsonObject *row =
        finding_add(check->doctor, is_fault ? FAULT : WARNING, name, remedy, "%s", path);

    json_object_set_string_member(row, "file", path);
    if (problem->line > 0) {
        json_object_set_int_member(row, "line", problem->line);
    }
    if (revision != 0) {
        json_object_set_int_member(row, "revision", (int64_t)revision);
    }
    g_autofree char *text = with_place(row, problem->text);
    json_object_set_string_member(row, "text", text);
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
        g_autofree char *remedy = remedy_for(origin->path, origin->problem, origin->cause);

        report_problem(check, origin->path, origin->problem,
                       origin->cause.after != NULL ? origin->cause.after->revision : 0, remedy);
    }
}

/* Only Corosync can judge its file, so the revision is that which brought the line. */
static void
report_corosync(FileCheck *check, const ConfigProblem *problem)
{
    report_problem(check, "corosync.conf", problem,
                   history_line_revision(check->cfs, "corosync.conf", problem->line),
                   "Correct " Q_PVE_DIR "/corosync.conf.");
}

static bool
fails_alike_without(const GPtrArray *lines, guint omitted, const char *message)
{
    g_autoptr(GString) text = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    for (guint i = 0; i < lines->len; i++) {
        g_string_append(text, i != omitted ? lines->pdata[i] : "\n");
    }
    return !corosync_test(text->str, &error) && strcmp(error->message, message) == 0;
}

/* Returns: the line that Corosync names, or else the first option that this host's file @own lacks,
 * and on which the rejection with @message (nullable) depends; or 0 */
static int
find_corosync_line(const char *text, const char *own, const char *message)
{
    g_autoptr(GPtrArray) lines = history_lines(text);
    const char *place = message != NULL ? strstr(message, "/dev/stdin:") : NULL;

    if (place != NULL) {
        return (int)g_ascii_strtoll(strchr(place, ':') + 1, NULL, 10);
    }
    for (guint i = 0, tests = 0; i < lines->len && tests < COROSYNC_TESTS_MAX; i++) {
        g_autofree char *option = g_strstrip(g_strdup(lines->pdata[i]));
        g_autofree char *whole = g_strconcat(" ", option, "\n", NULL);

        if (!q_matches("(?!config_version)\\w+\\s*:.*", option) || strstr(own, whole) != NULL) {
            continue;
        }
        if (message == NULL || !fails_alike_without(lines, i, message)) {
            return (int)i + 1;
        }
        tests++;
    }
    return 0;
}

/* Each test leaves lines in Corosync's log, and the console polls, so a pass and the line of a
 * rejection are remembered. */
static bool
passes_corosync(const char *text, const char *own, int *line, GError **error)
{
    static GMutex lock;
    static char *tested;
    static bool passed;
    static int found;

    g_mutex_lock(&lock);
    bool is_known = g_strcmp0(text, tested) == 0;
    bool passes = (is_known && passed) || corosync_test(text, error);
    found = is_known ? found : 0;
    if (!passes && found == 0 && (*error)->code == Q_ERROR_INVALID) {
        found = find_corosync_line(text, own, (*error)->message);
    }
    g_free(tested);
    tested = g_strdup(text);
    passed = passes;
    *line = found;
    g_mutex_unlock(&lock);
    return passes;
}

/* Corosync may have loaded a change that is newer than the tree of this check. */
static bool
is_ahead_of_cluster(const FileCheck *check, int64_t version)
{
    g_autofree char *text = cfs_read(check->cfs, "corosync.conf", NULL, NULL, NULL);

    return text != NULL && version > corosync_text_version(text);
}

#define KEEP_EDIT                                                                                  \
    "To keep the edit, make it in /etc/pve/corosync.conf too, with a config_version above that "   \
    "node's. "
#define COPY_CLUSTER_FILE "cp -b /etc/pve/corosync.conf /etc/corosync/"

/* A reload affects all nodes, and would activate the edits that are prepared on the others. */
static void
report_local_edit(const FileCheck *check, const char *node, bool is_loaded)
{
    const char *remedy =
        is_loaded ? KEEP_EDIT "To undo it, run on each node that has an edit: " COPY_CLUSTER_FILE
                              ". Then run once: corosync-cfgtool -R. If Corosync cannot reload the "
                              "file, restart it on that node: systemctl restart corosync"
                  : KEEP_EDIT "To undo it, run on each node that has an edit: " COPY_CLUSTER_FILE;
    JsonObject *row =
        finding_add(check->doctor, FAULT, "corosync-edited", remedy,
                    "%s, because an edit of " COROSYNC_CONF_FILE
                    " has given node '%s' a higher config_version than the cluster's",
                    is_loaded ? "Other nodes cannot rejoin after a reboot"
                              : "A reboot or a reload of Corosync can split the cluster",
                    node);

    json_object_set_string_member(row, "node", node);
}

static void
check_local_edits(const FileCheck *check, const char *text, const char *own)
{
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    g_autoptr(GArray) members = conf != NULL ? corosync_conf_nodes(conf) : NULL;
    g_autoptr(ClusterMaps) maps = conf != NULL ? cluster_maps_acquire() : NULL;
    bool is_quorate = cfs_quorate(check->cfs, NULL);
    bool is_edited =
        !corosync_file_is_committed(own) && !g_str_has_prefix(own, COROSYNC_FALLBACK_MARK);

    for (guint i = 0; members != NULL && i < members->len; i++) {
        const CorosyncNode *member = &g_array_index(members, CorosyncNode, i);
        /* Without quorum, /etc/pve may be outdated. */
        int64_t version = is_quorate && cluster_maps_is_joined(maps, member->id)
                              ? cluster_maps_member_version(maps, member->id)
                              : 0;

        if (g_str_equal(member->name, cfs_client_node(check->cfs)) && is_edited) {
            version = MAX(version, corosync_text_version(own));
        }
        if (version <= corosync_conf_version(conf) || !is_ahead_of_cluster(check, version)) {
            continue;
        }
        report_local_edit(check, member->name,
                          cluster_maps_member_version(maps, member->id)
                              > corosync_conf_version(conf));
    }
}

static void
check_corosync(FileCheck *check)
{
    const char *text = config_tree_get(check->tree, "corosync.conf");
    g_autofree char *own = q_file_read_or_empty(COROSYNC_CONF_FILE);
    g_autoptr(GError) error = NULL;
    int line = 0;

    if (text != NULL && !passes_corosync(text, own, &line, &error)) {
        report_corosync(check, &(ConfigProblem){ line,
                                                 error->code == Q_ERROR_INVALID ? CONFIG_INVALID
                                                                                : CONFIG_UNKNOWN,
                                                 error->message });
    } else if (text != NULL && g_str_has_prefix(own, COROSYNC_FALLBACK_MARK)) {
        char message[] = "Corosync did not start with this file; the first new option is here";

        line = find_corosync_line(text, own, NULL);
        if (line > 0) {
            report_corosync(check, &(ConfigProblem){ line, CONFIG_UNKNOWN, message });
        }
    }
    check_local_edits(check, text, own);
    if (text != NULL && !corosync_file_check_not_replaced(NULL)) {
        finding_add(check->doctor, FAULT, "replaced-host", HOST_IS_REPLACED_REMEDY,
                    HOST_IS_REPLACED);
    }
    if (g_str_has_prefix(own, COROSYNC_FALLBACK_MARK)) {
        JsonObject *row = finding_add(check->doctor, FAULT, "corosync-fallback",
                                      "Correct /etc/pve/corosync.conf. For the cause, see: "
                                      "journalctl -u quorate-cfsd -u corosync",
                                      "Node '%s' uses an earlier corosync.conf, because Corosync "
                                      "cannot start with the cluster's",
                                      cfs_client_node(check->cfs));

        json_object_set_string_member(row, "node", cfs_client_node(check->cfs));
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
    g_autofree char *remedy = g_strdup_printf(
        "Revert the edit of that line, which this command lists: pvecm history qemu-server/%u.conf",
        run->vmid);
    JsonObject *row = finding_add(check->doctor, FAULT, "vm-disk-unlisted", remedy,
                                  "VM %u is not backed up, and cannot restart with all its disks: "
                                  "it runs with a disk %s that its configuration lacks",
                                  run->vmid, claim->key);
    json_object_set_int_member(row, "vmid", run->vmid);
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
    uint64_t revision = history_deletion_revision(check->cfs, path);
    g_autofree char *remedy =
        revision != 0
            ? g_strdup_printf("Restore the file with: pvecm revert %" PRIu64 " %s", revision, path)
            : g_strdup_printf("Restore " Q_PVE_DIR "/%s from an archive of 'pvecm backup', or from "
                              "a backup of the VM: pvesm extractconfig VOLUME",
                              path);
    JsonObject *row = finding_add(check->doctor, FAULT, "vm-config-lost", remedy,
                                  "VM %u is running on node '%s', but its configuration file was "
                                  "deleted, so it cannot be managed or recovered",
                                  run->vmid, run->node);
    json_object_set_string_member(row, "node", run->node);
    json_object_set_int_member(row, "vmid", run->vmid);
}

static void
check_backup(const FileCheck *check)
{
    g_autoptr(QSectionConfig) config =
        q_section_config_parse(config_tree_get(check->tree, BACKUP_JOBS_FILE));
    g_autoptr(GPtrArray) jobs = backup_jobs_list(config);
    bool covered = false;

    for (guint i = 0; i < jobs->len; i++) {
        const QSection *job = jobs->pdata[i];

        if (!backup_job_saves_config(job) || !q_section_get_bool(job, "enabled", true)) {
            continue;
        }
        covered = true;
        g_autoptr(BackupJobState) state =
            backup_job_state_read(check->cfs, q_section_id(job), NULL, NULL);
        if (state != NULL && state->result != NULL
            && strstr(state->result, CONFIG_JOB_FAILED) != NULL) {
            finding_add(check->doctor, WARNING, "config-backup",
                        "Remove the cause, or change the job's config-dir.", "Backup job '%s': %s",
                        q_section_id(job), state->result);
        }
    }
    if (!covered) {
        JsonObject *row = finding_add(
            check->doctor, WARNING, "config-backup",
            "Create a job: pvesh create /cluster/backup --schedule daily --config-dir DIRECTORY",
            "No backup job includes the cluster's configuration");

        json_object_set_string_member(row, "kind", "no-config-backup");
    }
}

void
doctor_check_files(Doctor *doctor)
{
    CfsClient *cfs = doctor->cluster->cfs;
    g_autoptr(GError) error = NULL;
    g_autoptr(ConfigTree) tree = config_tree_read(cfs, &error);
    g_autoptr(GPtrArray) runs = tree != NULL ? cfs_runs(cfs, 0, &error) : NULL;
    FileCheck check = { doctor, cfs, tree };

    if (runs == NULL) {
        finding_add(doctor, WARNING, "config-file",
                    "Try again. After an upgrade, restart quorate-cfsd.",
                    "The files of /etc/pve were not checked: %s", error->message);
        return;
    }
    for (guint i = 0; i < runs->len; i++) {
        check_run(&check, runs->pdata[i]);
    }
    check_contents(&check);
    check_corosync(&check);
    check_backup(&check);
}

void
doctor_hide_file_contents(JsonObject *result)
{
    JsonArray *rows = q_json_array(result, "findings");

    for (guint i = 0; i < json_array_get_length(rows); i++) {
        JsonObject *row = json_array_get_object_element(rows, i);

        if (json_object_has_member(row, "file")
            && g_str_has_prefix(q_json_string(row, "check", ""), "config-")) {
            g_autofree char *text =
                with_place(row, "a mistake; its details need Permissions.Modify on /");

            json_object_set_string_member(row, "text", text);
            json_object_remove_member(row, "id"); /* a digest of those details */
        }
    }
}
