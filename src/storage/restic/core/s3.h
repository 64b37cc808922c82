#pragma once
#include "storage/restic/core/crypto.h"

/* The parts of the S3 protocol that need no I/O.
 * Source: Amazon S3 API Reference, "Signature Version 4" and "ListObjectsV2". */

typedef struct {
    const char *method, *host;
    const char *path, *query; /* percent-encoded; the query is sorted by name, or "" */
    ResticId body;            /* its SHA-256 */
    int64_t now_s;
    const char *region, *access_key, *secret_key;
} S3Request;

/** s3_signed_headers: (transfer full): the header lines that authenticate @request */
char **s3_signed_headers(const S3Request *request);

/** s3_parse_listing: appends the last part of each key to @names, which owns them.
 *  @next: (out) (transfer full) (nullable): the token of the next page. Errors: Q_ERROR_IO */
bool s3_parse_listing(const char *xml, size_t length, GPtrArray *names, char **next,
                      GError **error);
