#include "cluster/corosync_file.h"
#include <string.h>
#include <unistd.h>
#include "cluster/cluster_paths.h"
#include "sys/file.h"
#include "sys/paths.h"

#define COPY_FILE Q_STATE_DIR "/corosync.conf.committed"

bool
corosync_file_install(const char *path, const char *text, GError **error)
{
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
corosync_file_check_not_replaced(GError **error)
{
    return access(COROSYNC_KEY_FILE, F_OK) == 0 || access(COROSYNC_REPLACED_KEY_FILE, F_OK) != 0
           || q_set_error(error, Q_ERROR_DENIED, HOST_IS_REPLACED ". " HOST_IS_REPLACED_REMEDY);
}
