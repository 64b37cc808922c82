#pragma once
#include "cfs/client/client.h"

/*
 * corosync.conf for a member that missed a change. Tickets and custom certificates may have changed
 * meanwhile, so the file is encrypted with that member's private key, of which each node has a
 * copy. None of this needs quorum.
 */

/** missed_conf_newest: (transfer full): the cluster's corosync.conf; "" outside a cluster.
 *  After a boot without quorum, the host's file can be newer than that in /etc/pve.
 *  A local edit never counts. */
char *missed_conf_newest(CfsClient *cfs, GError **error);

/** missed_conf_proof: (transfer full) (nullable): what @node shows to get the file */
char *missed_conf_proof(CfsClient *cfs, const char *node);

/** missed_conf_seal: (transfer full): the encrypted file for @node.
 *  Errors: Q_ERROR_DENIED if @node is no member, or @proof (nullable) is not its proof */
char *missed_conf_seal(CfsClient *cfs, const char *node, const char *proof, GError **error);

/** missed_conf_take: decrypts and installs a result of missed_conf_seal() for this node.
 *  @is_older: (out) (optional): than this node's file.
 *  Errors: Q_ERROR_DENIED if it was made with another key */
bool missed_conf_take(CfsClient *cfs, const char *node, const char *sealed, bool *is_older,
                      GError **error);

/** missed_conf_install: restarts Corosync with @text, a corosync.conf that is known to come from
 *  the cluster. Does nothing if this node has quorum, or if its own file is as new and has every
 *  member. */
bool missed_conf_install(CfsClient *cfs, const char *node, const char *text, GError **error);
