#pragma once
#include "storage/restic/core/listing.h"

/* The parts of the S3 protocol that need no I/O.
 * Source: Amazon S3 API Reference, "Signature Version 4", "ListObjectsV2" and "Error responses". */

typedef struct {
    const char *method, *host;
    const char *path, *query; /* percent-encoded; the query is sorted by name, or "" */
    GBytes *body;             /* (nullable) */
    int64_t now_s;
    const char *region, *access_key, *secret_key;
    const char *range; /* (nullable): the value of that header */
} S3Request;

/** s3_signed_headers: (transfer full): all header lines of @request. The first one signs the rest.
 */
char **s3_signed_headers(const S3Request *request);

/** s3_parse_listing: adds one page to @listing, or nothing.
 *  @next: (out) (transfer full) (nullable): the token of the next page. Errors: Q_ERROR_IO */
[[nodiscard]] bool s3_parse_listing(const char *xml, size_t length, GArray *listing, char **next,
                                    GError **error);

/* In printable ASCII, and "" for what the server has not reported. */
typedef struct {
    char code[64], message[256], region[64], endpoint[128], server_time[32];
} S3Error;

/** s3_parse_error: the code is "" if @body is not an error document */
S3Error s3_parse_error(GBytes *body);
