#include "ops/cluster/certs.h"
#include <string.h>
#include "ops/cluster/tree.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/queries.h"
#include "cluster/host_address.h"
#include "cluster/pki.h"
#include "cluster/pki_constraints.h"
#include "cluster/pki_verify.h"
#include "sys/clock.h"

#define CA_CERT "pve-root-ca.pem"
#define CA_KEY "priv/pve-root-ca.key"
#define TICKET_KEY "priv/authkey.key"
#define TICKET_PUBLIC "authkey.pub"
#define WWW_KEY "pve-www.key"
#define CERT_BEGIN "-----BEGIN CERTIFICATE-----"

enum { TRIES = 20 }; /* after an upgrade, all nodes change the CA at once */

/* A node of an earlier release would not add its new name to the constraints. */
constexpr int CONSTRAINTS_CLUSTER_VERSION = 6;

typedef struct {
    CfsClient *cfs;
    const char *node;
    const ClusterCertsOptions *options;
} Certs;

static void say(const Certs *certs, const char *format, ...) G_GNUC_PRINTF(2, 3);

static void
say(const Certs *certs, const char *format, ...)
{
    va_list args;

    if (certs->options->say == NULL)
        return;
    va_start(args, format);
    g_autofree char *line = g_strdup_vprintf(format, args);
    va_end(args);
    certs->options->say(line, certs->options->data);
}

/* A commit that lost a race is no failure: the next look sees what the other made. */
static bool
commit(const Certs *certs, CfsTxn *txn, bool *lost, GError **error)
{
    g_autoptr(GError) why = NULL;

    *lost = false;
    if (cfs_txn_commit(certs->cfs, txn, NULL, &why))
        return true;
    *lost = g_error_matches(why, Q_ERROR, Q_ERROR_CONFLICT)
            || g_error_matches(why, Q_ERROR, Q_ERROR_EXISTS);
    if (*lost)
        return true;
    return q_propagate_error(error, &why);
}

static bool
ensure_dirs(const Certs *certs, bool *again, GError **error)
{
    /* Administrators and their tools write and lock there without making them first. */
    static const char *const shared[] = { "priv", "priv/lock", "ha", "virtual-guest", "nodes" };
    static const char *const subjects[] = { "qemu-server", "lxc", "priv" };
    g_autofree char *own = g_strdup_printf("nodes/%s", certs->node);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    bool any = false;

    for (size_t i = 0; i < G_N_ELEMENTS(shared); i++)
        g_ptr_array_add(paths, g_strdup(shared[i]));
    g_ptr_array_add(paths, g_steal_pointer(&own));
    for (size_t i = 0; i < G_N_ELEMENTS(subjects); i++)
        g_ptr_array_add(paths, g_strdup_printf("nodes/%s/%s", certs->node, subjects[i]));
    g_autoptr(CfsTxn) txn = cfs_txn_new();
    for (guint i = 0; i < paths->len; i++) {
        bool there;
        if (!cluster_tree_has(certs->cfs, paths->pdata[i], &there, error))
            return false;
        if (there)
            continue;
        cfs_txn_mkdir(txn, paths->pdata[i]);
        any = true;
    }
    return !any || commit(certs, g_steal_pointer(&txn), again, error);
}

/* ------------------------------------------------------------------ the CA */

/* Returns: (transfer full): the first @count certificates of @pem other than @except (nullable) */
static char *
first_certificates(const char *pem, int count, const char *except)
{
    g_auto(GStrv) parts = g_strsplit(pem, CERT_BEGIN, -1);
    GString *text = g_string_new(NULL);

    for (int i = 1; count > 0 && parts[0] != NULL && parts[i] != NULL; i++) {
        g_autofree char *cert = g_strconcat(CERT_BEGIN, g_strchomp(parts[i]), "\n", NULL);

        if (g_strcmp0(cert, except) != 0) {
            g_string_append(text, cert);
            count--;
        }
    }
    return g_string_free(text, FALSE);
}

bool
cluster_certs_new_ca(char **cert, char **key, GError **error)
{
    g_autofree char *new_key = pki_key_new(PKI_CA_BITS, error);

    *cert = new_key != NULL ? pki_ca_new(new_key, q_clock_wall_s(), error) : NULL;
    *key = *cert != NULL ? g_steal_pointer(&new_key) : NULL;
    return *cert != NULL;
}

/* A new CA signs from now on; the one before it stays trusted, for the other nodes' certificates. A
 * node that has just started may have a clock that is years off: by that one it judges no CA, for
 * what it made instead would be valid to nobody. */
static bool
ensure_ca(const Certs *certs, bool *again, GError **error)
{
    uint64_t cert_version, key_version;
    g_autoptr(GError) lost = NULL;
    g_autofree char *cert = cluster_tree_text(certs->cfs, CA_CERT, &cert_version, &lost);
    g_autofree char *key =
        lost == NULL ? cluster_tree_text(certs->cfs, CA_KEY, &key_version, &lost) : NULL;
    g_autofree char *why = NULL;

    if (lost != NULL) {
        return q_propagate_error(error, &lost);
    }
    if (cert != NULL && key != NULL) {
        bool by_date = certs->options->force || q_clock_is_set();
        why = pki_ca_complaint(cert, key, by_date ? q_clock_wall_s() : 0);
        if (why == NULL)
            return true;
    }
    g_autofree char *new_cert = NULL, *new_key = NULL;
    if (!cluster_certs_new_ca(&new_cert, &new_key, error))
        return false;
    /* A third generation would only trust what has long been replaced. */
    g_autofree char *old = first_certificates(cert != NULL ? cert : "", 1, NULL);
    g_autofree char *both = g_strconcat(new_cert, old, NULL);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, CA_CERT, cert_version);
    cfs_txn_if_version(txn, CA_KEY, key_version);
    cfs_txn_write(txn, CA_KEY, new_key);
    cfs_txn_write(txn, CA_CERT, both);
    if (!commit(certs, txn, again, error))
        return false;
    if (!*again && why != NULL)
        say(certs, "created a new cluster CA; the old one remains trusted: %s", why);
    else if (!*again)
        say(certs, "created the cluster CA");
    return true;
}

/* ------------------------------------------------------------------ keys */

static bool
ensure_ticket_keys(const Certs *certs, bool *again, GError **error)
{
    bool has_key, has_public;

    if (!cluster_tree_has(certs->cfs, TICKET_KEY, &has_key, error)
        || !cluster_tree_has(certs->cfs, TICKET_PUBLIC, &has_public, error))
        return false;
    if (has_key && has_public)
        return true;
    g_autofree char *key = has_key ? cfs_read(certs->cfs, TICKET_KEY, NULL, NULL, error)
                                   : pki_key_new(PKI_NODE_BITS, error);
    g_autofree char *public = key != NULL ? pki_public_key(key, error) : NULL;
    if (public == NULL)
        return false;
    CfsTxn *txn = cfs_txn_new();
    if (!has_key) {
        cfs_txn_if_version(txn, TICKET_KEY, CFS_ABSENT);
        cfs_txn_create(txn, TICKET_KEY, key);
        cfs_txn_write(txn, TICKET_PUBLIC, public);
    } else {
        cfs_txn_create(txn, TICKET_PUBLIC, public);
    }
    return commit(certs, txn, again, error);
}

static bool
ensure_www_key(const Certs *certs, bool *again, GError **error)
{
    bool there;

    if (!cluster_tree_has(certs->cfs, WWW_KEY, &there, error))
        return false;
    if (there)
        return true;
    g_autofree char *key = pki_key_new(PKI_NODE_BITS, error);
    if (key == NULL)
        return false;
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_create(txn, WWW_KEY, key);
    return commit(certs, txn, again, error);
}

/* ------------------------------------------------------------------ the node's certificate */

/* By which addresses others speak to us: our links, and what our name means. Without either, all.
 */
static char **
node_addresses(const Certs *certs)
{
    g_autoptr(CorosyncConf) conf = cluster_tree_conf(certs->cfs, NULL, NULL);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree char *own = host_address_of(certs->node, NULL);
    CorosyncNode node;
    bool any = own != NULL;

    if (own != NULL)
        g_strv_builder_add(builder, own);
    if (conf != NULL && corosync_conf_node(conf, certs->node, &node))
        for (int i = 0; i < COROSYNC_LINKS; i++)
            if (node.addr[i] != NULL) {
                g_strv_builder_add(builder, node.addr[i]);
                any = true;
            }
    if (!any)
        return host_addresses();
    return g_strv_builder_end(builder);
}

char *
cluster_certs_constrain_ca(CfsClient *cfs, const char *ca, const char *ca_key,
                           const char *const *more, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", error);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();

    if (nodes == NULL)
        return NULL;
    for (guint i = 0; i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        g_autofree char *path = g_strdup_printf("nodes/%s/pve-ssl.pem", node->name);
        g_autofree char *cert =
            node->is_dir ? cfs_read_or_empty(cfs, path, NULL, error) : g_strdup("");

        if (cert == NULL)
            return NULL;
        g_autoptr(PkiInfo) info = pki_info(cert, NULL);
        if (info != NULL)
            g_strv_builder_addv(builder, (const char **)info->names);
    }
    if (more != NULL)
        g_strv_builder_addv(builder, (const char **)more);
    g_auto(GStrv) names = g_strv_builder_end(builder);
    return pki_ca_constrain(ca, ca_key, (const char *const *)names, error);
}

/* Returns: (transfer full): the names and numeric addresses of this node's next certificate */
static char **
own_names(const Certs *certs)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_autofree char *fqdn = host_fqdn(certs->node);
    g_auto(GStrv) addresses = node_addresses(certs);

    g_strv_builder_add_many(builder, certs->node, fqdn, NULL);
    for (char **address = addresses; *address != NULL; address++)
        if (host_address_is_numeric(*address))
            g_strv_builder_add(builder, *address);
    return g_strv_builder_end(builder);
}

static bool
ensure_ca_names(const Certs *certs, bool *again, GError **error)
{
    uint64_t version;
    g_autofree char *ca = cfs_read(certs->cfs, CA_CERT, &version, NULL, error);
    g_auto(GStrv) names = own_names(certs);

    if (ca == NULL || !pki_ca_needs_names(ca, (const char *const *)names)
        || !cluster_version_at_least(certs->cfs, CONSTRAINTS_CLUSTER_VERSION))
        return ca != NULL;
    g_autofree char *ca_key = cfs_read(certs->cfs, CA_KEY, NULL, NULL, error);
    g_autofree char *first =
        ca_key != NULL
            ? cluster_certs_constrain_ca(certs->cfs, ca, ca_key, (const char *const *)names, error)
            : NULL;
    if (first == NULL)
        return false;
    g_autofree char *replaced = first_certificates(ca, 1, NULL);
    g_autofree char *others = first_certificates(ca, G_MAXINT, replaced);
    g_autofree char *text = g_strconcat(first, others, NULL);
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, CA_CERT, version);
    cfs_txn_write(txn, CA_CERT, text);
    return commit(certs, txn, again, error);
}

/* A node that boots without quorum may not see the last write, and needs its key to fetch a missed
 * corosync.conf. So the certificate follows in a write of its own. */
static bool
write_node_key(const Certs *certs, const char *path, uint64_t version, GError **error)
{
    g_autofree char *key = pki_key_new(PKI_NODE_BITS, error);
    bool lost;

    if (key == NULL)
        return false;
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, path, version);
    cfs_txn_write(txn, path, key);
    return commit(certs, txn, &lost, error);
}

static bool
ensure_node_cert(const Certs *certs, bool *again, GError **error)
{
    g_autofree char *cert_path = g_strdup_printf("nodes/%s/pve-ssl.pem", certs->node);
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", certs->node);
    uint64_t ca_version, cert_version, key_version;
    g_autoptr(GError) lost = NULL;
    g_autofree char *ca = cfs_read(certs->cfs, CA_CERT, &ca_version, NULL, error);
    g_autofree char *ca_key = ca != NULL ? cfs_read(certs->cfs, CA_KEY, NULL, NULL, error) : NULL;
    g_autofree char *cert = cluster_tree_text(certs->cfs, cert_path, &cert_version, &lost);
    g_autofree char *key =
        lost == NULL ? cluster_tree_text(certs->cfs, key_path, &key_version, &lost) : NULL;
    g_autofree char *fqdn = host_fqdn(certs->node);
    g_auto(GStrv) addresses = node_addresses(certs);
    const PkiSubject subject = { certs->node, fqdn, (const char *const *)addresses };
    g_autofree char *why = NULL;

    if (ca_key == NULL)
        return false;
    if (lost != NULL) {
        return q_propagate_error(error, &lost);
    }
    if (cert != NULL && key != NULL) {
        why = pki_cert_complaint(cert, key, ca, &subject, q_clock_wall_s());
        if (why == NULL && !certs->options->force)
            return true;
    }
    g_autofree char *probe = key != NULL ? pki_public_key(key, NULL) : NULL;
    if (probe == NULL) {
        *again = true;
        return write_node_key(certs, key_path, key_version, error);
    }
    g_autofree char *new_cert = pki_cert_new(ca, ca_key, key, &subject, q_clock_wall_s(), error);
    if (new_cert == NULL)
        return false;
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, CA_CERT, ca_version);
    cfs_txn_if_version(txn, cert_path, cert_version);
    cfs_txn_if_version(txn, key_path, key_version);
    cfs_txn_write(txn, cert_path, new_cert);
    if (!commit(certs, txn, again, error))
        return false;
    if (!*again)
        say(certs, "generated new node certificate%s%s", why != NULL ? ": " : "",
            why != NULL ? why : "");
    return true;
}

bool
cluster_certs_ensure(CfsClient *cfs, const char *node, const ClusterCertsOptions *options,
                     GError **error)
{
    static bool (*const steps[])(const Certs *, bool *,
                                 GError **) = { ensure_dirs,    ensure_ca,       ensure_ticket_keys,
                                                ensure_www_key, ensure_ca_names, ensure_node_cert };
    static const ClusterCertsOptions none = { 0 };
    Certs certs = { cfs, node, options != NULL ? options : &none };

    for (size_t i = 0; i < G_N_ELEMENTS(steps); i++) {
        bool again = true;
        for (int try = 0; try < TRIES && again; try++) {
            again = false;
            if (!steps[i](&certs, &again, error))
                return q_prefix_error(error, "keys and certificates: ");
        }
        if (again)
            return q_set_error(error, Q_ERROR_BUSY,
                               "keys and certificates are being changed concurrently; try again");
    }
    return true;
}

char *
cluster_certs_fingerprint(CfsClient *cfs, const char *node, GError **error)
{
    g_autofree char *own = g_strdup_printf("nodes/%s/pveproxy-ssl.pem", node);
    g_autofree char *ours = g_strdup_printf("nodes/%s/pve-ssl.pem", node);
    g_autofree char *pem = cfs_read(cfs, own, NULL, NULL, NULL);

    if (pem == NULL)
        pem = cfs_read(cfs, ours, NULL, NULL, error);
    return pem != NULL ? pki_fingerprint(pem, error) : NULL;
}

/* ------------------------------------------------------------------ a key rotation */

/* Writes the CA file: @before, its first @count certificates, and @after. */
static bool
rewrite_cas(CfsClient *cfs, CfsTxn *txn, const char *before, int count, const char *after,
            GError **error)
{
    uint64_t version;
    g_autofree char *present = cfs_read(cfs, CA_CERT, &version, NULL, error);

    if (present == NULL)
        return false;
    g_autofree char *kept = first_certificates(present, count, *before != '\0' ? before : after);
    g_autofree char *text = g_strconcat(before, kept, after, NULL);
    cfs_txn_if_version(txn, CA_CERT, version);
    cfs_txn_write(txn, CA_CERT, text);
    return true;
}

bool
cluster_certs_trust_ca(CfsClient *cfs, CfsTxn *txn, const char *ca, GError **error)
{
    return rewrite_cas(cfs, txn, "", 2, ca, error);
}

bool
cluster_certs_revoke_old_cas(CfsClient *cfs, CfsTxn *txn, GError **error)
{
    return rewrite_cas(cfs, txn, "", 1, "", error);
}

/* The names are those of the old certificate, because only the node itself knows all of them. */
static char *
reissue(const PkiInfo *old, const char *node, const char *ca, const char *ca_key, const char *key,
        GError **error)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    PkiSubject subject = { .node = node };

    for (char **name = old->names; *name != NULL; name++) {
        if (host_address_is_numeric(*name))
            g_strv_builder_add(builder, *name);
        else if (!g_str_equal(*name, "localhost") && !g_str_equal(*name, node))
            subject.fqdn = *name;
    }
    g_auto(GStrv) addresses = g_strv_builder_end(builder);
    subject.addresses = (const char *const *)addresses;
    return pki_cert_new(ca, ca_key, key, &subject, q_clock_wall_s(), error);
}

static bool
replace_node_cert(CfsClient *cfs, CfsTxn *txn, const char *node, bool is_member, const char *ca,
                  const char *ca_key, GError **error)
{
    g_autofree char *cert_path = g_strdup_printf("nodes/%s/pve-ssl.pem", node);
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    uint64_t cert_version, key_version;
    g_autofree char *old_cert = cfs_read_or_empty(cfs, cert_path, &cert_version, error);
    g_autofree char *old_key =
        old_cert != NULL ? cfs_read_or_empty(cfs, key_path, &key_version, error) : NULL;

    if (old_key == NULL)
        return false;
    cfs_txn_if_version(txn, cert_path, cert_version);
    cfs_txn_if_version(txn, key_path, key_version);
    g_autoptr(PkiInfo) info = is_member ? pki_info(old_cert, NULL) : NULL;
    if (info == NULL) { /* a node of that name would use the old key for its next certificate */
        if (cert_version != CFS_ABSENT)
            cfs_txn_remove(txn, cert_path);
        if (key_version != CFS_ABSENT)
            cfs_txn_remove(txn, key_path);
        return true;
    }
    g_autofree char *key = pki_key_new(PKI_NODE_BITS, error);
    g_autofree char *cert = key != NULL ? reissue(info, node, ca, ca_key, key, error) : NULL;
    if (cert == NULL)
        return false;
    if (!pki_verify_node(cert, ca, NULL, q_clock_wall_s()))
        return q_set_error(error, Q_ERROR_CONFLICT, "node '%s' has a new name or address", node);
    cfs_txn_write(txn, key_path, key);
    cfs_txn_write(txn, cert_path, cert);
    return true;
}

bool
cluster_certs_change_ca(CfsClient *cfs, CfsTxn *txn, const CorosyncConf *conf, const char *ca,
                        const char *ca_key, GError **error)
{
    g_autoptr(GPtrArray) nodes = cfs_list(cfs, "nodes", error);
    g_autofree char *www_key = nodes != NULL ? pki_key_new(PKI_NODE_BITS, error) : NULL;

    if (www_key == NULL)
        return false;
    for (guint i = 0; i < nodes->len; i++) {
        const CfsEntry *node = nodes->pdata[i];
        bool is_member = conf != NULL ? corosync_conf_node(conf, node->name, NULL)
                                      : g_str_equal(node->name, cfs_client_node(cfs));

        if (node->is_dir && !replace_node_cert(cfs, txn, node->name, is_member, ca, ca_key, error))
            return false;
    }
    cfs_txn_write(txn, WWW_KEY, www_key);
    cfs_txn_write(txn, CA_KEY, ca_key);
    return rewrite_cas(cfs, txn, ca, 2, "", error);
}
