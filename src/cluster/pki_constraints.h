#pragma once
#include "base/error.h"

/*
 * X.509 name constraints (RFC 5280, 4.2.1.10) for the cluster's CA. Clients trust that CA, and each
 * node has its key. It is therefore valid only for TLS, for the nodes' names and addresses, and for
 * private addresses. A new name needs a new certificate of the CA, with the same key and subject.
 * Everything that the CA has signed stays valid, also for a client with the earlier certificate.
 *
 * @ca is PEM text, of which the first certificate counts. @names are DNS names and numeric
 * addresses.
 */

/** pki_ca_needs_names: whether @ca is self-signed, and has no constraints or excludes a name */
bool pki_ca_needs_names(const char *ca, const char *const *names);

/** pki_ca_constrain: Returns: (transfer full): that certificate alone, with constraints that permit
 *  @names and all that it has permitted explicitly */
char *pki_ca_constrain(const char *ca, const char *key, const char *const *names, GError **error);
