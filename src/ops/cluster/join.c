#include "ops/cluster/membership.h"
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "base/json_fields.h"
#include "base/json_write.h"
#include "ops/cluster/certs.h"
#include "ops/cluster/delete.h"
#include "ops/cluster/tree.h"
#include "cfs/client/join_record.h"
#include "cluster/cluster_paths.h"
#include "cluster/host_address.h"
#include "cluster/join_client.h"
#include "cluster/join_state.h"
#include "cluster/join_token.h"
#include "cluster/pki.h"
#include "cluster/probe.h"
#include "cluster/quorum_status.h"
#include "ops/keys/holders.h"
#include "replication/replica/diverged.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "sys/paths.h"
#include "sys/service.h"
#include "sys/version.h"
#include "sys/wait.h"

#define JOIN_QUORUM_MS 60000
#define JOIN_LOOK_MS 4000 /* a join takes about 2.5 s from here */
#define JOIN_COUNTED_MS 10000
#define JOIN_COUNTED_POLL_MS 50
#define UNFINISHED_LEAVE "this node was interrupted while leaving its cluster: repeat 'pvecm leave'"
#define CONF_MAX (1024 * 1024)

/* The new node's side of a join. Steps and what each leaves behind: cluster/join_state.h. */

typedef struct {
    Ops *ops;
    const ClusterJoin *args;
    CorosyncLink links[COROSYNC_LINKS];
    char *own_ip; /* NULL: links are given */
    JoinClient *client;
    JoinState state;
} Join;

static void
join_clear(Join *join)
{
    corosync_links_clear(join->links);
    g_free(join->own_ip);
    join_client_free(join->client);
    join_state_clear(&join->state);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Join, join_clear)

/* ------------------------------------------------------------------ before anything happens */

static void
check_files(GPtrArray *errors)
{
    g_autofree char *text = q_file_read(COROSYNC_CONF_FILE, CONF_MAX, NULL, NULL);
    g_autoptr(CorosyncConf) conf = text != NULL ? corosync_conf_parse(text, NULL) : NULL;
    bool sample = conf != NULL && corosync_conf_is_sample(conf);

    if (access(COROSYNC_KEY_FILE, F_OK) == 0)
        g_ptr_array_add(errors,
                        g_strdup("authentication key '" COROSYNC_KEY_FILE "' already exists"));
    if (text != NULL && !sample)
        g_ptr_array_add(errors, g_strdup("cluster config '" COROSYNC_CONF_FILE "' already exists"));
    /* What the package brings runs alone, on the loopback. */
    if (q_service_running(COROSYNC_SERVICE) && !sample)
        g_ptr_array_add(errors, g_strdup("corosync is already running, is this node already in a "
                                         "cluster?!"));
}

static void
check_tree(Join *join, GPtrArray *errors)
{
    CfsClient *cfs = ops_cfs(join->ops, NULL);
    g_autofree char *vmlist = cfs != NULL ? cfs_read(cfs, ".vmlist", NULL, NULL, NULL) : NULL;
    g_autoptr(JsonObject) list = vmlist != NULL ? q_json_parse_object(vmlist, -1, NULL) : NULL;
    JsonObject *ids = list != NULL ? q_json_object(list, "ids") : NULL;
    bool there = false;

    if (cfs != NULL && cluster_tree_has(cfs, CLUSTER_CONF_PATH, &there, NULL) && there)
        g_ptr_array_add(errors, g_strdup("cluster config '" Q_PVE_DIR "/" CLUSTER_CONF_PATH
                                         "' already exists; to leave that cluster: pvecm leave"));
    if (ids != NULL && json_object_get_size(ids) > 0)
        g_ptr_array_add(errors, g_strdup("this host already contains virtual guests"));
    g_autoptr(GList) vmids = ids != NULL && join->args->force ? json_object_get_members(ids) : NULL;
    for (GList *vmid = vmids; vmid != NULL; vmid = vmid->next)
        ops_warn(join->ops,
                 "the join removes this host's configuration of VM %s; it remains only in the "
                 "backup of the database",
                 (char *)vmid->data);
}

/* A database that is newer than this release is not set aside or replaced. */
static bool
check_database(GError **error)
{
    g_autofree char *refusal = q_file_read_or_empty(Q_CFS_REFUSAL_FILE);

    return *refusal == '\0' || !join_database_exists()
           || q_set_error(error, Q_ERROR_UNSUPPORTED, "%s", refusal);
}

/* What --force does not override. */
static bool
check_harmless(GError **error)
{
    g_autoptr(QuorumStatus) status =
        q_service_running(COROSYNC_SERVICE) ? quorum_status_read(NULL) : NULL;

    if (status != NULL && status->members->len > 1)
        return q_set_error(error, Q_ERROR_BUSY,
                           "this node is a member of a running cluster: run 'pvecm leave' first");
    return cluster_check_no_local_vms(error);
}

/* All complaints at once, as an administrator wants them. */
static bool
check_local(Join *join, GError **error)
{
    g_autoptr(GPtrArray) errors = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *folder = g_get_current_dir();

    if (g_str_has_prefix(folder, Q_PVE_DIR))
        return q_set_error(error, Q_ERROR_INVALID,
                           "the working directory is under " Q_PVE_DIR
                           ", which is about to be replaced; change to another directory");
    if (!check_database(error) || (join->args->force && !check_harmless(error)))
        return false;
    check_files(errors);
    check_tree(join, errors);
    for (int i = 0; i < COROSYNC_LINKS; i++)
        if (join->links[i].addr != NULL && !host_address_is_ours(join->links[i].addr))
            g_ptr_array_add(errors,
                            g_strdup_printf("link%d: cannot use IP '%s', not found on local "
                                            "node!",
                                            i, join->links[i].addr));
    if (errors->len == 0)
        return true;
    GString *text = g_string_new("detected the following error(s):");
    for (guint i = 0; i < errors->len; i++)
        g_string_append_printf(text, "\n* %s", (char *)errors->pdata[i]);
    if (join->args->force) {
        ops_log(join->ops, "%s", text->str);
        ops_log(join->ops, "WARNING : detected error but forced to continue!");
    } else {
        q_set_error(error, Q_ERROR_EXISTS, "%s\nCheck if node may join a cluster failed!",
                    text->str);
    }
    g_string_free(text, TRUE);
    return join->args->force;
}

/* ------------------------------------------------------------------ trust and login */

static bool
ask_yes(const char *question)
{
    char line[16] = "";

    fputs(question, stdout);
    fflush(stdout);
    return fgets(line, sizeof line, stdin) != NULL && strcmp(g_strstrip(line), "yes") == 0;
}

static char *
ask_password(Join *join, GError **error)
{
    g_autofree char *prompt =
        g_strdup_printf("Please enter superuser (root) password for '%s': ", join->args->hostname);
    char line[256] = "";

    if (isatty(STDIN_FILENO))
        return join->ops->host->ask_secret(join->ops->data, prompt, error);
    if (fgets(line, sizeof line, stdin) == NULL) {
        q_set_error(error, Q_ERROR_INVALID,
                    "no password given, neither on a terminal nor on standard "
                    "input");
        return NULL;
    }
    line[strcspn(line, "\n")] = '\0';
    return g_strdup(line);
}

static bool
trust(Join *join, GError **error)
{
    const ClusterJoin *args = join->args;
    g_autofree char *shown = join_client_look(join->client, error);

    if (shown == NULL)
        return false;
    if (args->fingerprint != NULL) {
        join_client_trust(join->client, args->fingerprint);
        return pki_fingerprint_same(shown, args->fingerprint)
               || q_set_error(error, Q_ERROR_DENIED,
                              "'%s' has an unexpected certificate: fingerprint %s, not %s. If the "
                              "cluster has replaced its keys since, as it does when a join is "
                              "undone, get a new token or fingerprint from a member",
                              args->hostname, shown, args->fingerprint);
    }
    g_autofree char *question = g_strdup_printf(
        "The authenticity of host '%s' can't be established.\nX509 SHA256 key fingerprint is %s.\n"
        "Are you sure you want to continue connecting (yes/no)? ",
        args->hostname, shown);
    if (!join->ops->is_cli || !ask_yes(question))
        return q_set_error(error, Q_ERROR_DENIED,
                           "the certificate of '%s', fingerprint %s, was not accepted",
                           args->hostname, shown);
    join_client_trust(join->client, shown);
    return true;
}

/* A member of an older release does not refuse this node. */
static bool
check_releases(Join *join, GError **error)
{
    g_autoptr(JsonNode) answer =
        join_client_call(join->client, "GET", "/cluster/status", NULL, error);
    JsonArray *rows =
        answer != NULL && JSON_NODE_HOLDS_ARRAY(answer) ? json_node_get_array(answer) : NULL;

    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        JsonObject *row = q_json_object_at(rows, i);

        if (row == NULL || !q_json_bool(row, "online", false))
            continue;
        /* Of a node that has just come online, the release may not be known yet. */
        const char *unnamed = q_json_bool(row, "local", false) ? "0.1.0" : "";
        int format = format_version_of(q_json_string(row, "quorate-version", unnamed));
        if (format != 0 && format < FORMAT_VERSION_OLDEST)
            return format_version_check_node(FORMAT_VERSION_OLDEST, q_json_string(row, "name", ""),
                                             format, error);
    }
    return answer != NULL;
}

static bool
login(Join *join, GError **error)
{
    const ClusterJoin *args = join->args;
    g_autofree char *password = NULL;
    int64_t version;

    ops_log(join->ops, "Establishing API connection with host '%s'", args->hostname);
    if (!trust(join, error))
        return false;
    if (args->token != NULL)
        return true;
    password = args->password != NULL ? g_strdup(args->password) : ask_password(join, error);
    if (password == NULL || !join_client_login(join->client, "root@pam", password, error))
        return false;
    ops_log(join->ops, "Login succeeded.");
    ops_log(join->ops, "check cluster join API version");
    g_autoptr(JsonNode) answer =
        join_client_call(join->client, "GET", "/cluster/config/apiversion", NULL, error);
    if (answer == NULL || !check_releases(join, error))
        return false;
    version = JSON_NODE_HOLDS_VALUE(answer) ? json_node_get_int(answer) : 0;
    return version == CLUSTER_JOIN_API
           || q_set_error(error, Q_ERROR_UNSUPPORTED,
                          "'%s' uses version %" G_GINT64_FORMAT
                          " of the join protocol, this node version %d",
                          args->hostname, version, CLUSTER_JOIN_API);
}

JoinClient *
cluster_join_login(Ops *ops, const ClusterJoin *args, GError **error)
{
    g_auto(Join) join = { .ops = ops,
                          .args = args,
                          .client = join_client_new(args->hostname, args->fingerprint) };

    return login(&join, error) ? g_steal_pointer(&join.client) : NULL;
}

/* ------------------------------------------------------------------ the request */

static JsonObject *
request_parameters(Join *join)
{
    const ClusterJoin *args = join->args;
    JsonObject *parameters = json_object_new();

    json_object_set_int_member(parameters, "apiversion", CLUSTER_JOIN_API);
    json_object_set_int_member(parameters, "votes", args->votes);
    json_object_set_int_member(parameters, "now-ms", q_clock_wall_ms());
    json_object_set_int_member(parameters, "probe-port", PROBE_PORT);
    g_autofree char *version = g_strdup_printf("%s+format%d", q_version(), FORMAT_VERSION);
    json_object_set_string_member(parameters, "version", version);
    json_object_set_string_member(parameters, "join-secret", join->state.secret);
    if (args->nodeid > 0)
        json_object_set_int_member(parameters, "nodeid", args->nodeid);
    q_json_set_nonzero(parameters, "force", (bool)args->force);
    q_json_set_nonzero(parameters, "replace", args->replace);
    q_json_set_nonzero(parameters, "dry-run", (bool)args->dry_run);
    q_json_set_optional(parameters, "new_node_ip", join->own_ip);
    for (int i = 0; i < COROSYNC_LINKS; i++) {
        g_autofree char *name = g_strdup_printf("link%d", i);
        q_json_set_optional(parameters, name, join->links[i].addr);
    }
    if (args->token != NULL) {
        json_object_set_string_member(parameters, "node", join->ops->node);
        json_object_set_string_member(parameters, "token", args->token);
    }
    return parameters;
}

/* What the cluster holds against it, a line each: errors with "!", warnings with "*". */
static void
set_refusal(GError **error, const GError *why)
{
    const GPtrArray *blames = why != NULL ? q_error_blames(why) : NULL;
    g_autoptr(GString) text = g_string_new(why != NULL ? why->message : "invalid response");

    for (guint i = 0; blames != NULL && i + 1 < blames->len; i += 2) {
        const char *name = blames->pdata[i], *complaint = blames->pdata[i + 1];
        if (g_str_has_prefix(name, "warning"))
            g_string_append_printf(text, "\n* %s", complaint);
        else if (g_str_has_prefix(name, "error"))
            g_string_append_printf(text, "\n! %s", complaint);
        else if (g_str_equal(complaint, OPS_UNKNOWN_PARAMETER))
            g_string_append_printf(
                text, "\n! its version has no --%s: upgrade it, or join through an upgraded member",
                name);
        else
            g_string_append_printf(text, "\n! %s: %s", name, complaint);
    }
    q_wrap_error(error, why, why != NULL && why->domain == Q_ERROR ? (QError)why->code : Q_ERROR_IO,
                 "An error occurred on the cluster node: %s\nCluster join aborted!", text->str);
}

static JsonObject *
request_addition(Join *join, GError **error)
{
    g_autofree char *path = join->args->token != NULL
                                ? g_strdup("/cluster/config/token-join")
                                : g_strdup_printf("/cluster/config/nodes/%s", join->ops->node);
    const char *addresses[COROSYNC_LINKS] = { NULL };
    g_autoptr(GError) why = NULL;

    if (join->own_ip != NULL)
        ops_log(join->ops,
                "No cluster network links passed explicitly, fallback to local node IP '%s'",
                join->own_ip);
    if (join->args->replace)
        ops_log(join->ops, "Request to take the place of node '%s'", join->ops->node);
    else
        ops_log(join->ops, "Request addition of this node");
    for (int i = 0; i < COROSYNC_LINKS; i++)
        addresses[i] = join->links[i].addr;
    if (join->own_ip != NULL)
        addresses[0] = join->own_ip;
    g_autoptr(ProbeEcho) echo = probe_echo_start(addresses, COROSYNC_LINKS);
    g_autoptr(JsonObject) parameters = request_parameters(join);
    g_autoptr(JsonNode) answer = join_client_call(join->client, "POST", path, parameters, &why);
    if (answer != NULL && JSON_NODE_HOLDS_OBJECT(answer))
        return json_node_dup_object(answer);
    set_refusal(error, why);
    return NULL;
}

static unsigned char *
answer_key(JsonObject *answer, gsize *length)
{
    const char *base64 = q_json_string(answer, "corosync_authkey_base64", NULL);
    const char *text = q_json_string(answer, "corosync_authkey", "");
    GByteArray *key;

    if (base64 != NULL)
        return g_base64_decode(base64, length);
    key = g_byte_array_new();
    for (const char *p = text; *p != '\0'; p = g_utf8_next_char(p)) {
        guint8 byte = (guint8)g_utf8_get_char(p);
        g_byte_array_append(key, &byte, 1);
    }
    *length = key->len;
    return g_byte_array_free(key, FALSE);
}

/* They must not change the status of a task, which scripts compare with "OK". */
static void
log_preflight(Ops *ops, JsonObject *answer)
{
    JsonObject *report = answer != NULL ? q_json_object(answer, "preflight") : NULL;
    JsonArray *warnings = report != NULL ? q_json_array(report, "warnings") : NULL;

    for (guint i = 0; warnings != NULL && i < json_array_get_length(warnings); i++) {
        if (ops->is_task)
            ops_log(ops, "%s", q_json_string_at(warnings, i));
        else
            ops_warn(ops, "%s", q_json_string_at(warnings, i));
    }
}

static bool
install(Join *join, JsonObject *answer, GError **error)
{
    const char *text = q_json_string(answer, "corosync_conf", "");
    JsonArray *warnings = q_json_array(answer, "warnings");
    gsize length = 0;
    g_autofree unsigned char *key = answer_key(answer, &length);

    for (guint i = 0; warnings != NULL && i < json_array_get_length(warnings); i++)
        ops_warn(join->ops, "%s", q_json_string_at(warnings, i));
    if (!corosync_conf_check_change(NULL, text, join->ops->node, NULL, error))
        return false;
    if (length < 128)
        return q_set_error(error, Q_ERROR_IO, "the cluster node sent no Corosync key");
    if (!cluster_check_no_local_vms(error)) /* one may have started during the login */
        return false;
    ops_log(join->ops, "Join request OK, finishing setup locally");
    return join_install_files(&join->state, key, length, text, error)
           && join_swap_database(&join->state, ops_say, join->ops, error)
           && join_start_services(error);
}

/* ------------------------------------------------------------------ the wait, and the vote */

/* Links without contact, for who wonders why there is no quorum. */
static char *
missing_links(void)
{
    g_autoptr(QuorumStatus) status = quorum_status_read(NULL);

    if (status == NULL)
        return g_strdup("corosync does not respond");
    if (status->remarks->len == 0)
        return g_strdup("all links are connected");
    g_ptr_array_add(status->remarks, NULL);
    return g_strjoinv("; ", (char **)status->remarks->pdata);
}

/* Whoever joined meanwhile has changed the cluster's file; with an older one Corosync stays out. */
static void
follow_cluster(Join *join)
{

    g_autofree char *text = q_file_read(COROSYNC_CONF_FILE, CONF_MAX, NULL, NULL);
    g_autoptr(GError) why = NULL;

    g_autofree char *fresh = cluster_join_request(&join->state, "/cluster/config/join-conf", NULL);
    if (fresh == NULL || text == NULL
        || !corosync_conf_check_change(text, fresh, join->state.node, NULL, NULL))
        return;
    ops_log(join->ops, "corosync.conf has changed meanwhile: restarting corosync");
    if (!q_file_write_atomic(COROSYNC_CONF_FILE, fresh, strlen(fresh), 0644, &why)
        || !q_service_restart(COROSYNC_SERVICE, &why))
        ops_warn(join->ops, "%s", why->message);
}

static bool
wait_quorum(Join *join, GError **error)
{
    int64_t deadline = q_clock_mono_ms() + JOIN_QUORUM_MS;

    while (true) {
        g_autoptr(GError) why = NULL;
        if (cluster_wait_quorum(JOIN_LOOK_MS, &why))
            return true;
        if (q_clock_mono_ms() >= deadline) {
            g_autofree char *links = missing_links();
            return q_set_error(error, Q_ERROR_NO_QUORUM, "no quorum within %d s: %s (%s)",
                               JOIN_QUORUM_MS / 1000, q_error_quote(why), links);
        }
        follow_cluster(join);
    }
}

static bool
wait_and_vote(Join *join, GError **error)
{
    ops_log_begin(join->ops, "waiting for quorum...");
    if (!wait_quorum(join, error))
        return false;
    ops_log_end(join->ops, "OK");
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", error);
    return cfs != NULL && join_state_enter(&join->state, JOIN_VOTE, error)
           && cluster_give_vote(cfs, join->ops->node, error);
}

static bool
is_counted(const Join *join)
{
    g_autoptr(QuorumStatus) status = quorum_status_read(NULL);

    for (guint i = 0; status != NULL && i < status->members->len; i++) {
        const QuorumMember *member = &g_array_index(status->members, QuorumMember, i);
        if (member->local)
            return member->votes >= join->args->votes;
    }
    return false;
}

/* Corosync learns of the vote by a reload. Until then `pvecm status` shows none, and the loss of
 * another node could cost a quorum that whoever has just added this one counts on. */
static void
wait_counted(Join *join)
{
    QWait wait = q_wait_begin(JOIN_COUNTED_MS, JOIN_COUNTED_POLL_MS);

    while (!is_counted(join)) {
        if (!q_wait_pause(&wait, NULL)) {
            ops_warn(join->ops, "Corosync does not count this node's vote yet; if 'pvecm status' "
                                "continues to show that, run 'corosync-cfgtool -R'");
            return;
        }
    }
}

/* ------------------------------------------------------------------ taking it back */

char *
cluster_join_request(const JoinState *state, const char *path, GError **error)
{
    g_autoptr(JoinClient) client = join_client_new(state->host, state->fingerprint);
    g_autoptr(JsonObject) parameters = json_object_new();

    json_object_set_string_member(parameters, "node", state->node);
    json_object_set_string_member(parameters, "join-secret", state->secret);
    g_autoptr(JsonNode) answer = join_client_call(client, "POST", path, parameters, error);
    if (answer != NULL && json_node_get_value_type(answer) != G_TYPE_STRING) {
        q_set_error(error, Q_ERROR_IO, "unexpected response to %s", path);
        return NULL;
    }
    return answer != NULL ? json_node_dup_string(answer) : NULL;
}

static bool
finish(Ops *ops, JoinState *state, GError **error)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", error);
    const ClusterCertsOptions certs = { .say = ops_say, .data = ops };

    return cfs != NULL && cluster_certs_ensure(cfs, ops->node, &certs, error)
           && join_finish(state, certs.say, certs.data, error);
}

static JoinRecordAge
record_age(const JoinState *state)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);

    return join_record_age(state, cfs);
}

bool
cluster_record_check(const JoinState *state, bool dry_run, bool *is_obsolete, GError **error)
{
    JoinRecordAge age = record_age(state);

    if (age == JOIN_RECORD_UNDECIDED && !dry_run && q_service_start(CFSD_SERVICE, NULL))
        age = record_age(state);
    if (!check_database(error))
        return false;
    *is_obsolete = age == JOIN_RECORD_OBSOLETE;
    return age != JOIN_RECORD_UNDECIDED
           || q_set_error(error, Q_ERROR_UNREACHABLE,
                          "cannot check which cluster this node is in: run 'systemctl start "
                          "quorate-cfsd', and repeat the command");
}

bool
cluster_record_discard(Ops *ops, JoinState *state, GError **error)
{
    bool has_key = access(COROSYNC_KEY_FILE, F_OK) == 0;

    if (*state->host != '\0')
        g_free(cluster_join_request(state, "/cluster/config/join-undo", NULL));
    /* The interrupted command, or its undo, may have stopped the services. */
    if ((has_key && (state->had_corosync || state->leaves)
         && !q_service_start(COROSYNC_SERVICE, error))
        || !q_service_start(CFSD_SERVICE, error) || !join_finish(state, ops_say, ops, error))
        return false;
    ops_log(ops, "this node has been set up again since that %s: its configuration stays",
            state->leaves ? "leave" : "join");
    return true;
}

/* Whether the database is one that this node has filled by itself, after the administrator has
 * cleared it. A database that only the cluster has written to has corosync.conf, or nothing yet. */
static bool
may_have_own_database(void)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);
    bool has_conf = false, has_nodes = false;

    if (cfs == NULL || !cluster_tree_has(cfs, CLUSTER_CONF_PATH, &has_conf, NULL)
        || !cluster_tree_has(cfs, "nodes", &has_nodes, NULL))
        return true;
    return has_nodes && !has_conf;
}

/**
 * Both sides as they were before. While our vote may have been given, only the cluster can tell,
 * and if it has been, the join is completed instead.
 * @is_former: an earlier command began the join, so the node may have been used since
 */
static bool
undo(Join *join, bool is_former, GError **error)
{
    g_autoptr(GError) why = NULL;
    bool voted = join->state.step == JOIN_VOTE, is_obsolete = false;
    g_autofree char *said = NULL;

    if (is_former && !cluster_record_check(&join->state, false, &is_obsolete, error))
        return false;
    if (is_obsolete)
        return cluster_record_discard(join->ops, &join->state, error);
    if (join->state.leaves)
        return q_set_error(error, Q_ERROR_BUSY, UNFINISHED_LEAVE);
    if (join->state.step == JOIN_DATABASE && !cluster_check_no_local_vms(error))
        return false;
    bool has_received = join->state.step >= JOIN_FILES;
    bool keeps_database = is_former && may_have_own_database();
    if (!voted && !join_stop_services(&join->state, error))
        return false;
    said = cluster_join_request(&join->state, "/cluster/config/join-undo", &why);
    if (said == NULL && voted)
        return q_wrap_error(error, why, Q_ERROR_UNREACHABLE,
                            "cannot determine whether this node already has its vote, because '%s' "
                            "does not respond: %s; try again: pvecm add --abort",
                            join->state.host, why->message);
    if (g_strcmp0(said, "member") == 0
        && join->state.step >= (join->state.may_replace ? JOIN_VOTE : JOIN_DATABASE)) {
        ops_log(join->ops, "this node is already a voting member: completing the join");
        return join_start_services(error) && cluster_wait_quorum(JOIN_QUORUM_MS, error)
               && finish(join->ops, &join->state, error);
    }
    if (voted
        && (!join_state_enter(&join->state, JOIN_DATABASE, error)
            || !cluster_check_no_local_vms(error) || !join_stop_services(&join->state, error)))
        return false;
    if ((keeps_database && !join_back_up_new_database(&join->state, ops_say, join->ops, error))
        || !join_undo_files(&join->state, error) || !join_state_end(error))
        return false;
    if (said == NULL)
        ops_log(join->ops,
                "cannot remove this node's entry on '%s': %s; it expires within 10 minutes",
                join->state.host, why->message);
    if (has_received)
        ops_log(join->ops, "deleted the keys and the configuration that this host had received");
    if (g_strcmp0(said, "removed") == 0)
        rotation_follow_at(join->ops, join->state.host);
    ops_log(join->ops, "the join is undone: this node is as it was before");
    return true;
}

/* A dry run goes on only if there is nothing to undo. */
static bool
check_former(Join *join, GError **error)
{
    bool is_obsolete = false;

    if (!cluster_record_check(&join->state, true, &is_obsolete, error))
        return false;
    if (is_obsolete) {
        join->state.step = JOIN_NONE;
        return true;
    }
    if (join->state.leaves)
        return q_set_error(error, Q_ERROR_BUSY, UNFINISHED_LEAVE);
    return q_set_error(error, Q_ERROR_BUSY,
                       "a join to '%s' was interrupted: undo it first with 'pvecm add --abort'",
                       join->state.host);
}

static bool
undo_former(Join *join, GError **error)
{
    if (!join_state_load(&join->state, error))
        return false;
    if (join->state.step == JOIN_NONE)
        return true;
    if (join->args->dry_run)
        return check_former(join, error);
    ops_log(join->ops, "undoing an interrupted join to '%s'", join->state.host);
    if (!undo(join, true, error))
        return false;
    join->state.step = JOIN_NONE;
    return true;
}

/* A replacement at the old addresses has its votes from the start. Once it has the cluster's tree,
 * it works as a member. */
static bool
is_working_replacement(CfsClient *cfs, const JoinState *state)
{
    g_autofree char *pending = cluster_tree_text(cfs, JOIN_PENDING_FILE, NULL, NULL);
    g_autofree char *previous = join_pending_field(pending, state->node, JOIN_PENDING_REPLACES);

    return previous != NULL && join_pending_knows(pending, state->node, state->secret);
}

bool
cluster_join_resume(const char *node, GError **error)
{
    g_auto(JoinState) state = { 0 };
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, 0, NULL);

    if (lock == NULL) /* it is not interrupted */
        return true;
    if (!join_state_load(&state, error))
        return false;
    if (state.step < JOIN_DATABASE)
        return true;
    g_autoptr(CfsClient) cfs = cfs_client_connect("apid", error);
    g_autoptr(GError) why = NULL;
    if (cfs == NULL)
        return false;
    if (state.step != JOIN_VOTE && !is_working_replacement(cfs, &state))
        return true;
    JoinRecordAge age = join_record_age(&state, cfs);
    Ops quiet = { .node = node };
    if (age != JOIN_RECORD_CURRENT)
        return age == JOIN_RECORD_UNDECIDED || finish(&quiet, &state, error);
    if (!join_state_enter(&state, JOIN_VOTE, error))
        return false;
    if (!cluster_give_vote(cfs, node, &why) && !g_error_matches(why, Q_ERROR, Q_ERROR_NOT_FOUND)) {
        return q_propagate_error(error, &why);
    }
    return finish(&quiet, &state, error);
}

/* ------------------------------------------------------------------ the whole */

static bool
prepare_join(Join *join, GError **error)
{
    const ClusterJoin *args = join->args;
    int links = cluster_parse_links(args->link, join->links, error);

    if (links < 0)
        return false;
    if (!cluster_check_own_name(join->ops, error))
        return false;
    if (links == 0) {
        join->own_ip = host_address_of(join->ops->node, error);
        if (join->own_ip == NULL)
            return false;
    }
    join->client = join_client_new(args->hostname, args->fingerprint);
    return true;
}

static bool
carry_out(Join *join, GError **error)
{
    g_autofree char *shown = NULL;

    if (!prepare_join(join, error) || !check_local(join, error) || !login(join, error))
        return false;
    shown = join_client_look(join->client, error);
    if (shown == NULL)
        return false;
    join_state_clear(&join->state);
    join->state = (JoinState){ .host = g_strdup(join->args->hostname),
                               .fingerprint = g_steal_pointer(&shown),
                               .node = g_strdup(join->ops->node),
                               .secret = join_secret_new(),
                               .may_replace = join->args->replace || join->args->force };
    join_record_note_origin(&join->state, ops_cfs(join->ops, NULL));
    if (!join->args->dry_run && !join_state_enter(&join->state, JOIN_REQUEST, error))
        return false;
    g_autoptr(JsonObject) answer = request_addition(join, error);
    log_preflight(join->ops, answer);
    if (answer != NULL && join->args->storage_cfg != NULL) {
        g_free(*join->args->storage_cfg);
        *join->args->storage_cfg = g_strdup(q_json_string(answer, "storage_cfg", NULL));
    }
    return answer != NULL
           && (join->args->dry_run || (install(join, answer, error) && wait_and_vote(join, error)));
}

/* The pools may have survived the system disk, which had the list. */
static void
find_diverged_data(void)
{
    g_autoptr(CfsClient) cfs = cfs_client_connect("pvecm", NULL);
    g_autoptr(StorageSet) set = cfs != NULL ? storage_set_read(cfs, NULL) : NULL;

    if (set != NULL)
        diverged_find(set, cfs);
}

bool
cluster_join(Ops *ops, const ClusterJoin *args, GError **error)
{
    g_auto(Join) join = { .ops = ops, .args = args };
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);
    g_autoptr(GError) why = NULL;

    if (lock == NULL || !undo_former(&join, error))
        return false;
    if (carry_out(&join, &why)) {
        if (args->dry_run) {
            ops_log(ops, "dry run: node '%s' can %s; nothing was changed", ops->node,
                    args->replace ? "be replaced by this host" : "join the cluster");
            return true;
        }
        if (!finish(ops, &join.state, &why)) /* a member for good: apid tries again */
            ops_warn(ops, "%s", why->message);
        wait_counted(&join);
        if (args->replace || args->force)
            find_diverged_data();
        cluster_warn_single_link(ops);
        ops_log(ops, "successfully added node '%s' to cluster.", ops->node);
        return true;
    }
    if (join.state.step != JOIN_NONE) {
        g_autoptr(GError) worse = NULL;
        if (!undo(&join, false, &worse))
            q_prefix_error(&why, "%s; then: ", worse->message);
    }
    return q_propagate_error(error, &why);
}

bool
cluster_join_abort(Ops *ops, const ClusterJoin *args, GError **error)
{
    g_auto(Join) join = { .ops = ops, .args = args };
    g_autoptr(QFileLock) lock = q_file_lock(PVECM_LOCK_FILE, PVECM_LOCK_WAIT_MS, error);

    if (lock == NULL || !join_state_load(&join.state, error))
        return false;
    if (join.state.step == JOIN_NONE)
        return q_set_error(error, Q_ERROR_NOT_FOUND, "there is no interrupted join on this node");
    if (args->dry_run) {
        bool is_obsolete = false;

        if (!cluster_record_check(&join.state, true, &is_obsolete, error))
            return false;
        if (join.state.leaves && !is_obsolete)
            return q_set_error(error, Q_ERROR_BUSY, UNFINISHED_LEAVE);
        if (join.state.leaves)
            ops_log(ops, "dry run: would only delete the record of an earlier leave");
        else
            ops_log(ops, "dry run: would %s the join to '%s'",
                    is_obsolete ? "only delete the record of" : "undo", join.state.host);
        return true;
    }
    return undo(&join, true, error);
}
