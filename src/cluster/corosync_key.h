#pragma once
#include "base/error.h"
#include "cluster/cluster_paths.h"
#include "sys/file.h"

/* The files of Corosync's key on this node. Corosync reads COROSYNC_KEY_FILE at each start and
 * reload. The other two exist only during a key rotation. */
#define COROSYNC_STAGED_KEY_FILE COROSYNC_KEY_FILE ".next" /* stays until the key is loaded */
#define COROSYNC_PREVIOUS_KEY_FILE COROSYNC_KEY_FILE ".old"

GBytes *corosync_key_new(void);
GBytes *corosync_key_read(const char *path, GError **error);
bool corosync_key_write(const char *path, GBytes *key, GError **error) Q_MUST_CHECK;

/** corosync_key_id: (transfer full): a hash that names @key and does not reveal it */
char *corosync_key_id(GBytes *key);
char *corosync_key_file_id(const char *path); /* (transfer full): "" if it cannot be read */

char *corosync_key_encode(GBytes *key); /* (transfer full): base64 */
/** corosync_key_decode: Errors: Q_ERROR_INVALID if Corosync would not accept its length */
GBytes *corosync_key_decode(const char *base64, GError **error);

/** corosync_key_lock: for any change of these files */
QFileLock *corosync_key_lock(GError **error);

/** corosync_key_install: the staged key becomes Corosync's, and that the previous one. */
[[nodiscard]] bool corosync_key_install(GError **error);

/** corosync_key_discard: deletes the key @id. If it is installed, the previous key returns. */
[[nodiscard]] bool corosync_key_discard(const char *id, GError **error);

/** corosync_key_reload: every node in this node's ring changes to the key that it has installed. */
[[nodiscard]] bool corosync_key_reload(GError **error);
