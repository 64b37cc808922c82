#include <string.h>
#include <unistd.h>
#include "guest/config/import_hold.h"
#include "guest/core/snapshot.h"
#include "guest/operation/operation_priv.h"
#include "guest/qemu/frozen.h"
#include "sys/clock.h"
#include "sys/log.h"
#include "task/task.h"

/* The node's part: it cleans up after dead operations, retries, and publishes what stays. */

#define REPORT_DIR OPERATION_DIR "/reports" /* VMID.PART: the last problem */
#define RETRY_DIR OPERATION_DIR "/retries"  /* VMID.PART: "STATE WAIT_MS END_MS" */
#define DELETE_SNAPSHOT "DELETE /nodes/{node}/qemu/{vmid}/snapshot/{snapname}"

enum {
    RETRY_FIRST_MS = 10000,
    VOLUME_RETRY_MAX_MS = 50000,
    SNAPSHOT_RETRY_MAX_MS = 24 * 3600 * 1000,
    REPORTS_MAX = 40, /* a status key holds 32 KiB */
    REPORT_MAX_CHARS = 400,
};

static void
say_log(const char *line, gpointer data)
{
    q_notice("%s", line);
}

static void
write_file(const char *directory, const char *path, const char *text)
{
    if (q_file_make_dir(directory, 0700, NULL)) {
        g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_NONE, 0600, NULL);
    }
}

/* An attempt that has not changed @state is repeated after a wait that doubles. */
static bool
may_retry(uint32_t vmid, const char *part, const char *state, int64_t max_ms)
{
    g_autofree char *path = g_strdup_printf(RETRY_DIR "/%u.%s", vmid, part);
    g_autofree char *text = q_file_read_or_empty(path);
    g_auto(GStrv) last = g_strsplit(text, " ", 3);
    bool failed = g_strv_length(last) == 3 && strcmp(last[0], state) == 0;
    int64_t now_ms = q_clock_mono_ms();

    if (failed && now_ms < g_ascii_strtoll(last[2], NULL, 10)) {
        return false;
    }
    int64_t wait_ms = failed ? MIN(2 * g_ascii_strtoll(last[1], NULL, 10), max_ms) : RETRY_FIRST_MS;
    g_autofree char *next = g_strdup_printf("%s %" G_GINT64_FORMAT " %" G_GINT64_FORMAT, state,
                                            wait_ms, now_ms + wait_ms);
    write_file(RETRY_DIR, path, next);
    return true;
}

/* @problem: (nullable) */
static void
report(uint32_t vmid, const char *part, const GError *problem)
{
    g_autofree char *path = g_strdup_printf(REPORT_DIR "/%u.%s", vmid, part);
    g_autofree char *last = q_file_read_or_empty(path);

    if (problem == NULL) {
        unlink(path);
    } else if (strcmp(last, problem->message) != 0) {
        q_warn("%s", problem->message);
        write_file(REPORT_DIR, path, problem->message);
    }
}

static void
publish(CfsClient *cfs)
{
    g_autoptr(GPtrArray) names = q_dir_names(REPORT_DIR, "*.*");
    g_autoptr(JsonNode) list = q_json_node_array(json_array_new());
    g_autofree char *last = cfs_status_get(cfs, cfs_client_node(cfs), OPERATION_STATUS_KEY, NULL);

    for (guint i = 0; i < MIN(names->len, REPORTS_MAX); i++) {
        g_autofree char *path = g_build_filename(REPORT_DIR, names->pdata[i], NULL);
        g_autofree char *whole = q_file_read_or_empty(path);
        g_autofree char *text =
            g_utf8_make_valid(whole, (gssize)MIN(strlen(whole), REPORT_MAX_CHARS));
        JsonObject *row = q_json_with_int("vmid", g_ascii_strtoll(names->pdata[i], NULL, 10));

        json_object_set_string_member(row, "text", text);
        json_array_add_object_element(json_node_get_array(list), row);
    }
    g_autofree char *text = q_json_text(list, Q_JSON_COMPACT);
    if (g_strcmp0(last, text) != 0) {
        cfs_status_set(cfs, OPERATION_STATUS_KEY, text, NULL);
    }
}

static void
add_vmids(GHashTable *all, GArray *vmids)
{
    for (guint i = 0; i < vmids->len; i++) {
        g_hash_table_add(all, GUINT_TO_POINTER(g_array_index(vmids, uint32_t, i)));
    }
    g_array_unref(vmids);
}

/* The VMs with entries in /etc/pve, or with an earlier report. */
static GHashTable *
stored_vmids(CfsClient *cfs, const char *suffix)
{
    GHashTable *all = g_hash_table_new(NULL, NULL);
    g_autoptr(GPtrArray) entries = cfs_list(cfs, EFFECT_DIR, NULL);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        guint64 vmid;

        if (g_ascii_string_to_unsigned(((const CfsEntry *)entries->pdata[i])->name, 10, 1,
                                       G_MAXUINT32, &vmid, NULL)) {
            g_hash_table_add(all, GUINT_TO_POINTER(vmid));
        }
    }
    add_vmids(all, q_dir_numbers(REPORT_DIR, suffix));
    return all;
}

bool
operation_recovery_is_due(void)
{
    g_autoptr(GArray) vmids = operation_vmids(), old = legacy_vmids();
    bool due = old->len > 0;

    for (guint i = 0; !due && i < vmids->len; i++) {
        g_autoptr(GPtrArray) journals = journal_list(g_array_index(vmids, uint32_t, i));

        for (guint n = 0; n < journals->len; n++) {
            due = due || !((const Journal *)journals->pdata[n])->alive;
        }
    }
    return due;
}

/* That needs the VM's gate, which a daemon cannot enter. Returns: true: it has none */
static bool
remove_partial_snapshot(const GuestCall *call)
{
    g_autoptr(GuestFile) file = guest_file_read(call->cfs, NULL, call->vmid, NULL);
    g_autoptr(Operation) idle = file != NULL && guest_snapshot_partial(file->config) != NULL
                                    ? operation_try(call->vmid)
                                    : NULL;
    g_autoptr(GuestFile) now =
        idle != NULL ? guest_file_read(call->cfs, NULL, call->vmid, NULL) : NULL;
    const char *name = now != NULL ? guest_snapshot_partial(now->config) : NULL;
    g_autofree char *id = g_strdup_printf("%u", call->vmid);
    g_autoptr(JsonObject) arguments = json_object_new();
    g_autoptr(GError) error = NULL, problem = NULL;
    TaskSpec spec = { "qmdelsnapshot", id, "root@pam", DELETE_SNAPSHOT, arguments };

    g_clear_pointer(&idle, operation_end);
    if (file == NULL || guest_snapshot_partial(file->config) == NULL) {
        report(call->vmid, "snapshot", NULL);
    }
    /* The old cluster may still be taking this snapshot of an imported VM, on the same disks. */
    if (name == NULL || guest_is_frozen(call->vmid) || !guest_import_check(call->cfs, NULL)
        || !may_retry(call->vmid, "snapshot", now->digest, SNAPSHOT_RETRY_MAX_MS)) {
        return file != NULL && guest_snapshot_partial(file->config) == NULL;
    }
    json_object_set_string_member(arguments, "node", cfs_client_node(call->cfs));
    json_object_set_string_member(arguments, "vmid", id);
    json_object_set_string_member(arguments, "snapname", name);
    g_autofree char *upid = task_start(&spec, &error);
    q_wrap_error(&problem, error, Q_ERROR_BUSY,
                 "VM %u: creating or deleting snapshot '%s' was interrupted: %s", call->vmid, name,
                 upid != NULL ? "removing its remains" : error->message);
    report(call->vmid, "snapshot", problem);
    return false;
}

/* A node may have thousands of VMs, so a file is read again only when it has changed. */
static void
remove_partial_snapshots(CfsClient *cfs, const UndoTable *undo)
{
    static GHashTable *clean; /* "NAME VERSION" of the files without one */
    g_autofree char *path = g_strdup_printf("nodes/%s/qemu-server", cfs_client_node(cfs));
    g_autoptr(GPtrArray) entries = cfs_list(cfs, path, NULL);
    g_autoptr(GArray) reported = q_dir_numbers(REPORT_DIR, ".snapshot");
    g_autoptr(GHashTable) was_clean = clean;
    GuestCall call = { .cfs = cfs, .undo = undo, .say = say_log };

    clean = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];
        g_autofree char *key =
            g_strdup_printf("%s %" G_GUINT64_FORMAT, entry->name, entry->version);
        char *end;

        call.vmid = (uint32_t)g_ascii_strtoull(entry->name, &end, 10);
        if (strcmp(end, ".conf") == 0
            && ((was_clean != NULL && g_hash_table_contains(was_clean, key))
                || remove_partial_snapshot(&call))) {
            g_hash_table_add(clean, g_steal_pointer(&key));
        }
    }
    for (guint i = 0; i < reported->len; i++) {
        call.vmid = g_array_index(reported, uint32_t, i);
        g_autoptr(GuestFile) file = guest_file_read(cfs, NULL, call.vmid, NULL);

        if (file == NULL) {
            report(call.vmid, "snapshot", NULL);
        }
    }
}

static void
recover(const GuestCall *call, bool is_quorate, bool has_notes)
{
    g_autoptr(Operation) recovery = operation_begin_recovery(call);
    g_autoptr(Operation) config = has_notes ? operation_try(call->vmid) : NULL;
    g_autoptr(GError) problem = NULL;

    if (config != NULL) {
        legacy_adopt(call);
        g_clear_pointer(&config, operation_end);
    }
    undo_dead(call, NULL, false, &problem);
    report(call->vmid, "qemu", problem);
    if (is_quorate) {
        undo_stored(call, NULL, false, NULL);
    }
}

void
operation_recover_all(CfsClient *cfs, const UndoTable *undo)
{
    g_autoptr(GHashTable) all = stored_vmids(cfs, ".qemu"), old = g_hash_table_new(NULL, NULL);
    bool is_quorate = cfs_quorate(cfs, NULL);
    GuestCall call = { .cfs = cfs, .undo = undo, .say = say_log };
    GHashTableIter iter;
    gpointer key;

    add_vmids(old, legacy_vmids());
    add_vmids(all, legacy_vmids());
    add_vmids(all, operation_vmids());
    for (g_hash_table_iter_init(&iter, all); g_hash_table_iter_next(&iter, &key, NULL);) {
        call.vmid = GPOINTER_TO_UINT(key);
        recover(&call, is_quorate, g_hash_table_contains(old, key));
    }
    if (is_quorate) {
        remove_partial_snapshots(cfs, undo);
    }
    publish(cfs);
}

/* Returns: (transfer full) (nullable): a digest of the entries that no operation works on */
static char *
dead_entries(CfsClient *cfs, uint32_t vmid)
{
    g_autoptr(GPtrArray) effects = stored_read(cfs, vmid, NULL, NULL);
    g_autofree char *node = guest_find_node(cfs, vmid, NULL);
    g_autoptr(GString) ids = g_string_new(NULL);

    for (guint i = 0; effects != NULL && i < effects->len; i++) {
        const Effect *effect = effects->pdata[i];

        if (effect->owner != NULL && !journal_is_alive(vmid, effect->owner, true)) {
            g_string_append_printf(ids, "%s %s ", effect->id, node != NULL ? node : "");
        }
    }
    return ids->len > 0 ? g_compute_checksum_for_string(G_CHECKSUM_SHA256, ids->str, -1) : NULL;
}

void
operation_delete_leftovers(CfsClient *cfs, const UndoTable *undo)
{
    g_autoptr(GHashTable) all = stored_vmids(cfs, ".stored");
    GuestCall call = { .cfs = cfs, .undo = undo, .say = say_log };
    GHashTableIter iter;
    gpointer key;

    if (!cfs_quorate(cfs, NULL) || !guest_import_check(cfs, NULL)) {
        return;
    }
    for (g_hash_table_iter_init(&iter, all); g_hash_table_iter_next(&iter, &key, NULL);) {
        call.vmid = GPOINTER_TO_UINT(key);
        g_autofree char *state = dead_entries(cfs, call.vmid);
        g_autoptr(GError) problem = NULL;

        if (state != NULL && !may_retry(call.vmid, "stored", state, VOLUME_RETRY_MAX_MS)) {
            continue;
        }
        g_autoptr(Operation) recovery = operation_begin_recovery(&call);
        if (state != NULL && !undo_stored(&call, NULL, true, &problem)) {
            q_prefix_error(&problem, "VM %u: ", call.vmid);
        }
        report(call.vmid, "stored", problem);
    }
    publish(cfs);
}
