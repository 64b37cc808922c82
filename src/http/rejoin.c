#include "http/rejoin.h"
#include "cfs/client/queries.h"
#include "cluster/corosync_conf.h"
#include "http/forward.h"
#include "ops/cluster/hosts.h"
#include "ops/cluster/local_edit.h"
#include "ops/cluster/missed_conf.h"
#include "ops/cluster/tree.h"
#include "sys/clock.h"
#include "sys/log.h"

#define SEALED_CONF_PATH "/cluster/config/sealed-conf"

/* Pauses between contacts with one address. */
enum {
    SILENT_MS = 400, /* without quorum, and without a response */
    REPEAT_MS = 10000,
    OFFER_MS = 60000,
    STEP_MS = 500,
};

/* One address of a peer. Each has its own thread, so that dead peers delay nothing. */
typedef struct {
    const char *node;
    char *peer, *address;
    int silent_ms;          /* the pause if it does not respond */
    char *refusal;          /* the last one that was logged */
    _Atomic int64_t due_ms; /* G_MAXINT64 while the thread is running */
} Contact;

typedef struct {
    const char *node;
    GHashTable *contacts; /* "PEER ADDRESS" -> Contact; never freed */
} Rejoin;

typedef enum { PEER_SILENT, PEER_RESPONDED, PEER_MAY_BE_BEHIND } PeerState;

/* ------------------------------------------------------------------ in a contact's thread */

static char *
request_text(const Contact *contact, const char *proof, GError **error)
{
    g_autoptr(JsonObject) parameters = q_json_with_string("node", contact->node);

    json_object_set_string_member(parameters, "proof", proof);
    g_autoptr(JsonNode) response =
        http_forward_unverified(contact->node, contact->peer, contact->address, API_GET,
                                SEALED_CONF_PATH, parameters, error);

    return response != NULL && json_node_get_value_type(response) == G_TYPE_STRING
               ? json_node_dup_string(response)
               : NULL;
}

static void
log_refusal(Contact *contact, const GError *refusal)
{
    if (refusal != NULL && g_strcmp0(contact->refusal, refusal->message) != 0) {
        q_warn("cannot rejoin with the corosync.conf of node '%s': %s", contact->peer,
               refusal->message);
        g_free(contact->refusal);
        contact->refusal = g_strdup(refusal->message);
    }
}

static PeerState
request_conf(Contact *contact, CfsClient *cfs)
{
    g_autoptr(GError) why = NULL, refusal = NULL;
    g_autofree char *proof = missed_conf_proof(cfs, contact->node);
    g_autofree char *text = proof != NULL ? request_text(contact, proof, &why) : NULL;
    bool is_behind = false;

    if (text == NULL && why != NULL) {
        return why->code == Q_ERROR_DENIED ? PEER_MAY_BE_BEHIND : PEER_SILENT;
    }
    if (text != NULL) {
        missed_conf_take(cfs, contact->node, text, &is_behind, &refusal);
    }
    log_refusal(contact, refusal);
    return is_behind ? PEER_MAY_BE_BEHIND : PEER_RESPONDED;
}

/* The peer may know none of today's nodes. */
static void
offer_conf(const Contact *contact, CfsClient *cfs)
{
    g_autofree char *sealed = missed_conf_seal(cfs, contact->peer, NULL, NULL);

    if (sealed != NULL) {
        g_autoptr(JsonObject) parameters = q_json_with_string("sealed", sealed);
        g_autoptr(JsonNode) response =
            http_forward_unverified(contact->node, contact->peer, contact->address, API_PUT,
                                    SEALED_CONF_PATH, parameters, NULL);
    }
}

static gpointer
exchange_conf(gpointer data)
{
    Contact *contact = data;
    g_autoptr(CfsClient) cfs = cfs_client_connect("quorate-apid", NULL);
    bool is_quorate = cfs != NULL && cfs_quorate(cfs, NULL);
    PeerState state = cfs == NULL  ? PEER_SILENT
                      : is_quorate ? PEER_MAY_BE_BEHIND
                                   : request_conf(contact, cfs);

    if (state == PEER_MAY_BE_BEHIND) {
        offer_conf(contact, cfs);
    }
    /* With quorum, step() is rare. A loss of quorum must find the contact due. */
    contact->due_ms = q_clock_mono_ms()
                      + (is_quorate                ? 0
                         : state == PEER_SILENT    ? contact->silent_ms
                         : state == PEER_RESPONDED ? REPEAT_MS
                                                   : OFFER_MS);
    return NULL;
}

/* ------------------------------------------------------------------ whom to contact */

static void
contact_if_due(Rejoin *rejoin, const char *peer, const char *address, int silent_ms)
{
    g_autofree char *key = g_strdup_printf("%s %s", peer, address);
    Contact *contact = g_hash_table_lookup(rejoin->contacts, key);

    if (contact == NULL) {
        contact = g_new0(Contact, 1);
        contact->node = rejoin->node;
        contact->peer = g_strdup(peer);
        contact->address = g_strdup(address);
        contact->silent_ms = silent_ms;
        g_hash_table_insert(rejoin->contacts, g_steal_pointer(&key), contact);
    }
    if (contact->due_ms <= q_clock_mono_ms()) {
        contact->due_ms = G_MAXINT64;
        g_thread_unref(g_thread_new("rejoin", exchange_conf, contact));
    }
}

static void
contact_peer(Rejoin *rejoin, CfsClient *cfs, const CorosyncNode *peer)
{
    for (int link = 0; link < COROSYNC_LINKS; link++) {
        if (peer->addr[link] != NULL) {
            contact_if_due(rejoin, peer->name, peer->addr[link], SILENT_MS);
        }
    }
    /* Its firewall admits a node that it does not know only from the management network. */
    g_autofree char *address = cfs_node_address(cfs, peer->name);
    if (address != NULL) {
        contact_if_due(rejoin, peer->name, address, REPEAT_MS);
    }
    contact_if_due(rejoin, peer->name, peer->name, REPEAT_MS);
}

static bool
is_first_online(const GArray *peers, GHashTable *online, const char *node)
{
    for (guint i = 0; i < peers->len; i++) {
        const char *name = g_array_index(peers, CorosyncNode, i).name;

        if (g_hash_table_contains(online, name)) {
            return g_str_equal(name, node);
        }
    }
    return false;
}

/* Returns: the pause until the next step */
static int
step(Rejoin *rejoin, CfsClient *cfs)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = missed_conf_newest(cfs, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;

    if (conf == NULL || !corosync_conf_node(conf, rejoin->node, NULL)) {
        return text != NULL ? OFFER_MS : SILENT_MS;
    }
    g_autofree char *hosts = cluster_hosts_read(cfs, rejoin->node);
    if (cluster_exclude_if_replaced(hosts)) {
        return REPEAT_MS;
    }
    bool is_quorate = cfs_quorate(cfs, NULL);
    g_autoptr(GArray) peers = corosync_conf_nodes(conf);
    g_autoptr(GHashTable) online = cfs_online_nodes(cfs);
    bool may_send = !is_quorate || is_first_online(peers, online, rejoin->node);

    for (guint i = 0; may_send && i < peers->len; i++) {
        const CorosyncNode *peer = &g_array_index(peers, CorosyncNode, i);

        if (!g_str_equal(peer->name, rejoin->node) && !g_hash_table_contains(online, peer->name)) {
            contact_peer(rejoin, cfs, peer);
        }
    }
    if (is_quorate && *hosts == '\0' && !cluster_hosts_ensure(cfs, rejoin->node, &error)) {
        q_warn("cannot record this host's ID: %s", error->message);
        g_clear_error(&error);
    }
    if (!local_edit_undo(cfs, rejoin->node, &error)) {
        q_warn("cannot undo the local edit of corosync.conf: %s", error->message);
    }
    return is_quorate ? OFFER_MS : STEP_MS;
}

static bool
run_step(JobRun *run, GError **error)
{
    Rejoin *rejoin = run->data;

    if (rejoin->contacts == NULL) {
        *rejoin = (Rejoin){ cfs_client_node(run->cfs), g_hash_table_new(g_str_hash, g_str_equal) };
    }
    run->again_ms = step(rejoin, run->cfs);
    return true;
}

const JobRow http_rejoin_job = {
    .name = "rejoin",
    .run = run_step,
    .deadline_ms = 5 * 60 * 1000,
    .paths = { CLUSTER_CONF_PATH },
    .data_bytes = sizeof(Rejoin),
};
