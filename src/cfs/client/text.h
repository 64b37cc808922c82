#pragma once
#include "cfs/client/client.h"

/* Files of /etc/pve as text (base/text_encoding.h). */

/** cfs_text_warn: logs once that the file @name of /etc/pve is not UTF-8, if that is so. */
void cfs_text_warn(const char *name, const void *data, size_t size);

/** cfs_text_decode: (transfer full): q_text_decode() for the file @name of /etc/pve. It warns once
 *  of a file that is readable although a comment is not UTF-8. */
char *cfs_text_decode(const char *name, const void *data, size_t size, GError **error);

/** cfs_read_mounted: (transfer full): cfs_read() without a client, through the mount */
char *cfs_read_mounted(const char *name, GError **error);

/** cfs_response_is_readable: q_text_is_readable() for @ok, the response to a "get" */
[[nodiscard]] bool cfs_response_is_readable(JsonObject *ok);

/** cfs_last_good_arguments: (transfer full): for a "get" that accepts the last good version of a
 *  file in another encoding (cfs/daemon/last_good.h). No update that is conditional on that version
 *  succeeds. */
JsonObject *cfs_last_good_arguments(const char *name);

/** cfs_response_has_fault: whether @ok (nullable), the response to that, is about such a file. It
 *  warns once. The history may still be arriving, so a daemon repeats the request. */
bool cfs_response_has_fault(JsonObject *ok);
