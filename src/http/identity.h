#pragma once
#include "base/error.h"

/*
 * Who makes a request to quorate-apid. The daemon verifies the ticket or token itself, so that a
 * compromised quorate-proxyd cannot claim to be a user or a node.
 */

/* Remembers for two seconds which tickets and tokens were valid. Thread-safe. */
typedef struct HttpVerifier HttpVerifier;

HttpVerifier *http_verifier_new(void);

typedef struct {
    const char *cookie, *authorization; /* (nullable): the client's headers */
    const char *on_behalf;              /* (nullable): the user that another node acts for */
    const char *request;                /* "VERB PATH NODE", which a node's ticket is bound to */
} HttpProof;

/**
 * http_verify:
 * @user: (out) (transfer full) (nullable): the user or token; %NULL if @proof has no credentials
 * @node: (out) (transfer full) (nullable): the node that signed the ticket, if it is a node's
 *
 * May wait for quorate-cfsd. Whether the user exists and is enabled is not checked here.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED if the credentials are invalid, or with
 *   Q_ERROR_INTERNAL if they cannot be checked
 */
[[nodiscard]] bool http_verify(HttpVerifier *verifier, const HttpProof *proof, char **user,
                               char **node, GError **error);
