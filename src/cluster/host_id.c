#include "cluster/host_id.h"
#include <string.h>
#include "cluster/cluster_paths.h"
#include "cluster/join_state.h"
#include "sys/paths.h"

#define HOST_ID_FILE Q_STATE_DIR "/host-id"

enum { ID_LINE_BYTES = 37 }; /* a UUID and a newline */

char *
host_id_read(void)
{
    g_autofree char *id = q_file_read_or_empty(HOST_ID_FILE);

    return strlen(id) == ID_LINE_BYTES ? g_steal_pointer(&id) : NULL;
}

char *
host_id_create(GError **error)
{
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *id = g_strconcat(uuid, "\n", NULL);

    return q_file_write_atomic(HOST_ID_FILE, id, strlen(id), 0644, error) ? g_steal_pointer(&id)
                                                                          : NULL;
}

/* A host that is not listed proves nothing: it may have lost its ID, or the list may be old. */
bool
host_id_is_replaced(const char *hosts)
{
    g_autofree char *id = strlen(hosts) > ID_LINE_BYTES ? host_id_read() : NULL;

    return id != NULL && strstr(hosts, id) != NULL && !g_str_has_suffix(hosts, id);
}

bool
host_id_is_joining(void)
{
    g_auto(JoinState) state = { 0 };

    return join_state_load(&state, NULL) && state.step >= JOIN_FILES && !state.leaves;
}

QFileLock *
host_id_lock_replaced(const char *hosts)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL);

    return lock != NULL && !host_id_is_joining() && host_id_is_replaced(hosts)
               ? g_steal_pointer(&lock)
               : NULL;
}
