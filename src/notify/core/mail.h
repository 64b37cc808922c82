#pragma once
#include "notify/core/event.h"

/** notify_mail_address_is_valid: "ada@example.org", or the name of a local user. Nothing in it can
 *  end a header or an SMTP command, or be read as an option, a file or a pipe by sendmail. */
bool notify_mail_address_is_valid(const char *address);

/** notify_header_text: (transfer full): @text with spaces in place of control characters */
char *notify_header_text(const char *text);

/**
 * notify_mail_text:
 * @from, @to: valid addresses
 * @zone: of the Date header
 *
 * Returns: (transfer full): a plain-text message by RFC 5322, with LF line ends
 */
char *notify_mail_text(const NotifyEvent *event, const char *author, const char *from,
                       const char *const *to, GTimeZone *zone);
