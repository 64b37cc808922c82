#include "storage/restic/core/response.h"
#include <string.h>
#include "storage/restic/core/s3.h"

constexpr int64_t FIRST_PAUSE_MS = 200;
constexpr int64_t PAUSE_MAX_MS = 20000;

typedef struct {
    long status;      /* 0: any */
    const char *code; /* (nullable): of S3 */
    QError error;
    bool is_transient;
    const char *meaning, *remedy; /* @remedy: (nullable) */
} Failure;

#define REFUSES "the server refuses it"
#define IS_BUSY "the server is busy"
#define IS_FULL "the server is full"
#define FREE_SPACE "free 100 MiB on it or raise its quota, and run 'pvesm compact'"
#define HAS_FAILED "the server failed"
#define CHECK_REGION "check the options region, repository and bucket-lookup"
#define CHECK_KEYS "check the options username and server-secret"

/* The first row that matches applies. */
/* clang-format off */
static const Failure failures[] = {
    { 0,   "RequestTimeTooSkewed",         Q_ERROR_DENIED,      false, REFUSES, "set the clock of this node or of the server" },
    { 0,   "AuthorizationHeaderMalformed", Q_ERROR_DENIED,      false, REFUSES, CHECK_REGION },
    { 0,   "InvalidRegion",                Q_ERROR_DENIED,      false, REFUSES, CHECK_REGION },
    { 0,   "InvalidAccessKeyId",           Q_ERROR_DENIED,      false, REFUSES, CHECK_KEYS },
    { 0,   "SignatureDoesNotMatch",        Q_ERROR_DENIED,      false, REFUSES, "check the options server-secret, region and bucket-lookup" },
    { 0,   "QuotaExceeded",                Q_ERROR_FULL,        false, IS_FULL, FREE_SPACE },
    { 0,   "SlowDown",                     Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 0,   "ServiceUnavailable",           Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 0,   "OperationAborted",             Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 0,   "InternalError",                Q_ERROR_IO,          true,  HAS_FAILED },
    { 0,   "RequestTimeout",               Q_ERROR_UNREACHABLE, true,  "the upload stalled" },
    { 0,   "IncompleteBody",               Q_ERROR_UNREACHABLE, true,  "the upload was cut short" },
    { 0,   "BadDigest",                    Q_ERROR_IO,          true,  "the upload was corrupted" },
    { 301, nullptr,                        Q_ERROR_IO,          false, "the server redirects it", CHECK_REGION },
    { 307, nullptr,                        Q_ERROR_IO,          false, "the server redirects it", CHECK_REGION },
    { 401, nullptr,                        Q_ERROR_DENIED,      false, REFUSES, CHECK_KEYS },
    { 403, nullptr,                        Q_ERROR_DENIED,      false, REFUSES, CHECK_KEYS ", and whether the server is append-only or read-only" },
    { 404, nullptr,                        Q_ERROR_NOT_FOUND,   false, "not found" },
    { 408, nullptr,                        Q_ERROR_UNREACHABLE, true,  "the upload stalled" },
    { 413, nullptr,                        Q_ERROR_FULL,        false, IS_FULL, FREE_SPACE },
    { 416, nullptr,                        Q_ERROR_INVALID,     false, "the file is too short" },
    { 429, nullptr,                        Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 500, nullptr,                        Q_ERROR_IO,          true,  HAS_FAILED, "it may be full or read-only, or its files may belong to another user" },
    { 502, nullptr,                        Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 503, nullptr,                        Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 504, nullptr,                        Q_ERROR_UNREACHABLE, true,  IS_BUSY },
    { 507, nullptr,                        Q_ERROR_FULL,        false, IS_FULL, FREE_SPACE },
    { 0,   nullptr,                        Q_ERROR_IO,          false, HAS_FAILED },
};
/* clang-format on */

static const Failure *
find_failure(long status, const char *code)
{
    const Failure *row = failures;

    while ((row->status != 0 && row->status != status)
           || (row->code != nullptr && strcmp(row->code, code) != 0)) {
        row++;
    }
    return row;
}

static void
append_part(GString *text, const char *before, const char *part)
{
    if (part != nullptr && *part != '\0') {
        g_string_append_printf(text, "%s%s", before, part);
    }
}

bool
restic_response_check(long status, GBytes *body, bool is_file, bool *is_transient, GError **error)
{
    bool is_success = status / 100 == 2;
    S3Error reported = is_success && is_file ? (S3Error){} : s3_parse_error(body);

    *is_transient = false;
    if (is_success && *reported.code == '\0') {
        return true;
    }
    const Failure *failure = find_failure(status, reported.code);
    g_autoptr(GString) text = g_string_new(failure->meaning);

    g_string_append_printf(text, " (HTTP %ld", status);
    append_part(text, ", ", reported.code);
    append_part(text, ": ", reported.message);
    append_part(text, "; the bucket's region is ", reported.region);
    append_part(text, "; its endpoint is ", reported.endpoint);
    append_part(text, "; the server's time is ", reported.server_time);
    g_string_append_c(text, ')');
    append_part(text, ": ", failure->remedy);
    *is_transient = failure->is_transient;
    return q_set_error(error, failure->error, "%s", text->str);
}

/* Amazon's three attempts suit a client that waits. A task outlasts a restart of its server. */
int64_t
restic_retry_limit_ms(ResticServerState state, bool is_patient)
{
    switch (state) {
    case RESTIC_SERVER_UNTRIED:
        return is_patient ? 10000 : 1000; /* within the limit of a health probe */
    case RESTIC_SERVER_WORKING:
        return is_patient ? 120000 : 10000;
    default:
        return 0;
    }
}

int64_t
restic_retry_pause_ms(int failure_count, double random)
{
    int64_t ceiling_ms = FIRST_PAUSE_MS << CLAMP(failure_count - 1, 0, 16);

    return 1 + (int64_t)(random * (double)(MIN(ceiling_ms, PAUSE_MAX_MS) - 1));
}
