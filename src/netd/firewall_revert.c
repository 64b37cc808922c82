#include "netd/firewall_revert.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/load.h"
#include "sys/clock.h"

#define UNDO FW_UNDO_SUFFIX
#define APPROVED ".approved"

enum { CONFIRM_TRIES = 5 };

static char *
state_path(const char *path, const char *suffix)
{
    g_autofree char *good = fw_good_path(path);

    return g_strconcat(good, suffix, NULL);
}

/* Makes @txn depend on the version that was read. Returns: "" for an absent file */
static char *
read_pinned(CfsClient *cfs, CfsTxn *txn, const char *path, bool *exists, GError **error)
{
    uint64_t version = CFS_ABSENT;
    size_t length = 0;
    g_autoptr(GError) cause = NULL;
    g_autofree char *data = cfs_read(cfs, path, &version, &length, &cause);

    *exists = data != NULL;
    cfs_txn_if_version(txn, path, *exists ? version : CFS_ABSENT);
    if (data == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    /* As firewall/load.c reads it, so that the digests agree. */
    return q_text_from(data, length);
}

static bool
remove_if_exists(CfsClient *cfs, CfsTxn *txn, const char *path, GError **error)
{
    bool exists = false;
    g_autofree char *text = read_pinned(cfs, txn, path, &exists, error);

    if (exists) {
        cfs_txn_remove(txn, path);
    }
    return text != NULL;
}

/* ------------------------------------------------------------------ approval */

static char *
digest_of(const char *text)
{
    return g_compute_checksum_for_string(G_CHECKSUM_SHA256, fw_text_is_blank(text) ? "" : text, -1);
}

void
netd_firewall_approve(CfsTxn *txn, const char *path, const char *text)
{
    FwFileKind kind = FW_FILE_GUEST;

    if (fw_path_parse(path, &kind, NULL) && (kind == FW_FILE_CLUSTER || kind == FW_FILE_HOST)) {
        g_autofree char *approved = state_path(path, APPROVED);
        g_autofree char *digest = digest_of(text);

        cfs_txn_write(txn, approved, digest);
    }
}

bool
netd_firewall_is_approved(CfsClient *cfs, const char *path, const char *text)
{
    g_autofree char *approved = state_path(path, APPROVED);
    g_autofree char *stored = cfs_read(cfs, approved, NULL, NULL, NULL);
    g_autofree char *digest = stored != NULL ? digest_of(text) : NULL;

    return stored != NULL && strcmp(stored, digest) == 0;
}

/* ------------------------------------------------------------------ timers */

static void
write_timer(CfsTxn *txn, const char *path, int seconds, const char *node)
{
    g_autofree char *timer = state_path(path, NETD_FIREWALL_TIMER);
    g_autoptr(JsonObject) object = json_object_new();

    json_object_set_string_member(object, "path", path);
    json_object_set_int_member(object, "seconds", seconds);
    json_object_set_int_member(object, "deadline_ms", q_clock_wall_ms() + (int64_t)seconds * 1000);
    q_json_set_optional(object, "node", node);
    g_autofree char *text = q_json_object_text(object, Q_JSON_COMPACT);
    cfs_txn_write(txn, timer, text);
}

/* The good version is renamed, not copied: an update cannot hold two large files. */
static bool
keep_for_undo(CfsClient *cfs, CfsTxn *txn, const char *path, const char *old_text, GError **error)
{
    g_autofree char *good = fw_good_path(path), *undo = state_path(path, UNDO);
    bool has_good = false;
    g_autofree char *good_text = read_pinned(cfs, txn, good, &has_good, error);

    if (good_text == NULL) {
        return false;
    }
    if (has_good) {
        cfs_txn_rename(txn, good, undo);
    } else if (!fw_text_is_blank(old_text)) {
        cfs_txn_write(txn, undo, old_text);
    }
    return true;
}

bool
netd_firewall_revert_add(CfsClient *cfs, CfsTxn *txn, const char *path, const char *old_text,
                         int seconds, GError **error)
{
    g_autofree char *timer = state_path(path, NETD_FIREWALL_TIMER), *good = fw_good_path(path);
    bool pending = false;
    g_autofree char *text = read_pinned(cfs, txn, timer, &pending, error);

    if (text == NULL
        || !(pending ? remove_if_exists(cfs, txn, good, error)
                     : keep_for_undo(cfs, txn, path, old_text, error))) {
        return false;
    }
    write_timer(txn, path, seconds, NULL);
    return true;
}

void
netd_revert_begin(CfsTxn *txn, const char *path, const char *old_text, int seconds,
                  const char *node)
{
    g_autofree char *timer = state_path(path, NETD_FIREWALL_TIMER), *undo = state_path(path, UNDO);

    cfs_txn_if_version(txn, timer, CFS_ABSENT);
    if (old_text != NULL) {
        cfs_txn_write(txn, undo, old_text);
    }
    write_timer(txn, path, seconds, node);
}

void
netd_revert_free(NetdRevert *revert)
{
    if (revert != NULL) {
        g_free(revert->path);
        g_free(revert->node);
        g_free(revert);
    }
}

/* Returns: NULL also for a file that is not a timer */
static NetdRevert *
read_timer(CfsClient *cfs, const char *name)
{
    g_autofree char *timer = g_build_filename(FW_GOOD_DIR, name, NULL);
    uint64_t version = CFS_ABSENT;
    g_autofree char *text = cfs_read(cfs, timer, &version, NULL, NULL);
    g_autoptr(JsonObject) object = text != NULL ? q_json_parse_object(text, -1, NULL) : NULL;
    const char *path = object != NULL ? q_json_string(object, "path", "") : "";
    g_autofree char *expected =
        fw_path_parse(path, NULL, NULL) ? state_path(path, NETD_FIREWALL_TIMER) : NULL;

    if (g_strcmp0(expected, timer) != 0) {
        return NULL;
    }
    NetdRevert *revert = g_new0(NetdRevert, 1);
    *revert = (NetdRevert){
        .path = g_strdup(path),
        .node = g_strdup(q_json_string(object, "node", NULL)),
        .seconds = (int)CLAMP(q_json_int(object, "seconds", 0), 0, G_MAXINT),
        .deadline_ms = q_json_int(object, "deadline_ms", 0),
        .version = version,
    };
    return revert;
}

GPtrArray *
netd_reverts_read(CfsClient *cfs, GError **error)
{
    g_autoptr(GError) cause = NULL;
    g_autoptr(GPtrArray) entries = cfs_list(cfs, FW_GOOD_DIR, &cause);

    if (entries == NULL && cause->code != Q_ERROR_NOT_FOUND) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    GPtrArray *reverts = g_ptr_array_new_with_free_func((GDestroyNotify)netd_revert_free);
    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const char *name = ((const CfsEntry *)entries->pdata[i])->name;
        NetdRevert *revert =
            g_str_has_suffix(name, NETD_FIREWALL_TIMER) ? read_timer(cfs, name) : NULL;

        if (revert != NULL) {
            g_ptr_array_add(reverts, revert);
        }
    }
    return reverts;
}

/* ------------------------------------------------------------------ confirm and undo */

static void
remove_timer(CfsTxn *txn, const NetdRevert *revert)
{
    g_autofree char *timer = state_path(revert->path, NETD_FIREWALL_TIMER);

    cfs_txn_if_version(txn, timer, revert->version);
    cfs_txn_remove(txn, timer);
}

bool
netd_revert_cancel(CfsClient *cfs, CfsTxn *txn, const NetdRevert *revert, GError **error)
{
    g_autofree char *undo = state_path(revert->path, UNDO);
    bool exists = false;
    g_autofree char *text = read_pinned(cfs, txn, revert->path, &exists, error);

    remove_timer(txn, revert);
    netd_firewall_approve(txn, revert->path, text);
    return text != NULL && remove_if_exists(cfs, txn, undo, error);
}

bool
netd_firewall_confirm(CfsClient *cfs, GError **error)
{
    for (int tries = 1;; tries++) {
        g_autoptr(GPtrArray) reverts = netd_reverts_read(cfs, error);
        g_autoptr(CfsTxn) txn = cfs_txn_new();
        g_autoptr(GError) cause = NULL;

        if (reverts == NULL) {
            return false;
        }
        if (reverts->len == 0) {
            return q_set_error(error, Q_ERROR_NOT_FOUND,
                               "no firewall change awaits confirmation: it is confirmed already, "
                               "or it has been undone");
        }
        for (guint i = 0; i < reverts->len; i++) {
            if (!netd_revert_cancel(cfs, txn, reverts->pdata[i], error)) {
                return false;
            }
        }
        if (cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, &cause)) {
            return true;
        }
        if (cause->code != Q_ERROR_CONFLICT || tries == CONFIRM_TRIES) {
            g_propagate_error(error, g_steal_pointer(&cause));
            return false;
        }
    }
}

static bool
hold_back(CfsClient *cfs, CfsTxn *txn, const NetdRevert *revert, GError **error)
{
    bool exists = false;
    g_autofree char *text = read_pinned(cfs, txn, revert->path, &exists, error);

    if (text == NULL) {
        return false;
    }
    g_autofree char *reason = g_strdup_printf(
        "this edit refuses every client of node '%s' on ports 22 and 8006, and was not confirmed "
        "within %d s: correct it, or save it again and run 'pve-firewall confirm'",
        revert->node, revert->seconds);
    g_autofree char *held = fw_held_path(revert->path), *marker = fw_held_text(text, reason);
    if (!exists) {
        cfs_txn_write(txn, revert->path, ""); /* only a file can be held back */
    }
    cfs_txn_write(txn, held, marker);
    return true;
}

bool
netd_revert_undo(CfsClient *cfs, CfsTxn *txn, const NetdRevert *revert, GError **error)
{
    g_autofree char *undo = state_path(revert->path, UNDO), *good = fw_good_path(revert->path);
    bool had_file = false;
    g_autofree char *old_text = read_pinned(cfs, txn, undo, &had_file, error);

    if (old_text == NULL || !remove_if_exists(cfs, txn, good, error)) {
        return false;
    }
    remove_timer(txn, revert);
    netd_firewall_approve(txn, revert->path, old_text);
    if (had_file) {
        cfs_txn_rename(txn, undo, revert->node != NULL ? good : revert->path);
    }
    return revert->node != NULL ? hold_back(cfs, txn, revert, error)
                                : had_file || remove_if_exists(cfs, txn, revert->path, error);
}
