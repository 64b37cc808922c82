#include "ops/cluster/witness.h"
#include <netinet/in.h>
#include <string.h>
#include "ops/cluster/tree.h"
#include "cluster/cluster_paths.h"
#include "cluster/join_token.h"
#include "cluster/pki.h"
#include "cluster/pki_verify.h"
#include "firewall/reach.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/wait.h"
#include "witness/client.h"

/* The witness of an even cluster (safety.md S3): set up, removed, shown. */

enum { CALL_S = 5, LOOK_S = 1, IN_FORCE_MS = 15000, LOOK_MS = 200, ID_DIGITS = 16 };

/* ------------------------------------------------------------------ how it stands */

static JsonObject *
quorum_of(CfsClient *cfs, GError **error)
{
    return cfs_client_call(cfs, "quorum", NULL, CFS_TIMEOUT_MS, error);
}

/* Until the cluster has agreed on this register, "0…0" for none: S4. */
static bool
wait_in_force(CfsClient *cfs, const char *id, GError **error)
{
    QWait wait = q_wait_begin(IN_FORCE_MS, LOOK_MS);

    for (;;) {
        g_autoptr(JsonObject) quorum = quorum_of(cfs, error);
        JsonObject *witness = quorum != NULL ? q_json_object(quorum, "witness") : NULL;
        if (quorum == NULL)
            return false;
        bool there = witness != NULL && strcmp(q_json_string(witness, "register", ""), id) == 0;
        if (there && q_json_bool(witness, "in_force", false) == (strspn(id, "0") < ID_DIGITS))
            return true;
        if (!q_wait_pause(&wait, NULL))
            return q_set_error(
                error, Q_ERROR_TIMEOUT,
                "this change needs more than half of the votes, not counting the witness");
    }
}

/* (transfer full): certificate and key by which the witness knows us, as PEM. One that was set up
 * by an earlier version knows each node by its own. */
static char *
identity_of(CfsClient *cfs, const char *node, GError **error)
{
    char *shared = cluster_tree_text(cfs, WITNESS_MEMBER_FILE, NULL, NULL);

    if (shared != NULL)
        return shared;
    g_autofree char *cert_path = g_strdup_printf("nodes/%s/pve-ssl.pem", node);
    g_autofree char *key_path = g_strdup_printf("nodes/%s/pve-ssl.key", node);
    g_autofree char *cert = cfs_read(cfs, cert_path, NULL, NULL, error);
    g_autofree char *key = cert != NULL ? cfs_read(cfs, key_path, NULL, NULL, error) : NULL;
    return key != NULL ? g_strconcat(cert, "\n", key, NULL) : NULL;
}

static JsonObject *
ask_as(const char *identity, const WitnessConf *conf, const char *op, int timeout_s, GError **error)
{
    g_autoptr(JsonObject) question = json_object_new();
    WitnessPeer peer = { conf->address, conf->fingerprint, identity };

    json_object_set_string_member(question, "op", op);
    return witness_call(&peer, question, timeout_s, error);
}

static JsonObject *
ask(CfsClient *cfs, const char *node, const WitnessConf *conf, const char *op, int timeout_s,
    GError **error)
{
    g_autofree char *identity = identity_of(cfs, node, error);

    return identity != NULL ? ask_as(identity, conf, op, timeout_s, error) : NULL;
}

static bool
read_conf(CfsClient *cfs, WitnessConf *conf, uint64_t *version)
{
    g_autofree char *text = cluster_tree_text(cfs, WITNESS_FILE, version, NULL);

    return witness_conf_parse(text, conf);
}

/* ------------------------------------------------------------------ what the tree says of it */

typedef struct {
    char *conf, *identity; /* content of WITNESS_FILE and WITNESS_MEMBER_FILE; NULL: no such file */
    uint64_t version;      /* of WITNESS_FILE */
} Files;

static void
files_clear(Files *files)
{
    g_free(files->conf);
    g_free(files->identity);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Files, files_clear)

static bool
read_files(CfsClient *cfs, Files *files, GError **error)
{
    g_autoptr(GError) why = NULL;

    files->conf = cluster_tree_text(cfs, WITNESS_FILE, &files->version, &why);
    if (why == NULL)
        files->identity = cluster_tree_text(cfs, WITNESS_MEMBER_FILE, NULL, &why);
    if (why == NULL)
        return true;
    return q_propagate_error(error, &why);
}

static void
put_file(CfsTxn *txn, const char *path, const char *old, const char *next)
{
    if (next != NULL)
        cfs_txn_write(txn, path, next);
    else if (old != NULL)
        cfs_txn_remove(txn, path);
}

static bool
write_files(CfsClient *cfs, const Files *old, const Files *next, GError **error)
{
    CfsTxn *txn = cfs_txn_new();

    cfs_txn_if_version(txn, WITNESS_FILE, old->version);
    put_file(txn, WITNESS_FILE, old->conf, next->conf);
    put_file(txn, WITNESS_MEMBER_FILE, old->identity, next->identity);
    return cfs_txn_commit(cfs, txn, NULL, error);
}

/* By these files half of the votes asks for the word that it goes on by, after a restart, too. So
 * they never say anything else for long than what the cluster has agreed on. */
static bool
change_witness(CfsClient *cfs, const Files *old, const Files *next, const char *id, GError **error)
{
    g_auto(Files) now = { 0 };
    g_autoptr(GError) why = NULL;

    if (!write_files(cfs, old, next, error))
        return false;
    if (wait_in_force(cfs, id, error))
        return true;
    if (read_files(cfs, &now, &why) && write_files(cfs, &now, old, &why))
        return q_prefix_error(error, "nothing was changed: ");
    return q_prefix_error(error, "'" WITNESS_FILE "' could not be restored (%s): ", why->message);
}

/* ------------------------------------------------------------------ setup */

/* A third host: what a member's failure takes along cannot decide about it. */
static bool
check_cluster(const CorosyncConf *conf, const char *address, bool force, GError **error)
{
    g_autoptr(GArray) nodes = corosync_conf_nodes(conf);
    int64_t votes = 0;

    for (guint i = 0; i < nodes->len; i++) {
        const CorosyncNode *node = &g_array_index(nodes, CorosyncNode, i);
        size_t length = strcspn(address, ":");
        bool same = strlen(node->name) == length && strncmp(node->name, address, length) == 0;
        for (int link = 0; link < COROSYNC_LINKS && !same; link++)
            same = node->addr[link] != NULL
                   && (strcmp(node->addr[link], address) == 0
                       || (strlen(node->addr[link]) == length
                           && strncmp(node->addr[link], address, length) == 0));
        if (same)
            return q_set_error(error, Q_ERROR_INVALID,
                               "'%s' is node '%s' of this cluster: a witness runs on a third host",
                               address, node->name);
        votes += node->votes;
    }
    if (votes % 2 != 0 && !force)
        return q_set_error(error, Q_ERROR_INVALID,
                           "the cluster has %" G_GINT64_FORMAT
                           " votes: a witness decides only even splits and would never be used "
                           "(--force sets it up anyway)",
                           votes);
    return true;
}

static bool
make_pair(const char *ca, const char *ca_key, const PkiSubject *subject, char **cert, char **key,
          GError **error)
{
    *key = pki_key_new(PKI_NODE_BITS, error);
    *cert = *key != NULL ? pki_cert_new(ca, ca_key, *key, subject, q_clock_wall_s(), error) : NULL;
    return *cert != NULL;
}

/* Certificates for the witness and for the members, and the CA of just these two. The cluster's
 * own has no part in it: what that signs is a member to the nodes, and the third host is none; and
 * when it is replaced, the witness need not hear of it. */
static bool
make_identities(const char *address, char **ca, char **cert, char **key, char **identity,
                GError **error)
{
    const char *const addresses[] = { address, NULL };
    PkiSubject witness = { .node = "witness", .addresses = addresses },
               members = { .node = "member" };
    g_autofree char *ca_key = pki_key_new(PKI_NODE_BITS, error);
    g_autofree char *own_cert = NULL, *own_key = NULL;

    *ca = ca_key != NULL ? pki_ca_new(ca_key, q_clock_wall_s(), error) : NULL;
    if (*ca == NULL || !make_pair(*ca, ca_key, &witness, cert, key, error)
        || !make_pair(*ca, ca_key, &members, &own_cert, &own_key, error))
        return false;
    *identity = g_strconcat(own_cert, own_key, NULL);
    return true;
}

/* The built-in rules accept the witness only once it is configured. */
static bool
fail_enrolment(CfsClient *cfs, const char *address, GError **cause, GError **error)
{
    g_autoptr(GNetworkAddress) witness =
        G_NETWORK_ADDRESS(g_network_address_parse(address, WITNESS_PORT, NULL));

    if (witness == NULL) {
        return q_propagate_error(error, cause);
    }
    const Flow flow = { FLOW_CLIENT, "the new witness", .protocol = IPPROTO_TCP,
                        .host = g_network_address_get_hostname(witness),
                        .port = g_network_address_get_port(witness) };
    g_autofree char *obstacle = fw_reach_obstacle(cfs, &flow);

    return obstacle == NULL ? q_propagate_error(error, cause)
                            : q_wrap_error(error, *cause, Q_ERROR_UNREACHABLE, "%s. %s",
                                           (*cause)->message, obstacle);
}

/* @conf, @identity: (out): what the tree shall say */
static bool
enrol(CfsClient *cfs, const JoinToken *token, WitnessConf *conf, char **identity, GError **error)
{
    g_autofree char *ca = NULL, *cert = NULL, *key = NULL;
    g_autofree char *random = join_secret_new();
    g_autoptr(JsonObject) quorum = quorum_of(cfs, error);
    JsonObject *witness = quorum != NULL ? q_json_object(quorum, "witness") : NULL;
    g_autoptr(JsonObject) question = json_object_new();
    WitnessPeer peer = { .address = token->host, .fingerprint = token->fingerprint };

    if (witness == NULL || !make_identities(token->host, &ca, &cert, &key, identity, error))
        return false;
    conf->id = g_strndup(random, ID_DIGITS);
    conf->address = g_strdup(token->host);
    conf->fingerprint = pki_fingerprint(cert, error);
    json_object_set_string_member(question, "op", "enrol");
    json_object_set_string_member(question, "secret", token->secret);
    json_object_set_string_member(question, "register", conf->id);
    json_object_set_string_member(question, "cluster", q_json_string(witness, "cluster", ""));
    json_object_set_string_member(question, "ca", ca);
    json_object_set_string_member(question, "cert", cert);
    json_object_set_string_member(question, "key", key);
    if (conf->fingerprint == NULL) {
        return false;
    }
    g_autoptr(GError) why = NULL;
    g_autoptr(JsonObject) answer = witness_call(&peer, question, CALL_S, &why);
    return answer != NULL || fail_enrolment(cfs, token->host, &why, error);
}

bool
cluster_witness_setup(Ops *ops, const ClusterWitnessSetup *args, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    g_auto(JoinToken) token = { 0 };
    g_auto(WitnessConf) old = { 0 }, next = { 0 };
    g_auto(Files) before = { 0 }, after = { 0 };

    if (conf == NULL || !read_files(cfs, &before, error))
        return false;
    if (!join_token_parse(args->token, &token, NULL))
        return q_set_error(error, Q_ERROR_INVALID,
                           "token: expected ADDRESS#FINGERPRINT#SECRET, as 'quorate-witnessd setup "
                           "ADDRESS' prints it on the third host");
    if (witness_conf_parse(before.conf, &old) && !args->force)
        return q_set_error(
            error, Q_ERROR_EXISTS,
            "QDevice already configured! The witness is '%s'; 'pvecm qdevice remove' first",
            old.address);
    if (!check_cluster(conf, token.host, args->force, error)
        || !enrol(cfs, &token, &next, &after.identity, error))
        return false;
    g_autoptr(JsonObject) test = ask_as(after.identity, &next, "status", CALL_S, error);
    if (test == NULL)
        return false;
    ops_log(ops, "witness '%s' keeps register %s", next.address, next.id);
    after.conf = witness_conf_text(&next);
    if (!change_witness(cfs, &before, &after, next.id, error))
        return false;
    ops_log(ops, "the witness decides even splits from now on");
    return true;
}

/* ------------------------------------------------------------------ a key rotation */

static bool
send_ca(CfsClient *cfs, const char *node, const char *ca, bool only, GError **error)
{
    g_auto(WitnessConf) conf = { 0 };
    g_autofree char *identity = identity_of(cfs, node, error);
    g_autoptr(JsonObject) request = q_json_with_string("op", "trust");

    if (identity == NULL)
        return false;
    if (!read_conf(cfs, &conf, NULL))
        return q_set_error(error, Q_ERROR_INVALID, WITNESS_FILE " cannot be read");
    json_object_set_string_member(request, "ca", ca);
    json_object_set_boolean_member(request, "only", only);
    WitnessPeer peer = { conf.address, conf.fingerprint, identity };
    g_autoptr(JsonObject) response = witness_call(&peer, request, CALL_S, error);
    return response != NULL;
}

bool
cluster_witness_trust_new(CfsClient *cfs, const char *node, char **ca, char **identity,
                          GError **error)
{
    g_autofree char *ca_key = pki_key_new(PKI_NODE_BITS, error);
    g_autofree char *new_ca = ca_key != NULL ? pki_ca_new(ca_key, q_clock_wall_s(), error) : NULL;
    g_autofree char *cert = NULL, *key = NULL;

    if (new_ca == NULL
        || !make_pair(new_ca, ca_key, &(PkiSubject){ .node = "member" }, &cert, &key, error)
        || !send_ca(cfs, node, new_ca, false, error))
        return false;
    *ca = g_steal_pointer(&new_ca);
    *identity = g_strconcat(cert, key, NULL);
    return true;
}

bool
cluster_witness_trust_only(CfsClient *cfs, const char *node, const char *ca, GError **error)
{
    g_auto(Files) files = { 0 };

    if (!read_files(cfs, &files, error))
        return false;
    if (files.conf == NULL || files.identity == NULL
        || !pki_verify_node(files.identity, ca, NULL, q_clock_wall_s()))
        return true;
    return send_ca(cfs, node, ca, true, error);
}

/* ------------------------------------------------------------------ remove */

bool
cluster_witness_remove(Ops *ops, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    CfsClient *cfs = lock != NULL ? ops_cfs(ops, error) : NULL;
    g_auto(WitnessConf) conf = { 0 };
    g_auto(Files) before = { 0 };
    const Files none = { 0 };
    g_autoptr(GError) why = NULL;

    if (cfs == NULL || !read_files(cfs, &before, error))
        return false;
    if (before.conf == NULL)
        return q_set_error(error, Q_ERROR_NOT_FOUND, "No QDevice configured!");
    bool readable = witness_conf_parse(before.conf, &conf);
    g_autofree char *identity = readable ? identity_of(cfs, ops->node, &why) : NULL;
    if (!change_witness(cfs, &before, &none, "0000000000000000", error))
        return false;
    g_autoptr(JsonObject) gone =
        identity != NULL ? ask_as(identity, &conf, "retire", CALL_S, &why) : NULL;
    if (gone == NULL)
        ops_warn(ops, "cannot notify the witness: %s",
                 why != NULL ? why->message : WITNESS_FILE " was damaged");
    ops_log(ops, "the cluster no longer has a witness");
    return true;
}

/* ------------------------------------------------------------------ shown */

/* (transfer full) (nullable): lines for people: how the witness stands. */
char *
cluster_witness_text(CfsClient *cfs, const char *node, bool *decides)
{
    g_auto(WitnessConf) conf = { 0 };
    g_autoptr(GError) why = NULL;
    g_autoptr(JsonObject) quorum = quorum_of(cfs, NULL);
    JsonObject *state = quorum != NULL ? q_json_object(quorum, "witness") : NULL;
    uint64_t version = 0;

    *decides = state != NULL && q_json_bool(state, "decides", false);
    if (!read_conf(cfs, &conf, &version) || state == NULL)
        return version != 0 ? g_strdup("witness: " WITNESS_FILE " cannot be read") : NULL;
    g_autoptr(JsonObject) look = ask(cfs, node, &conf, "status", LOOK_S, &why);
    bool same = look != NULL && strcmp(q_json_string(look, "register", ""), conf.id) == 0;
    const char *said = q_json_string(state, "why", ""); /* "has given its word to others" */
    return g_strdup_printf("witness %s: %s, %s%s%s%s%s", conf.address,
                           strcmp(q_json_string(state, "register", ""), conf.id) == 0
                                   && q_json_bool(state, "in_force", false)
                               ? "in force"
                               : "not yet committed",
                           look == NULL ? "not reachable from here: "
                           : same       ? "reachable"
                                        : "serves another cluster",
                           look == NULL ? why->message : "",
                           *decides ? "; it has granted quorum to this half of the votes" : "",
                           look != NULL && said[0] != '\0' ? "; it " : "",
                           look != NULL ? said : "");
}

bool
cluster_witness_answers(CfsClient *cfs, const char *node)
{
    g_auto(WitnessConf) conf = { 0 };
    g_autoptr(JsonObject) quorum = quorum_of(cfs, NULL);
    JsonObject *state = quorum != NULL ? q_json_object(quorum, "witness") : NULL;

    if (state == NULL || !q_json_bool(state, "in_force", false) || !read_conf(cfs, &conf, NULL))
        return false;
    g_autoptr(JsonObject) look = ask(cfs, node, &conf, "status", LOOK_S, NULL);
    return look != NULL && strcmp(q_json_string(look, "register", ""), conf.id) == 0;
}

char *
cluster_witness_address(CfsClient *cfs, const char *node, bool *connected)
{
    g_auto(WitnessConf) conf = { 0 };

    if (!read_conf(cfs, &conf, NULL))
        return NULL;
    g_autoptr(JsonObject) look = ask(cfs, node, &conf, "status", LOOK_S, NULL);
    *connected = look != NULL;
    return g_strdup(conf.address);
}
