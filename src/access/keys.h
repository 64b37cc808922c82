#pragma once
#include "access/core/ticket.h"
#include "cfs/client/client.h"

/*
 * The cluster's ticket key: signing needs /etc/pve/priv/authkey.key (root), verifying only
 * authkey.pub and, for tickets older than the newest key, authkey.pub.old.
 */

/** keys_sign, keys_verify: RSA PKCS#1 v1.5 with SHA-256; keys as PEM text, signature as base64. */
char *keys_sign(const char *private_pem, const char *text, GError **error);
[[nodiscard]] bool keys_verify(const char *public_pem, const char *text, const char *signature);

/** keys_ticket: (transfer full): a ticket of @kind for @data (nullable), bound to @aad (nullable)
 */
char *keys_ticket(const char *kind, const char *data, const char *aad, GError **error);

/** keys_ticket_at: (transfer full): as keys_ticket(), dated @time_s on a clock of the caller's
 * choice */
char *keys_ticket_at(const char *kind, const char *data, const char *aad, int64_t time_s,
                     GError **error);

/** keys_login_ticket: (transfer full): one that lets @user in. @since_s: 0, or since when he is in
 *  @session: (nullable): the ID that the ticket names */
char *keys_login_ticket(const char *user, int64_t since_s, const char *session, GError **error);

/** keys_are_readable: false with Q_ERROR_INTERNAL while /etc/pve is away. A refusal must then not
 *  be a 401, which makes a client discard its credentials. */
bool keys_are_readable(GError **error);

/**
 * keys_ticket_check:
 * @data: (out) (transfer full): what it was made for: the user, the node
 *
 * Kind, age, signature.
 *
 * Returns: false with Q_ERROR_UNAUTHENTICATED "permission denied - invalid KIND ticket", or with
 *   Q_ERROR_INTERNAL if the key cannot be read
 */
[[nodiscard]] bool keys_ticket_check(const char *text, const char *kind, const char *aad,
                                     char **data, GError **error);

/** keys_have_signed: by the present key or the one before, whatever its age: lets nobody in. */
bool keys_have_signed(const Ticket *ticket);

/** keys_have_signed_for: checks only the signature of a ticket that is bound to @aad and @age_s old
 */
bool keys_have_signed_for(const Ticket *ticket, const char *aad, int64_t age_s);

/** keys_rotate: makes a new key if the present one is 24 h old (or of the future), in one update;
 *  does nothing without quorum. Returns: whether there is a new one */
bool keys_rotate(CfsClient *cfs, GError **error);

/** keys_replace: adds to @txn a new key that does not let the old one count any longer: who had it
 *  could still sign what looks like made before. Everybody has to log in again. */
bool keys_replace(CfsTxn *txn, GError **error);

/*
 * The same in three updates, between which no request of a node is refused: a new key, which is
 * returned (transfer full), is accepted too; it signs; the one before it is no longer accepted.
 */
char *keys_accept_new(CfsClient *cfs, CfsTxn *txn, GError **error);
bool keys_change(CfsClient *cfs, CfsTxn *txn, const char *key, GError **error);
void keys_revoke_previous(CfsTxn *txn);

/** keys_csrf_secret: (transfer full): NULL with Q_ERROR_NOT_FOUND before a cluster has its keys */
char *keys_csrf_secret(GError **error);
