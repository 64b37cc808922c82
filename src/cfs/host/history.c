#include "cfs/host/history.h"
#include <string.h>
#include "cfs/client/datacenter.h"
#include "cfs/core/update_priv.h"
#include "cluster/cpg.h"
#include "history/core/files.h"
#include "history/store/recorder.h"
#include "sys/file.h"

#define GROUP "quorate-history-1"
#define HISTORY_FILE "history.log"

enum { AUTHOR_MAX_BYTES = 200 };

struct CfsHistory {
    CfsHost *host;
    CfsVirtual *virtual;
    bool corosync;
    char *path;
    HistoryRecorder *recorder;
    ClusterCpg *group; /* NULL while alone */
    bool is_current;   /* the recorder has had every change up to `number` */
    uint64_t number, lineage;
    HistoryLimits limits;
    uint64_t limits_version; /* of datacenter.cfg */
};

/* ------------------------------------------------------------------ the other nodes */

static void
on_view(const ClusterMember *members, size_t count, const ClusterMember *left, size_t left_count,
        const ClusterMember *joined, size_t joined_count, gpointer data)
{
    history_recorder_members_changed(((CfsHistory *)data)->recorder);
}

static void
on_lost(gpointer data)
{
    history_recorder_members_changed(((CfsHistory *)data)->recorder);
}

static void
on_message(ClusterMember sender, const void *bytes, size_t length, gpointer data)
{
    CfsHistory *history = data;

    if (history_recorder_is_full(history->recorder)) {
        history->is_current = false;
    } else if (sender.node != cluster_cpg_self(history->group).node) {
        history_recorder_receive(history->recorder, sender.node, g_bytes_new(bytes, length));
    }
}

static void
send_message(GBytes *message, gpointer data)
{
    const CfsHistory *history = data;

    if (history->group != NULL) {
        cluster_cpg_send(history->group, g_bytes_get_data(message, NULL),
                         g_bytes_get_size(message));
    }
    g_bytes_unref(message);
}

/* ------------------------------------------------------------------ observing */

/* Returns: (transfer full): NULL if @path is not recorded */
static char *
recorded_key(const char *path)
{
    g_autofree char *key = history_key(path);

    return history_kind(key) != HISTORY_IGNORED ? g_steal_pointer(&key) : NULL;
}

static char *
node_name(const CfsHistory *history, uint32_t id)
{
    const char *name = id == cfs_host_node_id(history->host)
                           ? cfs_host_node(history->host)
                           : cfs_virtual_node_name(history->virtual, id);

    return g_strdup(name != NULL ? name : "");
}

static void
add_file(const CfsHistory *history, HistorySnapshot *snapshot, const TreeEntry *entry)
{
    HistoryFile file = { .path = tree_path(cfs_host_tree(history->host), entry),
                         .node = node_name(history, entry->writer),
                         .content = g_bytes_ref(entry->data),
                         .number = entry->version,
                         .created = entry->inode,
                         .time_s = snapshot->is_complete ? entry->mtime_s : snapshot->time_s };

    g_array_append_val(snapshot->files, file);
}

static void
add_all(const CfsHistory *history, HistorySnapshot *snapshot, const Tree *tree)
{
    g_autoptr(GPtrArray) entries = tree_list(tree, TREE_ROOT);

    for (guint i = 0; i < entries->len; i++) {
        const TreeEntry *entry = entries->pdata[i];

        if (entry->type == TREE_DIR) {
            g_ptr_array_extend_and_steal(entries, tree_list(tree, entry->inode));
            continue;
        }
        g_autofree char *path = tree_path(tree, entry);
        g_autofree char *key = recorded_key(path);
        if (key != NULL) {
            add_file(history, snapshot, entry);
        }
    }
}

static const TreeEntry *
find_file(const Tree *tree, const char *key)
{
    TreeGuest guest;

    if (history_kind(key) == HISTORY_VM) {
        bool found = tree_guest(tree, history_vmid(key), &guest) && guest.type == TREE_QEMU;
        return found ? guest.entry : NULL;
    }
    const TreeEntry *entry = tree_lookup(tree, key);
    return entry != NULL && entry->type == TREE_FILE ? entry : NULL;
}

/* The tree does not report the version of a deletion. Each change takes one version, and an update
 * lists its deletions first, so counting from the last entry before gives one of that update. */
static uint64_t
deletion_number(const GArray *paths, guint index, uint64_t after, uint64_t newest)
{
    uint64_t number = after + 1;

    for (guint i = index; i-- > 0;) {
        uint64_t version = g_array_index(paths, VisiblePath, i).version;

        if (version != 0) {
            number += version - after;
            break;
        }
        number++;
    }
    return MIN(number, newest);
}

static void
add_changed(const CfsHistory *history, HistorySnapshot *snapshot, const Tree *tree,
            const GArray *paths)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (guint i = paths->len; i-- > 0;) {
        const char *path = g_array_index(paths, VisiblePath, i).path;
        char *key = recorded_key(path);

        if (key == NULL || !g_hash_table_add(seen, key)) {
            continue;
        }
        const TreeEntry *entry = find_file(tree, key);
        if (entry != NULL) {
            add_file(history, snapshot, entry);
            continue;
        }
        HistoryFile file = { .path = g_strdup(path),
                             .node = node_name(history, tree_figures(tree).writer),
                             .number = deletion_number(paths, i, history->number, snapshot->number),
                             .time_s = snapshot->time_s };
        g_array_append_val(snapshot->files, file);
    }
}

static HistoryLimits
read_limits(CfsHistory *history, const Tree *tree)
{
    const TreeEntry *entry = tree_lookup(tree, DATACENTER_FILE);

    /* Deleting the file must not shorten the history. */
    if (history->limits.age_s == 0
        || (entry != NULL && tree_entry_size(entry) > 0
            && entry->version != history->limits_version)) {
        g_autofree char *text = history_text(entry != NULL ? entry->data : NULL);
        g_autoptr(JsonObject) options = datacenter_parse(text);
        JsonObject *given = q_json_object(options, "history");
        int64_t days = given != NULL ? q_json_int(given, "days", 0) : 0;
        int64_t mib = given != NULL ? q_json_int(given, "size", 0) : 0;

        history->limits.age_s = (days > 0 ? days : HISTORY_DEFAULT_DAYS) * 24 * 3600;
        history->limits.size_bytes = (uint64_t)(mib > 0 ? mib : HISTORY_DEFAULT_MIB) << 20;
        history->limits_version = entry != NULL ? entry->version : 0;
    }
    return history->limits;
}

static bool
names_recorded_file(const GArray *paths)
{
    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *key = recorded_key(g_array_index(paths, VisiblePath, i).path);

        if (key != NULL) {
            return true;
        }
    }
    return false;
}

/* @paths: NULL for all files */
static void
observe(CfsHistory *history, const GArray *paths)
{
    const CfsHost *host = history->host;
    const Tree *tree = cfs_host_tree(host);
    HistorySnapshot *snapshot = history_snapshot_new();

    snapshot->number = tree_figures(tree).version;
    snapshot->time_s = tree_figures(tree).mtime_s;
    snapshot->limits = read_limits(history, tree);
    if (paths != NULL) {
        add_changed(history, snapshot, tree, paths);
    } else {
        g_autoptr(GArray) voters = replica_voters(cfs_host_replica(host));

        snapshot->is_complete = true;
        snapshot->lineage = history->lineage;
        snapshot->node_id = cfs_host_node_id(host);
        snapshot->is_only_voter =
            voters->len == 1 && g_array_index(voters, ReplicaVoter, 0).node_id == snapshot->node_id;
        add_all(history, snapshot, tree);
        history_recorder_members_changed(history->recorder);
    }
    history_recorder_observe(history->recorder, snapshot);
}

void
cfs_history_follow(CfsHistory *history, const ReplicaEffect *effect)
{
    static const ClusterCpgEvents events = { .view = on_view,
                                             .message = on_message,
                                             .lost = on_lost };
    const CfsHost *host = history->host;
    const Replica *replica = cfs_host_replica(host);
    bool in_epoch = replica_quorum(replica).state == QUORUM_YES || replica_follows(replica);

    /* Outside an epoch the tree may be outdated, and in local mode it is not the cluster's. */
    if (cfs_host_local(host) || !in_epoch || history_recorder_is_full(history->recorder)) {
        history->is_current &= effect == NULL;
        return;
    }
    if (history->group == NULL && history->corosync && !replica_alone(replica)) {
        history->group = cluster_cpg_new(GROUP, &events, history);
    }
    if (!history->is_current || effect == NULL || effect->visible.all) {
        /* A node that has left keeps the lineage of its cluster, but not its versions. */
        uint64_t lineage = replica_lineage(replica) + replica_alone(replica);

        history->is_current &= effect == NULL && lineage == history->lineage;
        history->lineage = lineage;
    }
    if (!history->is_current) {
        observe(history, NULL);
    } else if (effect == NULL) {
        return;
    } else if (names_recorded_file(effect->visible.paths)) {
        observe(history, effect->visible.paths);
    }
    history->is_current = true;
    history->number = tree_figures(cfs_host_tree(host)).version;
}

/* ------------------------------------------------------------------ authors */

typedef struct {
    CfsHistory *history;
    HistoryClaim *claim;
    CfsOutcomeFunc done;
    gpointer data;
} Submitted;

static void
on_outcome(const CfsOutcome *outcome, gpointer data)
{
    g_autofree Submitted *submitted = data;
    CfsHistory *history = submitted->history;

    if (outcome->result.code == UPDATE_DONE && history->is_current) {
        submitted->claim->upto = history->number;
        history_recorder_claim(history->recorder, submitted->claim);
    } else {
        history_claim_free(submitted->claim);
    }
    submitted->done(outcome, submitted->data);
}

static char *
printable(const char *text)
{
    char *copy = g_utf8_make_valid(text, (gssize)strnlen(text, AUTHOR_MAX_BYTES));

    for (char *c = copy; *c != '\0'; c++) {
        if (g_ascii_iscntrl(*c)) {
            *c = ' ';
        }
    }
    return g_strchomp(copy);
}

/* Of a process only the name is recorded: its arguments may hold secrets. */
static HistoryClaim *
claim_new(CfsWriter writer)
{
    HistoryClaim *claim = g_new0(HistoryClaim, 1);

    if (writer.request == NULL) {
        g_autofree char *path = g_strdup_printf("/proc/%d/comm", writer.pid);
        g_autofree char *name = q_file_read_or_empty(path);

        *claim = (HistoryClaim){ .source = HISTORY_BY_HAND,
                                 .user = g_strdup("root@pam"),
                                 .command = printable(name),
                                 .task = g_strdup(""),
                                 .actor = g_strdup_printf("%d", writer.pid),
                                 .continues = writer.continues };
        return claim;
    }
    JsonObject *arguments = cfs_request_arguments(writer.request);
    const char *program = cfs_peer_program(cfs_request_peer(writer.request));
    claim->source = HISTORY_BY_COMMAND;
    claim->user = printable(q_json_string(arguments, "user", "root@pam"));
    claim->command = printable(q_json_string(arguments, "command", program));
    claim->task = printable(q_json_string(arguments, "task", ""));
    claim->actor = printable(q_json_string(arguments, "call", ""));
    return claim;
}

void
cfs_history_update(CfsHistory *history, CfsWriter writer, Update *update, CfsOutcomeFunc done,
                   gpointer data, uint64_t *call)
{
    CfsHost *host = history->host;
    g_autoptr(GPtrArray) keys = g_ptr_array_new_with_free_func(g_free);

    for (guint i = 0; i < update->changes->len; i++) {
        const UpdateChange *change = &g_array_index(update->changes, UpdateChange, i);
        int paths = change->kind == CHANGE_RENAME ? 2 : change->kind <= CHANGE_REMOVE;

        for (int k = 0; k < paths; k++) {
            char *key = recorded_key(change->text[k]);

            if (key != NULL) {
                g_ptr_array_add(keys, key);
            }
        }
    }
    if (keys->len == 0) {
        cfs_host_update(host, update, done, data, call);
        return;
    }
    Submitted submitted = { history, claim_new(writer), done, data };
    submitted.claim->keys = g_steal_pointer(&keys);
    submitted.claim->node = g_strdup(cfs_host_node(host));
    submitted.claim->after = tree_figures(cfs_host_tree(host)).version;
    cfs_host_update(host, update, on_outcome, g_memdup2(&submitted, sizeof submitted), call);
}

/* ------------------------------------------------------------------ readers */

static void
on_flushed(gpointer request, const char *problem, gpointer data)
{
    JsonObject *ok = q_json_with_string("file", ((CfsHistory *)data)->path);

    q_json_set_optional(ok, "problem", problem);
    cfs_request_ok(request, ok);
}

void
cfs_history_flush(CfsHistory *history, CfsRequest *request)
{
    if (history_recorder_is_full(history->recorder)) {
        on_flushed(request, "the disk does not keep up", history);
        return;
    }
    JsonObject *arguments = cfs_request_arguments(request);
    const char *erased = q_json_string(arguments, "erase", NULL);

    cfs_history_follow(history, NULL);
    if (erased != NULL) {
        history_recorder_erase(history->recorder, erased,
                               (uint64_t)q_json_int(arguments, "number", 0));
    }
    history_recorder_flush(history->recorder, request);
}

void
cfs_history_find_readable(CfsHistory *history, HistorySearch *search)
{
    if (history_recorder_is_full(history->recorder)) {
        search->done(search);
    } else {
        history_recorder_find_readable(history->recorder, search);
    }
}

static void
on_scrubbed(const GError *error, gpointer data)
{
    history_recorder_scrubbed(((CfsHistory *)data)->recorder, error);
}

static void
scrub(gpointer data)
{
    cfs_host_scrub(((CfsHistory *)data)->host, on_scrubbed, data);
}

CfsHistory *
cfs_history_new(CfsHost *host, CfsVirtual *virtual, bool corosync, const char *directory)
{
    CfsHistory *history = g_new0(CfsHistory, 1);

    history->host = host;
    history->virtual = virtual;
    history->corosync = corosync;
    history->path = g_build_filename(directory, HISTORY_FILE, NULL);
    history->recorder =
        history_recorder_new(history->path, send_message, on_flushed, scrub, history);
    return history;
}

void
cfs_history_free(CfsHistory *history)
{
    history_recorder_free(history->recorder);
    cluster_cpg_free(history->group);
    g_free(history->path);
    g_free(history);
}
