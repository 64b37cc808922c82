#pragma once
#include "storage/storage.h"

/*
 * Files that people bring: ISO images, container templates, disk images to import. Whoever receives
 * one writes it to the path of storage_upload_begin(); storage_upload_finish() checks it and gives
 * it its name. Until then nobody sees it.
 */

#define STORAGE_UPLOAD_MARK ".upload." /* names of unfinished files begin so */

typedef struct {
    const char *storage;
    const char *content;   /* "iso", "vztmpl", "import" */
    const char *filename;  /* as the sender calls it */
    const char *algorithm; /* (nullable): "md5", "sha1", "sha224", "sha256", "sha384", "sha512" */
    const char *checksum;  /* (nullable) */
    bool overwrite;        /* a file of that name */
} StorageUpload;

/** storage_upload_is_there: a file of that name with that checksum; without one: no. */
bool storage_upload_is_there(StorageSet *set, const StorageUpload *upload);

/** storage_upload_size: of the file that holds @volid, whose virtual size may differ */
bool storage_upload_size(StorageSet *set, const char *volid, uint64_t *size_bytes, GError **error);

/** storage_upload_check_sum: of the file at @path; true if none is asked for */
[[nodiscard]] bool storage_upload_check_sum(const StorageUpload *upload, const char *path,
                                            GError **error);

/** storage_upload_begin: Returns: (transfer full): a path that does not exist yet, on the storage's
 *  own file system if that is mounted and trusted. Errors: what can be refused before a byte has
 * come. Left-overs of others that are older than a day are removed. */
char *storage_upload_begin(StorageSet *set, const StorageUpload *upload, GError **error);

/** storage_upload_finish: @path is gone afterwards, also after an error.
 *  Returns: (transfer full): the volume's id, "local:iso/debian.iso" */
char *storage_upload_finish(StorageSet *set, const StorageUpload *upload, const char *path,
                            GError **error);
