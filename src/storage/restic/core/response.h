#pragma once
#include "base/error.h"

/* What the response of a REST or S3 server means, and when a failed request is repeated.
 * Sources: AWS SDKs and Tools Reference Guide, "Retry behavior"; Amazon S3 API Reference, "Error
 * responses". */

/**
 * restic_response_check:
 * @is_file: a successful response holds a stored file, so its body is never an error
 * @is_transient: (out): a repetition may succeed
 * @error: has the server's own words. Q_ERROR_NOT_FOUND, Q_ERROR_DENIED, Q_ERROR_FULL;
 *   Q_ERROR_INVALID only for a range beyond the end of the file; Q_ERROR_UNREACHABLE, Q_ERROR_IO
 */
[[nodiscard]] bool restic_response_check(long status, GBytes *body, bool is_file,
                                         bool *is_transient, GError **error);

typedef enum : int {
    RESTIC_SERVER_UNTRIED, /* its address may be mistyped */
    RESTIC_SERVER_WORKING,
    RESTIC_SERVER_FAILING, /* a request has used up its retries, and none has succeeded since */
} ResticServerState;

/** restic_retry_limit_ms: for how long a request is repeated. @is_patient: no client waits for it
 */
int64_t restic_retry_limit_ms(ResticServerState state, bool is_patient);

/** restic_retry_pause_ms: exponential backoff with full jitter. @failure_count: 1 or more.
 *  @random: from 0 to 1 */
int64_t restic_retry_pause_ms(int failure_count, double random);
