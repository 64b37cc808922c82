#pragma once
#include "base/json.h"

/*
 * The tar archive of `pvecm backup`: /etc/pve in etc/pve/, each node's own files in hosts/NODE/,
 * and a manifest with the SHA-256 of every file, by which a truncated or damaged archive is
 * refused.
 */
#define CONFIG_ARCHIVE_PVE "etc/pve/"
#define CONFIG_ARCHIVE_HOSTS "hosts/"

GHashTable *config_archive_new(void); /* (transfer full): path in the archive -> GBytes */

/** config_archive_write: replaces @path atomically with a file that only root can read.
 *  @manifest: is completed with the checksums */
bool config_archive_write(const char *path, GHashTable *files, JsonObject *manifest,
                          GError **error) Q_MUST_CHECK;

/** config_archive_write_report: likewise for `pvecm report`, whose @files are below this directory.
 *  It has no manifest, so it cannot be imported. It is compressed unless @path ends in ".tar". */
#define CONFIG_ARCHIVE_REPORT "quorate-report"
bool config_archive_write_report(const char *path, GHashTable *files, GError **error) Q_MUST_CHECK;

/** config_archive_check_target: fails early for a @path that those two would refuse */
[[nodiscard]] bool config_archive_check_target(const char *path, GError **error);

bool config_archive_is_tar(const char *path);

/** config_archive_read: @manifest: (out) (transfer full). Returns: as config_archive_new() */
GHashTable *config_archive_read(const char *path, JsonObject **manifest, GError **error);

/** config_host_files: (transfer full): this host's settings, {"etc/hosts": base64, …}. A file that
 *  cannot be read, or is too large, has null. */
JsonObject *config_host_files(void);
