#pragma once
#include "base/error.h"
#include "cluster/cluster_paths.h"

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
