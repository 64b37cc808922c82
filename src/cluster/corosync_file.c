#include "cluster/corosync_file.h"
#include <string.h>
#include <unistd.h>
#include "cluster/cluster_paths.h"
#include "cluster/corosync_conf.h"
#include "sys/file.h"
#include "sys/log.h"
#include "sys/paths.h"

#define COPY_FILE Q_STATE_DIR "/corosync.conf.committed"

/* The copy may be missing, or older than the file that a join has written. */
static bool
is_edit(const char *present, const char *replacement)
{
    g_autofree char *copy = q_file_read_or_empty(COPY_FILE);
    int64_t version = corosync_text_version(present);

    return *present != '\0' && !g_str_equal(present, replacement) && !g_str_equal(present, copy)
           && !g_str_has_prefix(present, COROSYNC_FALLBACK_MARK)
           && (version >= corosync_text_version(replacement)
               || version == corosync_text_version(copy));
}

static void
save_edit(const char *path, const char *edit)
{
    g_autofree char *saved = g_strconcat(path, ".edited", NULL);
    g_autoptr(GError) error = NULL;

    if (q_file_write_atomic(saved, edit, strlen(edit), 0644, &error)) {
        q_warn("the cluster's file replaces a local edit of '%s', which is saved as '%s'", path,
               saved);
    } else {
        q_warn("cannot save the local edit of '%s': %s", path, error->message);
    }
}

bool
corosync_file_install(const char *path, const char *text, GError **error)
{
    g_autofree char *present = q_file_read_or_empty(path);

    if (is_edit(present, text)) {
        save_edit(path, present);
    }
    if (!q_file_write_atomic(path, text, strlen(text), 0644, error)) {
        return false;
    }
    Q_BEST_EFFORT(q_file_write_atomic(COPY_FILE, text, strlen(text), 0600, NULL));
    return true;
}

bool
corosync_file_is_committed(const char *text)
{
    g_autofree char *copy = q_file_read_or_empty(COPY_FILE);

    return *copy != '\0' && g_strcmp0(copy, text) == 0;
}

bool
corosync_file_has_committed_members(const char *text)
{
    g_autofree char *copy = q_file_read_or_empty(COPY_FILE);

    return corosync_text_same_members(text, copy);
}

bool
corosync_file_check_not_replaced(GError **error)
{
    return access(COROSYNC_KEY_FILE, F_OK) == 0 || access(COROSYNC_REPLACED_KEY_FILE, F_OK) != 0
           || q_set_error(error, Q_ERROR_DENIED, HOST_IS_REPLACED ". " HOST_IS_REPLACED_REMEDY);
}
