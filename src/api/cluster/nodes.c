#include "api/cluster/config_priv.h"
#include <stdlib.h>
#include <string.h>
#include "ops/cluster/tree.h"
#include "cluster/cluster_paths.h"
#include "cluster/host_address.h"
#include "cluster/join_token.h"
#include "cluster/probe.h"
#include "cluster/quorum_status.h"
#include "sys/clock.h"
#include "sys/file.h"

#define CLOCK_SLACK_MS 5000 /* between joiner and member */
/* Nodes that join at once are taken in one after the other: rings that form while others do can
 * keep Corosync busy for ever. Who has not come after a while holds up nobody. All waits together
 * stay below JOIN_CALL_TIMEOUT_S. */
#define ADD_TURN_MS 90000
#define ADD_LOOK_MS 200
#define ADD_LOCK_MS 20000 /* its holder may wait for quorum */
#define ADD_FRESH_S 30

/* The member's side of a join, and of its end. */

typedef struct {
    char *node, *new_node_ip, *join_secret, *version, *token;
    char **link;
    int64_t nodeid, votes, apiversion, now_ms, probe_port;
    bool force;
} AddArgs;

/* clang-format off */
#define ADD_PARAMS                                                                                  \
    API_PARAM(AddArgs, node, API_STRING, .max_length = 63, .doc = "Name of the new node."),        \
    API_PARAM(AddArgs, new_node_ip, API_STRING, .optional = true,                                   \
              .doc = "Address of the new node, for clusters with one link and no 'link0' given."), \
    CLUSTER_LINK_PARAM(AddArgs),                                                                    \
    API_PARAM(AddArgs, nodeid, API_INTEGER, .optional = true, API_MIN(1),                           \
              .doc = "Corosync's id of the new node; the lowest free one unless given."),          \
    API_PARAM(AddArgs, votes, API_INTEGER, .optional = true, API_MIN(0), .def = "1",                \
              .doc = "Votes of the new node, once it holds the cluster's tree."),                  \
    API_PARAM(AddArgs, apiversion, API_INTEGER, .optional = true, .def = "1",                       \
              .doc = "Version of the way in which the new node joins."),                           \
    API_PARAM(AddArgs, force, API_BOOLEAN, .optional = true, .def = "0",                            \
              .doc = "Take an entry of that name again if id and votes fit."),                     \
    API_PARAM(AddArgs, join_secret, API_STRING, API_NAME("join-secret"), .optional = true,          \
              .secret = true, .min_length = 32, .max_length = 128,                                 \
              .doc = "With it the new node can take its entry back."),                             \
    API_PARAM(AddArgs, version, API_STRING, .optional = true, .max_length = 64,                     \
              .doc = "Version of Quorate on the new node."),                                       \
    API_PARAM(AddArgs, now_ms, API_INTEGER, API_NAME("now-ms"), .optional = true,                   \
              .doc = "The new node's wall clock, unix time in milliseconds."),                     \
    API_PARAM(AddArgs, probe_port, API_INTEGER, API_NAME("probe-port"), .optional = true,           \
              API_MIN(1), API_MAX(65528),                                                           \
              .doc = "The new node echoes UDP there, link n on this port + n.")
/* clang-format on */

static const ApiParam add_params[] = { ADD_PARAMS, { 0 } };
static const ApiParam token_join_params[] = {
    ADD_PARAMS,
    API_PARAM(AddArgs, token, API_STRING, .secret = true, .max_length = 128,
              .doc = "Secret of a token that 'pvecm token' made."),
    { 0 },
};

/* ------------------------------------------------------------------ checks */

static bool
check_joiner(ApiCall *call, const AddArgs *args, GError **error)
{
    if (args->apiversion < CLUSTER_JOIN_API)
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "unsupported old API version on joining node ('%" G_GINT64_FORMAT
                           "' < '%d'), please upgrade it",
                           args->apiversion, CLUSTER_JOIN_API);
    if (args->apiversion > CLUSTER_JOIN_API)
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "unsupported newer API version on joining node ('%" G_GINT64_FORMAT
                           "' > '%d'), please upgrade this cluster",
                           args->apiversion, CLUSTER_JOIN_API);
    if (!corosync_node_name_ok(args->node))
        return api_blame(error, "node", "'%s': letters, digits and inner hyphens, at most 63",
                         args->node);
    if (args->version != NULL
        && strtol(args->version, NULL, 10) != strtol(QUORATE_VERSION, NULL, 10))
        return q_set_error(error, Q_ERROR_UNSUPPORTED,
                           "the new node runs version %s, this one " QUORATE_VERSION
                           ": another major version; bring both to the same first",
                           args->version);
    if (args->join_secret != NULL && api_given(call, "now-ms")) {
        int64_t ahead_ms = args->now_ms - q_clock_wall_ms();
        if (ABS(ahead_ms) > CLOCK_SLACK_MS)
            return q_set_error(error, Q_ERROR_INVALID,
                               "the new node's clock is %.1f s %s ours; set it first (chrony)",
                               (double)ABS(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind");
    }
    return true;
}

/* UDP both ways on each link, from the member's own address, in full-size packets. */
static bool
check_reachable(ApiCall *call, const AddArgs *args, const CorosyncLink *links, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) conf = cfs != NULL ? cluster_tree_conf(cfs, NULL, error) : NULL;
    CorosyncNode self;

    if (conf == NULL)
        return false;
    if (args->probe_port == 0 || !corosync_conf_node(conf, call->node, &self))
        return true;
    for (int i = 0; i < COROSYNC_LINKS; i++) {
        const char *target = links[i].addr;
        if (target == NULL && i == 0)
            target = args->new_node_ip; /* the fallback on a cluster with one link */
        if (target == NULL || self.addr[i] == NULL)
            continue;
        if (!probe_send(self.addr[i], target, (uint16_t)(args->probe_port + i), error))
            return q_prefix_error(error, "link %d: ", i);
    }
    return true;
}

/* ------------------------------------------------------------------ adding */

typedef struct {
    const AddArgs *args;
    const CorosyncLink *links;
    bool early; /* (out) another node is joining: again later */
} Adding;

static bool
check_turn(Adding *adding, const char *pending, GError **error)
{
    g_autofree char *rival =
        join_pending_rival(pending, adding->args->node, q_clock_wall_s(), ADD_FRESH_S);

    adding->early = rival != NULL;
    return !adding->early
           || q_set_error(error, Q_ERROR_BUSY,
                          "node '%s' is joining at this moment; try again when it is done", rival);
}

static bool
add_secrets(CfsClient *cfs, Adding *adding, CfsTxn *txn, GError **error)
{
    const AddArgs *args = adding->args;
    int64_t now_s = q_clock_wall_s();
    uint64_t version;
    GError *lost = NULL;

    if (args->token != NULL) {
        g_autofree char *old = cluster_tree_text(cfs, JOIN_TOKENS_FILE, &version, &lost);
        g_autofree char *left =
            lost == NULL ? join_tokens_spend(old, args->token, now_s, &lost) : NULL;
        if (left == NULL) {
            g_propagate_error(error, lost);
            return false;
        }
        cfs_txn_if_version(txn, JOIN_TOKENS_FILE, version);
        cfs_txn_write(txn, JOIN_TOKENS_FILE, left);
    }
    g_autofree char *pending = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);
    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!check_turn(adding, pending, error))
        return false;
    g_autofree char *random = args->join_secret == NULL ? join_secret_new() : NULL;
    g_autofree char *more = join_pending_add(
        pending, args->node, random != NULL ? random : args->join_secret, args->votes, now_s);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, more);
    return true;
}

/* Its vote comes when its tree is durable (safety.md S4): a node that never starts costs nothing.
 */
static bool
add_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    static const char *const folders[] = { "qemu-server", "lxc", "priv" };
    Adding *adding = data;
    const AddArgs *args = adding->args;
    CorosyncNode node = { .name = args->node, .id = (uint32_t)args->nodeid, .votes = 0 };
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    guint count = before->len;
    g_autofree char *own = g_strdup_printf("nodes/%s", args->node);
    CorosyncNode old;

    if (args->force && corosync_conf_node(conf, args->node, &old)
        && strcmp(old.name, args->node) == 0)
        node.votes = (uint32_t)args->votes; /* the old entry again: it must fit */
    for (int i = 0; i < COROSYNC_LINKS; i++)
        node.addr[i] = adding->links[i].addr;
    if (!corosync_conf_add_node(conf, &node, args->force, args->new_node_ip, error)
        || !add_secrets(cfs, adding, txn, error))
        return false;
    corosync_conf_set_votes(conf, args->node, 0);
    corosync_conf_fit_token(conf, count);
    if (!cluster_tree_make_dirs(cfs, txn, own, error))
        return false;
    for (size_t i = 0; i < G_N_ELEMENTS(folders); i++) {
        g_autofree char *path = g_strdup_printf("%s/%s", own, folders[i]);
        bool there;
        if (!cluster_tree_has(cfs, path, &there, error))
            return false;
        if (!there)
            cfs_txn_mkdir(txn, path);
    }
    return true;
}

/* Bytes as code points 0..255; a key with zero bytes travels in base64 alone. */
static void
put_key(JsonObject *answer, const char *key, size_t length)
{
    g_autofree char *base64 = g_base64_encode((const unsigned char *)key, length);
    GString *text = g_string_new(NULL);

    for (size_t i = 0; i < length; i++)
        g_string_append_unichar(text, (unsigned char)key[i]);
    if (memchr(key, 0, length) == NULL)
        json_object_set_string_member(answer, "corosync_authkey", text->str);
    json_object_set_string_member(answer, "corosync_authkey_base64", base64);
    g_string_free(text, TRUE);
}

static JsonNode *
add_answer(const CorosyncConf *conf, GPtrArray *warnings, GError **error)
{
    size_t length;
    g_autofree char *key = q_file_read(COROSYNC_KEY_FILE, 4096, &length, error);
    g_autofree char *text = corosync_conf_text(conf);

    if (key == NULL)
        return NULL;
    JsonObject *answer = json_object_new();
    JsonArray *lines = json_array_new();
    for (guint i = 0; warnings != NULL && i < warnings->len; i++)
        json_array_add_string_element(lines, warnings->pdata[i]);
    put_key(answer, key, length);
    json_object_set_string_member(answer, "corosync_conf", text);
    json_object_set_array_member(answer, "warnings", lines);
    return q_json_node_object(answer);
}

/* Anybody may call with a token. Until it is known to be a good one nobody waits for anything, and
 * no packets are sent to addresses that a stranger names. */
static bool
check_token(CfsClient *cfs, const AddArgs *args, GError **error)
{
    g_autoptr(GError) lost = NULL;
    g_autofree char *text =
        args->token != NULL ? cluster_tree_text(cfs, JOIN_TOKENS_FILE, NULL, &lost) : NULL;

    if (lost != NULL) {
        g_propagate_error(error, g_steal_pointer(&lost));
        return false;
    }
    g_autofree char *left =
        args->token != NULL ? join_tokens_spend(text, args->token, q_clock_wall_s(), error) : NULL;
    return args->token == NULL || left != NULL;
}

/* While Corosync takes in who joined a moment ago, there is no quorum for some seconds. */
static bool
wait_settled(GError **error)
{
    g_autoptr(GError) why = NULL;

    return cluster_wait_quorum(CLUSTER_SETTLE_MS, &why)
           || q_set_error(error, Q_ERROR_NO_QUORUM,
                          "cluster not ready: %s; 'pvecm status' there says who is missing, then "
                          "try again",
                          why->message);
}

static bool
add_now(ApiCall *call, Adding *adding, CorosyncConf **fresh, GError **error)
{
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, ADD_LOCK_MS, error);

    adding->early = false;
    return lock != NULL && check_reachable(call, adding->args, adding->links, error)
           && cluster_tree_change(api_cfs(call, NULL), add_change, adding, fresh, error);
}

static bool
add_in_turn(ApiCall *call, Adding *adding, CorosyncConf **fresh, GError **error)
{
    int64_t deadline = q_clock_mono_ms() + ADD_TURN_MS;

    while (true) {
        g_autoptr(GError) why = NULL;
        g_autofree char *pending =
            cluster_tree_text(api_cfs(call, NULL), JOIN_PENDING_FILE, NULL, NULL);
        if (check_turn(adding, pending, &why) && add_now(call, adding, fresh, &why))
            return true;
        if (!adding->early || q_clock_mono_ms() >= deadline) {
            g_propagate_error(error, g_steal_pointer(&why));
            return false;
        }
        g_usleep(ADD_LOOK_MS * 1000);
    }
}

static JsonNode *
add_run(ApiCall *call, const void *data, GError **error)
{
    const AddArgs *args = data;
    CorosyncLink links[COROSYNC_LINKS] = { 0 };
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(CorosyncConf) fresh = NULL;
    g_autoptr(GPtrArray) warnings = NULL;
    JsonNode *answer = NULL;

    if (cfs == NULL || !check_token(cfs, args, error) || !check_joiner(call, args, error)
        || cluster_parse_links(args->link, links, error) < 0)
        return NULL;
    Adding adding = { .args = args, .links = links };
    /* The key is read first: an entry that nobody can use is not made. */
    if (wait_settled(error) && add_in_turn(call, &adding, &fresh, error)) {
        corosync_conf_check(fresh, &warnings, NULL);
        answer = add_answer(fresh, warnings, error);
    }
    corosync_links_clear(links);
    return answer;
}

static const ApiColumn add_columns[] = {
    { "corosync_authkey", API_STRING, .optional = true,
      .doc = "Corosync's key, a character a byte." },
    { "corosync_authkey_base64", API_STRING, .doc = "The same in base64." },
    { "corosync_conf", API_STRING, .doc = "corosync.conf with the new node." },
    { "warnings", API_STRINGS, .doc = "What deserves a word." },
    { 0 },
};

const ApiMethod api_cluster_config_add_node = {
    .verb = API_POST,
    .path = "/cluster/config/nodes/{node}",
    .doc = "The cluster's side of a join: an entry without a vote, which it gets when it holds the "
           "tree, and which ends after ten minutes if it never does.",
    .params = add_params,
    .returns = API_OBJECT,
    .columns = add_columns,
    .access = "root",
    .as_root = true,
    .run = add_run,
};

const ApiMethod api_cluster_config_token_join = {
    .verb = API_POST,
    .path = "/cluster/config/token-join",
    .doc = "As adding a node, for who has a one-time token; spends it in the same update.",
    .params = token_join_params,
    .returns = API_OBJECT,
    .columns = add_columns,
    .access = "world",
    .as_root = true,
    .run = add_run,
};

/* ------------------------------------------------------------------ the vote, or the end */

static bool
vote_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    const char *node = data;
    uint64_t version;
    JoinPending pending;
    GError *lost = NULL;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);

    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!join_pending_get(text, node, &pending))
        return q_set_error(error, Q_ERROR_NOT_FOUND,
                           "the cluster has no pending join of '%s' any more", node);
    g_autofree char *left = join_pending_remove(text, node);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    return corosync_conf_set_votes(conf, node, (uint32_t)pending.votes)
           || q_set_error(error, Q_ERROR_NOT_FOUND, "corosync.conf does not list '%s' any more",
                          node);
}

bool
cluster_give_vote(CfsClient *cfs, const char *node, GError **error)
{
    return cluster_tree_change(cfs, vote_change, (gpointer)node, NULL, error);
}

typedef struct {
    const char *node, *secret, *state;
} Dropping;

static bool
drop_change(CfsClient *cfs, CorosyncConf *conf, CfsTxn *txn, gpointer data, GError **error)
{
    Dropping *dropping = data;
    uint64_t version;
    JoinPending pending;
    CorosyncNode node;
    GError *lost = NULL;
    g_autofree char *text = cluster_tree_text(cfs, JOIN_PENDING_FILE, &version, &lost);
    g_autoptr(GArray) before = corosync_conf_nodes(conf);
    guint count = before->len;

    if (lost != NULL) {
        g_propagate_error(error, lost);
        return false;
    }
    if (!join_pending_get(text, dropping->node, &pending)) {
        dropping->state = corosync_conf_node(conf, dropping->node, NULL) ? "member" : "absent";
        return q_set_error(error, Q_ERROR_NOT_FOUND, "no pending join of '%s'", dropping->node);
    }
    if (dropping->secret != NULL && !join_pending_knows(text, dropping->node, dropping->secret))
        return q_set_error(error, Q_ERROR_DENIED, "this is not the secret with which '%s' joins",
                           dropping->node);
    dropping->state = "removed";
    g_autofree char *left = join_pending_remove(text, dropping->node);
    cfs_txn_if_version(txn, JOIN_PENDING_FILE, version);
    cfs_txn_write(txn, JOIN_PENDING_FILE, left);
    /* Never one that counts: its weight is in the majority. */
    if (corosync_conf_node(conf, dropping->node, &node) && node.votes == 0)
        corosync_conf_remove_node(conf, dropping->node);
    corosync_conf_fit_token(conf, count);
    return true;
}

bool
cluster_drop_pending(CfsClient *cfs, const char *node, const char *secret, const char **state,
                     GError **error)
{
    Dropping dropping = { node, secret, NULL };
    g_autoptr(GError) why = NULL;

    if (cluster_tree_change(cfs, drop_change, &dropping, NULL, &why)
        || (dropping.state != NULL && g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND))) {
        *state = dropping.state;
        return true;
    }
    g_propagate_error(error, g_steal_pointer(&why));
    return false;
}

typedef struct {
    char *node, *join_secret;
} UndoArgs;

static const ApiParam undo_params[] = {
    API_PARAM(UndoArgs, node, API_STRING, .doc = "Name of the node that wanted to join."),
    API_PARAM(UndoArgs, join_secret, API_STRING, API_NAME("join-secret"), .secret = true,
              .min_length = 32, .max_length = 128, .doc = "The secret with which it was added."),
    { 0 },
};

/* Others may join at the same time: Corosync stops a newcomer whose file is older than the others'.
 */
static JsonNode *
join_conf_run(ApiCall *call, const void *data, GError **error)
{
    const UndoArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text =
        cfs != NULL ? cluster_tree_text(cfs, JOIN_PENDING_FILE, NULL, error) : NULL;

    if (text == NULL || !join_pending_knows(text, args->node, args->join_secret)) {
        if (error == NULL || *error == NULL)
            q_set_error(error, Q_ERROR_DENIED, "no pending join of '%s' with this secret",
                        args->node);
        return NULL;
    }
    g_autofree char *conf = cfs_read(cfs, CLUSTER_CONF_PATH, NULL, NULL, error);
    return conf != NULL ? q_json_node_string(conf) : NULL;
}

const ApiMethod api_cluster_config_join_conf = {
    .verb = API_POST,
    .path = "/cluster/config/join-conf",
    .doc = "corosync.conf as it is now, for a node that is joining.",
    .params = undo_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = join_conf_run,
};

static JsonNode *
undo_run(ApiCall *call, const void *data, GError **error)
{
    const UndoArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    const char *state;

    if (cfs == NULL || !cluster_drop_pending(cfs, args->node, args->join_secret, &state, error))
        return NULL;
    return q_json_node_string(state);
}

const ApiMethod api_cluster_config_join_undo = {
    .verb = API_POST,
    .path = "/cluster/config/join-undo",
    .doc =
        "A node that did not complete its join takes its entry back. Answers removed, member (it "
        "has its vote) or absent.",
    .params = undo_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = undo_run,
};
