#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <glib.h>

/*
 * The one error domain. A code says what a caller can do about it; the message names the thing,
 * the cause and the way out, in words for an administrator. HTTP status and exit code of each
 * code stand in one table (error.c).
 */
typedef enum {
    Q_ERROR_INVALID,         /* what was asked cannot be: bad value, bad syntax, bad usage */
    Q_ERROR_UNAUTHENTICATED, /* nobody knows who asks */
    Q_ERROR_DENIED,          /* known, but without the right */
    Q_ERROR_NOT_FOUND,
    Q_ERROR_EXISTS,
    Q_ERROR_BUSY,     /* another holds it; may be free later */
    Q_ERROR_CONFLICT, /* it changed since it was read: read again and decide again */
    Q_ERROR_FULL,     /* a limit or a disk */
    Q_ERROR_TIMEOUT,  /* not done in time, and known not to be done */
    Q_ERROR_IO,
    Q_ERROR_INTERNAL,    /* our mistake */
    Q_ERROR_UNKNOWN,     /* may still happen, may not (safety.md S14): look before acting on it */
    Q_ERROR_NO_QUORUM,   /* nothing may change */
    Q_ERROR_UNREACHABLE, /* another node or a daemon does not answer */
    Q_ERROR_UNSUPPORTED,
} QError;
#define Q_ERROR_CODES (Q_ERROR_UNSUPPORTED + 1)

/* Why an error occurred, where a caller needs more than the code. An error can have several
 * reasons. Decide by these, never by the words of a message. base/error_json.h passes them between
 * nodes. */
typedef enum {
    Q_REASON_MISSING_OBJECT, /* as Q_ERROR_NOT_FOUND, but reported with another code */
    Q_REASON_STORAGE_FAULT,  /* a storage as a whole cannot be used */
    Q_REASON_CONTENT_TYPE,   /* a file does not fit its content type, or the storage lacks that */
    Q_REASON_LOGIN_REFUSED,  /* wrong credentials */
    Q_REASON_CLOCK_SKEW,     /* the clock of a joining node differs from the cluster's */
    Q_REASON_LINK1_MISSING,  /* a joining node has no address on the cluster's link 1 */
} QReason;
#define Q_REASONS (Q_REASON_LINK1_MISSING + 1)

#define Q_ERROR (q_error_quark())
GQuark q_error_quark(void);

/**
 * q_set_error:
 * @error: (out) (optional): must be unset if not %NULL
 *
 * Returns: always false, so that a function can `return q_set_error(…)`
 */
bool q_set_error(GError **error, QError code, const char *format, ...) G_GNUC_PRINTF(3, 4);

/** q_prefix_error: puts context before the message of @error. Returns: always false. */
bool q_prefix_error(GError **error, const char *format, ...) G_GNUC_PRINTF(2, 3);

/** q_propagate_error: moves @cause, which must be set, into @error. Returns: always false. */
bool q_propagate_error(GError **error, GError **cause);

/** q_set_error_errno: as q_set_error(), with the code that fits @errnum and ": strerror" appended.
 */
bool q_set_error_errno(GError **error, int errnum, const char *format, ...) G_GNUC_PRINTF(3, 4);

/** q_wrap_error: as q_set_error(), and keeps the reasons, errno and quote of @cause (nullable). */
bool q_wrap_error(GError **error, const GError *cause, QError code, const char *format, ...)
    G_GNUC_PRINTF(4, 5);

/** q_error_add_reason: adds to @error, if that is set. Returns: always false. */
bool q_error_add_reason(GError **error, QReason reason);
bool q_error_has_reason(const GError *error, QReason reason); /* @error: (nullable) */

/** q_error_errno: the errno that was given to q_set_error_errno(), or 0 */
int q_error_errno(const GError *error);

/** q_error_set_quote: records the words of another program, such as QEMU or zfs, that the message
 *  of @error contains. Returns: always false. */
bool q_error_set_quote(GError **error, const char *text);

/** q_error_quote: (transfer none): those words, or "". Programs that report no reason leave no
 *  choice but to search them. */
const char *q_error_quote(const GError *error);

/** q_error_message_without: (transfer none): the message, without a leading "@subject: " */
const char *q_error_message_without(const GError *error, const char *subject);

/** q_error_blame: sets @error to Q_ERROR_INVALID "Parameter verification failed." that blames the
 *  parameter @name, or adds to such an error. Returns: always false. */
bool q_error_blame(GError **error, const char *name, const char *format, ...) G_GNUC_PRINTF(3, 4);

/** q_error_blames: (element-type utf8) (nullable): name, why, name, why, …; borrowed from @error */
const GPtrArray *q_error_blames(const GError *error);

/** q_error_set_http_status: for the few errors whose HTTP status is not that of their code. */
void q_error_set_http_status(GError *error, int status);

int q_error_http_status(const GError *error); /* 500 for errors of other domains */
int q_error_exit_code(const GError *error);   /* 1 for errors of other domains, 255 for usage */

/* Marks a durable write. A caller that can do without it says so with Q_BEST_EFFORT(). */
#define Q_MUST_CHECK G_GNUC_WARN_UNUSED_RESULT
#define Q_BEST_EFFORT(call) ((void)!(call))

/* The upper-case word used on sockets: "NO_QUORUM". Unknown words parse as Q_ERROR_INTERNAL. */
const char *q_error_code_name(QError code);
QError q_error_code_parse(const char *name);
