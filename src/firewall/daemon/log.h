#pragma once
#include "base/error.h"

/* /var/log/pve-firewall.log: one line for each packet that a rule logs. At 16 MiB the file is
 * renamed to pve-firewall.log.1. It is opened for each write, so logrotate needs no signal. */
typedef struct FwLogger FwLogger;

FwLogger *fw_logger_new(GError **error);
void fw_logger_free(FwLogger *logger); /* NULL is fine */

/** fw_logger_follow_conntrack: also log each connection that begins or ends. */
bool fw_logger_follow_conntrack(FwLogger *logger, bool on, GError **error);

typedef struct {
    const char *prefix;     /* as the rule gave it to NFLOG */
    const char *time;       /* "26/Feb/2026:04:46:00 +0100" */
    const char *in, *out;   /* interfaces, or "" */
    const uint8_t *payload; /* from the IP header on; may be cut short */
    size_t length;
} FwLoggedPacket;

void fw_log_append_line(GString *text, const FwLoggedPacket *packet);
