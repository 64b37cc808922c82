#pragma once
#include "base/error.h"
#include "network/core/interfaces.h"
#include "sys/paths.h"

/* The node's network configuration on disk. Changes are made to a copy, which is applied as a whole
 * or discarded. */
#define INTERFACES_DIR "/etc/network"
#define INTERFACES_FILE INTERFACES_DIR "/interfaces"
#define INTERFACES_PLANNED INTERFACES_FILE ".new"
#define INTERFACES_MAX_BYTES ((size_t)1024 * 1024)

/* These exist during an apply. The record is written first and removed last, so a previous file
 * without a record is from an earlier boot. */
#define INTERFACES_PREVIOUS INTERFACES_FILE ".quorate-rollback"
#define INTERFACES_RECORD Q_RUN_DIR "/network-change.json"

#define INTERFACES_GUARD_COMMAND "network-guard"

/** interfaces_file_read: (transfer full): "" if @path does not exist */
char *interfaces_file_read(const char *path, GError **error);

/** interfaces_file_expand: (transfer full): @text and the files that it includes; not for writing
 */
Interfaces *interfaces_file_expand(const char *text);

/** interfaces_file_begin: makes @text the current file, and keeps the previous one. */
bool interfaces_file_begin(const char *text, const char *record, GError **error);

/** interfaces_file_commit: removes the previous file, the plan and the record. */
bool interfaces_file_commit(GError **error) Q_MUST_CHECK;

/** interfaces_file_restore: puts back the previous file, if there is one. Needs no free space. */
bool interfaces_file_restore(GError **error);
