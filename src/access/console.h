#pragma once
#include "base/error.h"

/*
 * Tickets of consoles: for one user, one ACL path ("/vms/100") and one port, for 40 s. A terminal
 * says it as a greeting, before it is on @port: then @port is 0.
 *
 * VNC uses only the first 8 characters of a password, and of every ticket those are the same. So
 * where clients give the ticket as password, a random one stands before it: "PASSWORD:PVEVNC:…".
 */
char *console_ticket(const char *user, const char *path, int64_t port, GError **error);
[[nodiscard]] bool console_ticket_check(const char *ticket, const char *user, const char *path,
                                        int64_t port, GError **error);
const char *console_ticket_bare(const char *ticket); /* behind the password, if there is one */
