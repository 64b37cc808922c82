#pragma once
#include "cfs/client/client.h"
#include "cluster/corosync_conf.h"

/*
 * The files that a node and its cluster need beside guests: folders, the cluster's CA, ticket keys,
 * the node's certificate. All made only where they are missing or no good any more, each in one
 * conditional update, so that nodes that start together agree.
 */
typedef struct {
    bool force;                                   /* the node's certificate anew in any case */
    void (*say)(const char *line, gpointer data); /* (nullable) what was made */
    gpointer data;
} ClusterCertsOptions;

/**
 * cluster_certs_ensure:
 * @cfs: where it can be written: there is quorum
 * @node: this node's name
 * @options: (nullable)
 *
 * For apid at its start and once a day, `pvecm updatecerts`, create and join. A private key that
 * was lost (the CA's without its certificate, or the reverse) is made anew with a word.
 */
bool cluster_certs_ensure(CfsClient *cfs, const char *node, const ClusterCertsOptions *options,
                          GError **error);

/** cluster_certs_fingerprint: (transfer full): of the certificate that @node shows on port 8006:
 *  its pveproxy-ssl.pem, else its pve-ssl.pem. */
char *cluster_certs_fingerprint(CfsClient *cfs, const char *node, GError **error);

/** cluster_certs_new_ca: @cert, @key: (out) (transfer full) */
bool cluster_certs_new_ca(char **cert, char **key, GError **error);

/*
 * The three updates of a key rotation, which these add to @txn: the nodes trust @ca too; @ca signs,
 * and every member of @conf (nullable) gets a new key and certificate; only the signing CA is
 * trusted. The second one also replaces the key for CSRF tokens.
 */
bool cluster_certs_trust_ca(CfsClient *cfs, CfsTxn *txn, const char *ca, GError **error);
bool cluster_certs_change_ca(CfsClient *cfs, CfsTxn *txn, const CorosyncConf *conf, const char *ca,
                             const char *ca_key, GError **error);
bool cluster_certs_revoke_old_cas(CfsClient *cfs, CfsTxn *txn, GError **error);

/** cluster_certs_constrain_ca: pki_ca_constrain() for the names in all nodes' certificates, and for
 *  @more (nullable) */
char *cluster_certs_constrain_ca(CfsClient *cfs, const char *ca, const char *ca_key,
                                 const char *const *more, GError **error);
