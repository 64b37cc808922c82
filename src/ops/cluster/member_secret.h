#pragma once
#include "cfs/client/client.h"

/*
 * A secret by which a member and its cluster recognize each other after a long absence, when
 * tickets and custom certificates may have changed. It consists of the node's private key, which a
 * key rotation replaces, and of a value that each join of that name replaces.
 */

/** member_secret_read: (transfer full): from this node's copy of /etc/pve, also without quorum */
char *member_secret_read(CfsClient *cfs, const char *node, GError **error);

/** member_secret_renew: adds to @txn what excludes an earlier host with the name @node */
bool member_secret_renew(CfsClient *cfs, CfsTxn *txn, const char *node, GError **error);

/** member_secret_seal_conf: (transfer full): corosync.conf, sealed with the secret of @node.
 *  Errors: Q_ERROR_DENIED if @node is no member, or @proof is not that of its secret */
char *member_secret_seal_conf(CfsClient *cfs, const char *node, const char *proof, GError **error);
