#include "cfs/daemon/daemon.h"
#include <string.h>
#include "base/conversion_record.h"
#include "base/text_encoding.h"
#include "base/text_lines.h"
#include "cfs/client/conversion.h"
#include "cfs/host/history.h"
#include "cfs/daemon/last_good.h"
#include "cfs/daemon/ops_priv.h"
#include "cfs/daemon/version_keeper.h"
#include "cfs/host/secret.h"
#include "cfs/daemon/update_json.h"
#include "cfs/host/vitals.h"
#include "sys/clock.h"

/*
 * The operations of the control socket. Formats: docs/internals/cfs-socket.md. Whoever is not root
 * sees nothing private. All that is read is committed.
 */

enum {
    LOG_SHOWN_MAX = 1000,
    GUESTS_PAGE_BYTES = 128 * 1024, /* bounds the time that one response takes from leases */
    GUEST_ROW_BYTES = 64,
};

void
cfs_op_refuse(CfsRequest *request, QError code, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    cfs_request_refuse(request, g_error_new_valist(Q_ERROR, code, format, args));
    va_end(args);
}

/* ------------------------------------------------------------------ files */

/* The path, or NULL after the request was refused. */
static const char *
readable_path(CfsRequest *request)
{
    const char *path = q_json_string(cfs_request_arguments(request), "path", NULL);

    if (path == NULL || path[0] == '/') {
        cfs_op_refuse(request, Q_ERROR_INVALID, "\"path\" must be relative to /etc/pve");
        return NULL;
    }
    if (!cfs_request_root(request) && tree_path_is_private(path)) {
        cfs_op_refuse(request, Q_ERROR_DENIED, "'%s' is for root only", path);
        return NULL;
    }
    return path;
}

static JsonObject *
content_object(uint64_t version, int64_t mtime_s, const void *data, size_t length)
{
    JsonObject *ok = json_object_new();

    json_object_set_int_member(ok, "version", version);
    json_object_set_int_member(ok, "mtime", mtime_s);
    json_object_set_int_member(ok, "size", length);
    cfs_json_set_bytes(ok, data, length);
    return ok;
}

/* Release 0.5.0 read other encodings. Returns: (transfer full) (nullable): @entry as UTF-8, if it
 * is not, and the row "utf-8" of the conversion has yet to store that. */
static GBytes *
convert_if_pending(const CfsDaemon *daemon, const char *path, const TreeEntry *entry)
{
    const TreeEntry *record = tree_lookup(cfs_host_tree(daemon->host), CONVERSION_FILE);
    gsize size = 0;
    const char *data =
        record != NULL && record->data != NULL ? g_bytes_get_data(record->data, &size) : NULL;
    g_autofree char *done = q_text_from(data, size);
    bool is_pending = replica_cluster_version(cfs_host_replica(daemon->host)) < FORMAT_VERSION
                      || (record != NULL && !conversion_record_has(done, "utf-8"));

    return is_pending ? q_text_convert_file(path, entry->data) : NULL;
}

static void
op_get(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    const char *path = readable_path(request);

    if (path == NULL) {
        return;
    }
    int index = cfs_virtual_find(path);
    if (index >= 0 && cfs_virtual_entry(index)->kind == VIRTUAL_TEXT) {
        g_autofree char *text = cfs_virtual_text(daemon->virtual, index);
        cfs_request_ok(request, content_object(0, q_clock_wall_s(), text, strlen(text)));
        return;
    }
    const Tree *tree = cfs_host_tree(daemon->host);
    const TreeEntry *entry = tree_lookup(tree, path);
    if (entry == NULL) {
        cfs_op_refuse(request, Q_ERROR_NOT_FOUND, "'%s': no such file", path);
    } else if (!cfs_request_root(request)
               && cfs_secret_is_roots(tree, entry, cfs_host_node(daemon->host))) {
        cfs_op_refuse(request, Q_ERROR_DENIED, "'%s' contains a secret and is for root only", path);
    } else if (entry->type != TREE_FILE) {
        cfs_op_refuse(request, Q_ERROR_INVALID, "'%s' is a directory", path);
    } else {
        g_autoptr(GBytes) converted = convert_if_pending(daemon, path, entry);
        gsize length;
        const void *bytes = g_bytes_get_data(converted != NULL ? converted : entry->data, &length);
        JsonObject *ok = content_object(entry->version, entry->mtime_s, bytes, length);

        if (converted != NULL) {
            json_object_set_boolean_member(ok, "converted", TRUE);
            cfs_request_ok(request, ok);
        } else {
            cfs_last_good_respond(daemon->history, request, entry, ok);
        }
    }
}

typedef struct {
    const Tree *tree;
    uint64_t since;
    JsonObject *versions, *changed;
    size_t changed_bytes;
} FileList;

static void
list_files(FileList *list, uint64_t directory, const char *prefix)
{
    enum { CHANGED_MAX_BYTES = 4 * 1024 * 1024 };
    g_autoptr(GPtrArray) entries = tree_list(list->tree, directory);

    for (guint i = 0; i < entries->len; i++) {
        const TreeEntry *entry = entries->pdata[i];
        g_autofree char *path = g_build_filename(prefix, entry->name, NULL);

        if (!g_utf8_validate(entry->name, -1, NULL)) {
            continue; /* no request can name it */
        }
        if (entry->type == TREE_DIR) {
            list_files(list, entry->inode, path);
            continue;
        }
        json_object_set_int_member(list->versions, path, entry->version);
        if (entry->version > list->since && list->changed_bytes < CHANGED_MAX_BYTES) {
            gsize length;
            const void *bytes = g_bytes_get_data(entry->data, &length);

            list->changed_bytes += length;
            json_object_set_object_member(
                list->changed, path, content_object(entry->version, entry->mtime_s, bytes, length));
        }
    }
}

static void
op_files(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    FileList list = { cfs_host_tree(daemon->host),
                      (uint64_t)q_json_int(cfs_request_arguments(request), "since", -1),
                      json_object_new(), json_object_new() };
    JsonObject *ok = q_json_with_int("newest", tree_figures(list.tree).version);

    list_files(&list, TREE_ROOT, "");
    json_object_set_object_member(ok, "versions", list.versions);
    json_object_set_object_member(ok, "changed", list.changed);
    cfs_request_ok(request, ok);
}

static void
op_list(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    const Tree *tree = cfs_host_tree(daemon->host);
    const char *path = readable_path(request);

    if (path == NULL) {
        return;
    }
    const TreeEntry *folder = tree_lookup(tree, path);
    if (folder == NULL || folder->type != TREE_DIR) {
        cfs_op_refuse(request, folder == NULL ? Q_ERROR_NOT_FOUND : Q_ERROR_INVALID,
                      folder == NULL ? "'%s': no such directory" : "'%s' is a file", path);
        return;
    }
    g_autoptr(GPtrArray) entries = tree_list(tree, folder->inode);
    JsonArray *rows = json_array_sized_new(entries->len);
    for (guint i = 0; i < entries->len; i++) {
        const TreeEntry *entry = entries->pdata[i];
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "name", entry->name);
        json_object_set_string_member(row, "kind", entry->type == TREE_DIR ? "dir" : "file");
        json_object_set_int_member(row, "version", entry->version);
        json_object_set_int_member(row, "size", tree_entry_size(entry));
        json_object_set_int_member(row, "mtime", entry->mtime_s);
        json_array_add_object_element(rows, row);
    }
    JsonObject *ok = json_object_new();
    json_object_set_array_member(ok, "entries", rows);
    cfs_request_ok(request, ok);
}

/* Pages go by VM ID, so a VM that migrates between two of them is still listed once. */
static void
op_guests(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    int64_t after = q_json_int(cfs_request_arguments(request), "after", 0);
    const char *containing = q_json_string(cfs_request_arguments(request), "containing", NULL);
    g_autoptr(GArray) guests = tree_guests(cfs_host_tree(daemon->host));
    JsonArray *rows = json_array_new();
    size_t bytes = 0;
    guint i = 0;

    for (; i < guests->len && bytes < GUESTS_PAGE_BYTES; i++) {
        const TreeGuest *guest = &g_array_index(guests, TreeGuest, i);
        gsize length;

        if (guest->vmid <= after) {
            continue;
        }
        const void *content = g_bytes_get_data(guest->entry->data, &length);
        /* D3: the volumes and addresses in a file of another encoding are still in use. */
        g_autofree char *text = q_text_convert(content, length);
        if (containing != NULL && strcasestr(text, containing) == NULL) {
            continue;
        }
        JsonObject *row = json_object_new();
        json_object_set_int_member(row, "vmid", guest->vmid);
        json_object_set_string_member(row, "node", guest->node);
        json_object_set_string_member(row, "type", tree_guest_type_name(guest->type));
        json_object_set_string_member(row, "config", text);
        json_array_add_object_element(rows, row);
        bytes += length + GUEST_ROW_BYTES;
    }
    JsonObject *ok = json_object_new();
    json_object_set_array_member(ok, "guests", rows);
    json_object_set_boolean_member(ok, "more", i < guests->len);
    cfs_request_ok(request, ok);
}

/* ------------------------------------------------------------------ updates */

/* Which condition or change it was. */
static GError *
update_error(CfsRequest *request, const CfsOutcome *outcome)
{
    bool condition = outcome->result.code == UPDATE_CONFLICT;
    bool decided = outcome->result.code < UPDATE_NO_QUORUM;
    g_autofree char *part = cfs_update_part(cfs_request_arguments(request), condition ? "if" : "do",
                                            outcome->result.which);

    return cfs_outcome_error(outcome, decided ? part : "update");
}

static void
on_update(const CfsOutcome *outcome, gpointer data)
{
    CfsRequest *request = data;

    if (outcome->result.code != UPDATE_DONE) {
        cfs_request_refuse(request, update_error(request, outcome));
        return;
    }
    cfs_request_ok(request, q_json_with_int("sequence", outcome->result.sequence));
}

static bool
is_relayed(CfsRequest *request, CfsDaemon *daemon)
{
    return q_json_bool(cfs_request_arguments(request), "relay", false) && cfs_daemon_relays(daemon);
}

static void
op_update(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    GError *error = NULL;
    Update *update = cfs_update_from_request(request, daemon->host, &error);

    if (update == NULL) {
        cfs_request_refuse(request, error);
        return;
    }
    if (is_relayed(request, daemon)) {
        cfs_relay_update(daemon->relay, update, on_update, request);
    } else {
        cfs_history_update(daemon->history, (CfsWriter){ request }, update, on_update, request,
                           NULL);
    }
}

/* ------------------------------------------------------------------ quorum */

static JsonArray *
voters_json(const Replica *replica)
{
    g_autoptr(GArray) voters = replica_voters(replica);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < voters->len; i++) {
        const ReplicaVoter *voter = &g_array_index(voters, ReplicaVoter, i);
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", voter->node);
        json_object_set_int_member(row, "id", voter->node_id);
        json_object_set_int_member(row, "weight", voter->weight);
        json_object_set_boolean_member(row, "present", voter->present);
        json_object_set_boolean_member(row, "installed", voter->installed);
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static void
set_grace(JsonObject *ok, const Replica *replica)
{
    Clocks now = cfs_host_clocks();
    ReplicaGrace grace = replica_grace(replica, &now);
    g_autoptr(GPtrArray) nodes = grace.nodes;

    json_object_set_boolean_member(ok, "grace", grace.is_recent || nodes->len > 0);
    json_object_set_boolean_member(ok, "recent_outage", grace.is_recent);
    if (nodes->len == 0) {
        return;
    }
    g_autofree char *id = g_strdup_printf("%016" G_GINT64_MODIFIER "x", grace.id);
    JsonObject *wait = q_json_with_string("id", id);
    JsonArray *names = q_json_strings(nodes);

    json_object_set_array_member(wait, "nodes", names);
    json_object_set_int_member(wait, "left_ms", grace.left_ms);
    json_object_set_object_member(ok, "grace_wait", wait);
}

JsonObject *
cfs_quorum_json(CfsDaemon *daemon, bool relayed)
{
    const Replica *replica = cfs_host_replica(daemon->host);
    ReplicaQuorum quorum = replica_quorum(replica);
    g_autofree char *disk = cfs_host_disk_error(daemon->host);
    g_autofree char *lineage = g_strdup_printf("%" G_GINT64_MODIFIER "x", replica_lineage(replica));
    JsonObject *ok = json_object_new();

    json_object_set_boolean_member(ok, "quorate", quorum.state == QUORUM_YES || relayed);
    set_grace(ok, replica);
    json_object_set_boolean_member(ok, "forming", quorum.state == QUORUM_FORMING);
    json_object_set_int_member(ok, "epoch", quorum.epoch.number);
    json_object_set_int_member(ok, "sequence", quorum.sequence);
    json_object_set_string_member(ok, "why", quorum.why);
    json_object_set_int_member(ok, "cluster_version", replica_cluster_version(replica));
    json_object_set_string_member(ok, "lineage", lineage);
    json_object_set_array_member(ok, "voters", voters_json(replica));
    json_object_set_object_member(ok, "witness", cfs_witness_json(replica));
    q_json_set_optional(ok, "disk", disk);
    JsonObject *slow_disks = cfs_vitals_slow_disks(daemon->vitals);
    if (slow_disks != NULL) {
        json_object_set_object_member(ok, "slow_disks", json_object_ref(slow_disks));
    }
    return ok;
}

static void
op_quorum(CfsRequest *request, gpointer daemon)
{
    cfs_request_ok(request, cfs_quorum_json(daemon, is_relayed(request, daemon)));
}

static void
op_members(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *members = cfs_virtual_members_json(daemon->virtual);
    JsonObject *list = q_json_object(members, "nodelist");
    /* Only on request, as clients compare one response with the next. */
    bool with_clocks = q_json_bool(cfs_request_arguments(request), "clocks", false);
    g_autoptr(GList) names = list != NULL && with_clocks ? json_object_get_members(list) : NULL;

    for (const GList *name = names; name != NULL; name = name->next) {
        JsonObject *member = q_json_object(list, name->data);
        bool is_own = strcmp(name->data, cfs_host_node(daemon->host)) == 0;
        JsonObject *clock =
            cfs_status_clock(daemon->status, is_own ? 0 : (uint32_t)q_json_int(member, "id", -1));

        if (clock != NULL) {
            json_object_set_object_member(member, "clock", clock);
        }
    }
    cfs_request_ok(request, members);
}

/* ------------------------------------------------------------------ records */

static JsonObject *
run_json(const Replica *replica, const RunView *run)
{
    JsonObject *row = json_object_new();
    MigView mig;

    json_object_set_int_member(row, "vmid", run->vmid);
    json_object_set_string_member(row, "node", run->node);
    json_object_set_string_member(row, "boot", run->boot);
    json_object_set_string_member(row, "start", run->start_id);
    cfs_set_generation(row, "guard", run->guard);
    json_object_set_boolean_member(row, "dead", run->dead);
    json_object_set_boolean_member(row, "void", run->is_void);
    if (replica_mig(replica, run->vmid, &mig)) {
        json_object_set_string_member(row, "mig", mig.mig_id);
    } else {
        json_object_set_null_member(row, "mig");
    }
    return row;
}

static JsonObject *
mig_json(const MigView *mig)
{
    JsonObject *row = json_object_new();

    json_object_set_int_member(row, "vmid", mig->vmid);
    json_object_set_string_member(row, "id", mig->mig_id);
    json_object_set_string_member(row, "start", mig->start_id);
    json_object_set_string_member(row, "target", mig->target);
    json_object_set_string_member(row, "target_boot", mig->target_boot);
    json_object_set_string_member(row, "phase", mig->phase);
    return row;
}

static const char *
off_state_name(OffState state)
{
    switch (state) {
    case OFF_DONE:
        return "done";
    case OFF_FAILED:
        return "failed";
    default:
        return "running";
    }
}

static JsonArray *
offs_json(const Replica *replica)
{
    g_autoptr(GArray) offs = replica_offs(replica);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < offs->len; i++) {
        const OffView *off = &g_array_index(offs, OffView, i);
        JsonObject *row = json_object_new();
        json_object_set_string_member(row, "node", off->node);
        json_object_set_string_member(row, "boot", off->boot);
        cfs_set_generation(row, "manager", off->manager);
        json_object_set_int_member(row, "deadline", off->deadline_s);
        json_object_set_string_member(row, "state", off_state_name(off->state));
        json_array_add_object_element(rows, row);
    }
    return rows;
}

static JsonObject *
boots_json(const Replica *replica)
{
    g_autoptr(GArray) boots = replica_boots(replica);
    JsonObject *object = json_object_new();

    for (guint i = 0; i < boots->len; i++) {
        const BootView *boot = &g_array_index(boots, BootView, i);
        json_object_set_string_member(object, boot->node, boot->boot);
    }
    return object;
}

static void
op_records(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    const Replica *replica = cfs_host_replica(daemon->host);
    int64_t vmid = q_json_int(cfs_request_arguments(request), "vmid", 0);
    g_autoptr(GArray) runs = replica_runs(replica);
    g_autoptr(GArray) migs = replica_migs(replica);
    JsonArray *run_rows = json_array_new();
    JsonArray *mig_rows = json_array_new();
    JsonObject *ok = json_object_new();

    for (guint i = 0; i < runs->len; i++) {
        const RunView *run = &g_array_index(runs, RunView, i);
        if (vmid == 0 || run->vmid == vmid) {
            json_array_add_object_element(run_rows, run_json(replica, run));
        }
    }
    for (guint i = 0; i < migs->len; i++) {
        const MigView *mig = &g_array_index(migs, MigView, i);
        if (vmid == 0 || mig->vmid == vmid) {
            json_array_add_object_element(mig_rows, mig_json(mig));
        }
    }
    json_object_set_array_member(ok, "records", run_rows);
    json_object_set_array_member(ok, "migrations", mig_rows);
    if (vmid == 0) {
        json_object_set_array_member(ok, "offs", offs_json(replica));
        json_object_set_object_member(ok, "boots", boots_json(replica));
        json_object_set_int_member(ok, "lineage", (int64_t)replica_lineage(replica));
    }
    cfs_request_ok(request, ok);
}

/* ------------------------------------------------------------------ status, log, tokens */

static void
op_status_set(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *key = q_json_string(arguments, "key", "");
    const char *final = q_json_string(arguments, "final", NULL);
    GError *error = NULL;

    if (final != NULL && strlen(final) > CFS_STATUS_VALUE_MAX) {
        cfs_op_refuse(request, Q_ERROR_FULL, "status key '%s': more than %d bytes", key,
                      CFS_STATUS_VALUE_MAX);
        return;
    }
    if (!cfs_status_set_own(daemon->status, key, q_json_string(arguments, "text", ""), &error)) {
        cfs_request_refuse(request, error);
        return;
    }
    if (final != NULL) {
        cfs_status_set_final(daemon->status, key, final, cfs_request_peer(request));
    }
    cfs_request_ok(request, NULL);
}

static void
op_status_get(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *node = q_json_string(arguments, "node", "");
    const char *key = q_json_string(arguments, "key", "");

    if (node[0] == '\0') {
        node = cfs_host_node(daemon->host);
    }
    const char *value = cfs_status_value(daemon->status, node, key);
    if (value == NULL) {
        cfs_op_refuse(request, Q_ERROR_NOT_FOUND, "node '%s' has no status key '%s'", node, key);
        return;
    }
    JsonObject *ok = q_json_with_string("text", value);
    json_object_set_int_member(ok, "age_ms", cfs_status_age_ms(daemon->status, node, key));
    cfs_request_ok(request, ok);
}

static void
op_log(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    CfsPeer *peer = cfs_request_peer(request);
    GError *error = NULL;
    CfsLogEntry entry = { .priority = q_json_int(arguments, "priority", 6),
                          .tag = q_json_string(arguments, "tag", cfs_peer_program(peer)),
                          .user = q_json_string(arguments, "user", "root@pam"),
                          .message = q_json_string(arguments, "message", NULL),
                          .pid = q_json_int(arguments, "pid", cfs_peer_pid(peer)) };

    if (!cfs_status_log(daemon->status, &entry, &error)) {
        cfs_request_refuse(request, error);
        return;
    }
    cfs_request_ok(request, NULL);
}

static void
op_log_get(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    int64_t max = CLAMP(q_json_int(arguments, "max", 0), 0, LOG_SHOWN_MAX);
    g_autofree char *text =
        cfs_status_log_text(daemon->status, max, q_json_string(arguments, "user", NULL));
    g_autoptr(GError) error = NULL;
    JsonObject *ok = q_json_parse_object(text, -1, &error);

    if (ok == NULL) {
        cfs_op_refuse(request, Q_ERROR_INTERNAL, "the log cannot be read: %s", error->message);
        return;
    }
    cfs_request_ok(request, ok);
}

/* Compares all of both, so that the time says nothing about where they differ. */
static bool
equal_in_constant_time(const char *a, const char *b, size_t length)
{
    unsigned char difference = 0;

    for (size_t i = 0; i < length; i++) {
        difference |= (unsigned char)a[i] ^ (unsigned char)b[i];
    }
    return difference == 0;
}

static bool
has_line(const char *text, size_t length, const char *line)
{
    size_t wanted = strlen(line);
    bool found = false;

    while (length > 0) {
        const char *end = memchr(text, '\n', length);
        size_t size = end != NULL ? (size_t)(end - text) : length;
        if (size == wanted && equal_in_constant_time(text, line, wanted)) {
            found = true;
        }
        size_t step = MIN(size + 1, length);
        text += step;
        length -= step;
    }
    return found;
}

static void
op_token_check(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    JsonObject *arguments = cfs_request_arguments(request);
    const char *id = q_json_string(arguments, "token", "");
    const char *secret = q_json_string(arguments, "secret", "");
    const TreeEntry *entry = tree_lookup(cfs_host_tree(daemon->host), "priv/token.cfg");
    g_autofree char *line = g_strdup_printf("%s %s", id, secret);
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, secret, -1);
    g_autofree char *hashed = g_strdup_printf("%s sha256:%s", id, hash);
    gsize length = 0;
    const char *text =
        entry != NULL && entry->type == TREE_FILE ? g_bytes_get_data(entry->data, &length) : NULL;

    if (id[0] == '\0' || secret[0] == '\0' || strpbrk(line, "\r\n") != NULL || text == NULL
        || g_str_has_prefix(secret, "sha256:")
        || (!has_line(text, length, hashed) && !has_line(text, length, line))) {
        cfs_op_refuse(request, Q_ERROR_NOT_FOUND, "no such token, or wrong secret");
        return;
    }
    cfs_request_ok(request, NULL);
}

/* ------------------------------------------------------------------ watch */

static void
op_watch(CfsRequest *request, gpointer data)
{
    CfsDaemon *daemon = data;
    ReplicaQuorum quorum = replica_quorum(cfs_host_replica(daemon->host));
    JsonObject *ok = json_object_new();

    cfs_watches_add(daemon->watches, request);
    json_object_set_int_member(ok, "sequence", quorum.sequence);
    json_object_set_boolean_member(ok, "quorate", quorum.state == QUORUM_YES);
    cfs_request_ok(request, ok);
}

/* clang-format off */
static void
op_history_flush(CfsRequest *request, gpointer data)
{
    cfs_history_flush(((CfsDaemon *)data)->history, request);
}

const CfsOp cfs_ops[] = {
    { "get",           CFS_OP_ALL,  op_get },
    { "list",          CFS_OP_ALL,  op_list },
    { "files",         CFS_OP_ROOT, op_files },
    { "guests",        CFS_OP_ROOT, op_guests },
    { "update",        CFS_OP_ROOT, op_update },
    { "quorum",        CFS_OP_ALL,  op_quorum },
    { "members",       CFS_OP_ALL,  op_members },
    { "version",       CFS_OP_ALL,  cfs_op_cluster_version },
    { "recover",       CFS_OP_ROOT, cfs_op_recover },
    { "lease.take",    CFS_OP_ROOT, cfs_op_lease_take },
    { "lease.release", CFS_OP_ROOT, cfs_op_lease_release },
    { "lease.renew",   CFS_OP_ROOT, cfs_op_lease_renew },
    { "lease.times",   CFS_OP_ROOT, cfs_op_lease_times },
    { "lease.get",     CFS_OP_ALL,  cfs_op_lease_get },
    { "records",       CFS_OP_ALL,  op_records },
    { "status.set",    CFS_OP_ROOT, op_status_set },
    { "status.get",    CFS_OP_ALL,  op_status_get },
    { "log",           CFS_OP_ROOT, op_log },
    { "log.get",       CFS_OP_ALL,  op_log_get },
    { "token.check",   CFS_OP_ALL,  op_token_check },
    { "history.flush", CFS_OP_ROOT, op_history_flush },
    { "watch",         CFS_OP_ALL,  op_watch },
    { NULL,            CFS_OP_ROOT, NULL },
};
/* clang-format on */
