#pragma once
#include "base/error.h"

/* The SHA-256 of an archive file, and the line of its log that records it. */
typedef struct BackupSha256 BackupSha256;

BackupSha256 *backup_sha256_new(void);
void backup_sha256_add(BackupSha256 *sha256, const void *bytes, size_t length);
char *backup_sha256_finish(BackupSha256 *sha256); /* frees it; (transfer full): hexadecimal */

char *backup_sha256_line(const char *digest, const char *path); /* (transfer full) */

/** backup_sha256_from_log: (transfer full) (nullable): the digest that @log has for the archive
 *  @path. A file that was decompressed since has none. */
char *backup_sha256_from_log(const char *log, const char *path);

/** backup_log_path: (transfer full) (nullable): of the log beside the archive @path */
char *backup_log_path(const char *path);
