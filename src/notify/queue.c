#include "notify/queue.h"
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>
#include "base/sorted.h"
#include "notify/core/ha_notice.h"
#include "notify/notify.h"
#include "notify/store.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/system_disk.h"

enum {
    SPOOL_FILES_AT_ONCE = 20, /* so that the sender's heartbeat is not late */
    NOTICE_EVENTS_PER_FILE = 500,
};

static GPtrArray *
list_or_empty(CfsClient *cfs, const char *path, GError **error)
{
    g_autoptr(GError) cause = NULL;
    GPtrArray *entries = cfs_list(cfs, path, &cause);

    if (entries == NULL && !g_error_matches(cause, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&cause));
        return NULL;
    }
    return entries != NULL ? entries : g_ptr_array_new();
}

GPtrArray *
notify_queue_list(CfsClient *cfs, GError **error)
{
    return list_or_empty(cfs, NOTIFY_QUEUE_DIR, error);
}

GPtrArray *
notify_queue_read(CfsClient *cfs, const char *name, GError **error)
{
    g_autofree char *path = g_strconcat(NOTIFY_QUEUE_DIR "/", name, NULL);
    g_autofree char *text = notify_store_read(cfs, path, NULL, error);

    return text != NULL ? notify_events_parse(text) : NULL;
}

bool
notify_queue_prepare(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) entries = cfs_list(cfs, NOTIFY_QUEUE_DIR, NULL);
    g_autoptr(GError) cause = NULL;

    if (entries != NULL) {
        return true;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_mkdir(txn, NOTIFY_QUEUE_DIR);
    if (cfs_txn_commit(cfs, txn, NULL, &cause) || g_error_matches(cause, Q_ERROR, Q_ERROR_EXISTS)) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&cause));
    return false;
}

void
notify_queue_add(CfsTxn *txn, const GPtrArray *events)
{
    for (guint i = 0; i < events->len; i++) {
        notify_stamp(events->pdata[i]);
    }
    const NotifyEvent *first = events->pdata[0];
    g_autofree char *path =
        g_strdup_printf(NOTIFY_QUEUE_DIR "/%015" PRId64 "-%s", first->time_ms, first->id);
    g_autofree char *text = notify_events_text(events);
    cfs_txn_write(txn, path, text);
}

/* ------------------------------------------------------------------ the spool */

static void
add_spool_paths(GPtrArray *paths, const char *directory)
{
    g_autoptr(GPtrArray) names = q_dir_names(directory, "[!.]*"); /* others are being written */

    for (guint i = 0; i < names->len; i++) {
        g_ptr_array_add(paths, g_build_filename(directory, names->pdata[i], NULL));
    }
}

GPtrArray *
notify_spool_paths(void)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);

    /* A file that cannot be removed would be queued in every round. */
    if (q_system_disk_check(NOTIFY_SPOOL_DIR, NULL)) {
        add_spool_paths(paths, NOTIFY_SPOOL_DIR);
    }
    add_spool_paths(paths, NOTIFY_MEMORY_SPOOL_DIR);
    return paths;
}

GPtrArray *
notify_spool_read(const char *path, GError **error)
{
    g_autofree char *text = q_file_read(path, NOTIFY_FILE_MAX_BYTES, NULL, error);

    return text != NULL ? notify_events_parse(text) : NULL;
}

static bool
take_spool_file(CfsClient *cfs, const char *path, GError **error)
{
    g_autoptr(GPtrArray) events = notify_spool_read(path, error);

    if (events == NULL) {
        return false;
    }
    if (events->len == 0) {
        q_warn("removing '%s', which holds no valid notification", path);
    } else {
        g_autoptr(CfsTxn) txn = cfs_txn_new();

        notify_queue_add(txn, events);
        if (!notify_queue_prepare(cfs, error)
            || !cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error)) {
            return false;
        }
    }
    return unlink(path) == 0 || q_set_error_errno(error, errno, "cannot remove '%s'", path);
}

bool
notify_queue_take_spool(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) paths = notify_spool_paths();
    g_autoptr(GError) first = NULL;

    /* One file that cannot be read must not hold up the others. */
    for (guint i = 0; i < MIN(paths->len, SPOOL_FILES_AT_ONCE); i++) {
        take_spool_file(cfs, paths->pdata[i], first == NULL ? &first : NULL);
    }
    if (first == NULL) {
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&first));
    return false;
}

/* ------------------------------------------------------------------ notices of the CRM */

static bool
take_notice(CfsClient *cfs, const CfsEntry *entry, GError **error)
{
    g_autofree char *path = g_strconcat(NOTIFY_NOTICE_DIR "/", entry->name, NULL);
    g_autofree char *text = notify_store_read(cfs, path, NULL, error);

    if (text == NULL) {
        return false;
    }
    g_autoptr(GPtrArray) events = notify_notice_events(entry->name, text);
    if (events->len == 0) {
        return true; /* an administrator's own file */
    }
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    cfs_txn_if_version(txn, path, entry->version);
    cfs_txn_remove(txn, path);
    for (guint start = 0; start < events->len; start += NOTICE_EVENTS_PER_FILE) {
        g_autoptr(GPtrArray) part = g_ptr_array_new();

        for (guint i = start; i < MIN(events->len, start + NOTICE_EVENTS_PER_FILE); i++) {
            g_ptr_array_add(part, events->pdata[i]);
        }
        notify_queue_add(txn, part);
    }
    return notify_queue_prepare(cfs, error)
           && cfs_txn_commit(cfs, g_steal_pointer(&txn), NULL, error);
}

bool
notify_queue_take_notices(CfsClient *cfs, GError **error)
{
    g_autoptr(GPtrArray) entries = list_or_empty(cfs, NOTIFY_NOTICE_DIR, error);

    for (guint i = 0; entries != NULL && i < entries->len; i++) {
        const CfsEntry *entry = entries->pdata[i];

        if (!entry->is_dir && g_str_has_prefix(entry->name, NOTIFY_NOTICE_PREFIX)
            && !take_notice(cfs, entry, error)) {
            return false;
        }
    }
    return entries != NULL;
}
