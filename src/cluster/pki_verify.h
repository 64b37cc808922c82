#pragma once
#include <stdint.h>

/**
 * pki_verify_node:
 * @authorities_pem: one or more CA certificates
 * @node: (nullable): NULL accepts the certificate of any node
 * @now_s: replaces the system clock, which TLS libraries use and which may be wrong by years
 *
 * Returns: whether one of the authorities has issued @cert_pem for @node, and both are valid at
 *   @now_s
 */
[[nodiscard]] bool pki_verify_node(const char *cert_pem, const char *authorities_pem,
                                   const char *node, int64_t now_s);
