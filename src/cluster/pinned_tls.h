#pragma once
#include <gio/gio.h>
#include "base/error.h"

/* TLS to a peer that is known by its certificate's fingerprint. CAs, names and dates do not count.
 */
typedef struct {
    const char *name;        /* for messages: "the witness '192.0.2.9'" */
    const char *address;     /* HOST or HOST:PORT */
    uint16_t port;           /* if @address has none */
    const char *fingerprint; /* NULL: accept any, only to learn it */
    const char *identity;    /* (nullable): our certificate and key, PEM */
    int connect_timeout_s, io_timeout_s;
} PinnedPeer;

/** pinned_tls_connect: @shown: (out) (optional) (transfer full): the peer's fingerprint.
 *  Returns: (transfer full). Errors: Q_ERROR_DENIED: another certificate; Q_ERROR_UNREACHABLE */
GIOStream *pinned_tls_connect(const PinnedPeer *peer, char **shown, GError **error);
