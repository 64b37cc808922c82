#pragma once
#include "base/json.h"
#include "storage/storage.h"

/*
 * Lists and downloads the files of a backup, through its session on this node, which is started if
 * necessary (docs/internals/file-restore.md). The caller has checked the permissions.
 */

constexpr uint32_t FILE_RESTORE_SESSIONS_MAX = 4;

typedef struct {
    StorageSet *set;
    const char *volid;
    const char *path; /* "/VOLUME/PATH" in any encoding; without ".." */
    bool as_tar;
    int wait_s; /* for the response to begin, then the HTTP status 503; 0: no limit */
} FileRestore;

/** file_restore_list: (transfer full): rows. Errors: also Q_ERROR_BUSY if all sessions are in use
 */
JsonNode *file_restore_list(const FileRestore *request, GError **error);

typedef struct FileRestoreOutput {
    /* @name: printable. @size_bytes: -1 for a directory, whose archive has an unknown size */
    bool (*begin)(gpointer data, const char *name, int64_t size_bytes, GError **error);
    bool (*write)(gpointer data, const void *bytes, size_t length, GError **error);
    gpointer data;
} FileRestoreOutput;

/** file_restore_download: Returns: whether @output has received everything */
[[nodiscard]] bool file_restore_download(const FileRestore *request,
                                         const FileRestoreOutput *output, GError **error);
