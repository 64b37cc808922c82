#include "api/access/methods.h"
#include <string.h>
#include <syslog.h>
#include "access/console.h"
#include "access/keys.h"
#include "access/login.h"
#include "access/sessions.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "api/call.h"
#include "api/cluster/options.h"
#include "api/index.h"
#include "base/sorted.h"
#include "base/string_list.h"
#include "cfs/client/cluster_version.h"
#include "sys/clock.h"

/* ------------------------------------------------------------------ GET /access */

const ApiMethod api_access_index = {
    API_INDEX("/access", api_index_subdirs),
    .doc = "Directory index of access control.",
    .access = "all",
};

/* ------------------------------------------------------------------ what a page may offer */

GPtrArray *
access_paths(const UserCfg *cfg)
{
    static const char *const always[] = { "/",     "/access", "/access/groups", "/nodes",
                                          "/pool", "/sdn",    "/storage",       "/vms" };
    g_autoptr(GHashTable) set = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GPtrArray) acl = q_sorted_keys(cfg->acl);
    g_autoptr(GPtrArray) pools = q_sorted_keys(cfg->pools);

    for (size_t i = 0; i < G_N_ELEMENTS(always); i++) {
        g_hash_table_add(set, g_strdup(always[i]));
    }
    for (guint i = 0; i < acl->len; i++) {
        g_hash_table_add(set, g_strdup(acl->pdata[i]));
    }
    for (guint i = 0; i < pools->len; i++) {
        const AccessPool *pool = g_hash_table_lookup(cfg->pools, pools->pdata[i]);
        g_autoptr(GPtrArray) vms = q_sorted_keys(pool->vms);
        g_autoptr(GPtrArray) storages = q_sorted_keys(pool->storages);
        for (guint v = 0; v < vms->len; v++) {
            g_hash_table_add(set, g_strdup_printf("/vms/%s", (const char *)vms->pdata[v]));
        }
        for (guint s = 0; s < storages->len; s++) {
            g_hash_table_add(set, g_strdup_printf("/storage/%s", (const char *)storages->pdata[s]));
        }
    }
    g_autoptr(GPtrArray) sorted = q_sorted_keys(set);
    return q_strings_copy(sorted);
}

/* clang-format off */
static const struct {
    const char *area;
    const char *head;        /* of the paths; NULL: "/" alone */
    const char *prefixes[3]; /* of the privileges */
} areas[] = {
    { "vms",     "/vms",     { "VM." } },
    { "access",  "/access",  { "User.", "Group." } },
    { "storage", "/storage", { "Datastore." } },
    { "nodes",   "/nodes",   { "Sys." } },
    { "sdn",     "/sdn",     { "SDN." } },
    { "mapping", "/mapping", { "Mapping." } },
    { "dc",      NULL,       { "Sys.Audit", "Sys.Modify", "SDN." } },
};
/* clang-format on */

static bool
concerns(size_t area, const char *path, const char *privilege)
{
    const char *head = areas[area].head;
    bool pool = g_str_has_prefix(path, "/pool");
    bool pool_area =
        strcmp(areas[area].area, "vms") == 0 || strcmp(areas[area].area, "storage") == 0;

    if (head == NULL
            ? strcmp(path, "/") != 0
            : strcmp(path, "/") != 0 && !g_str_has_prefix(path, head) && !(pool && pool_area)) {
        return false;
    }
    if (strcmp(privilege, "Permissions.Modify") == 0) {
        return head != NULL && !pool;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(areas[area].prefixes); i++) {
        if (areas[area].prefixes[i] != NULL
            && g_str_has_prefix(privilege, areas[area].prefixes[i])) {
            return true;
        }
    }
    return false;
}

JsonObject *
access_capabilities(const UserCfg *cfg, const char *user)
{
    JsonObject *capabilities = json_object_new();
    g_autoptr(GPtrArray) paths = access_paths(cfg);

    for (size_t a = 0; a < G_N_ELEMENTS(areas); a++) {
        JsonObject *held = json_object_new();
        for (guint p = 0; p < paths->len; p++) {
            g_autoptr(GHashTable) there = access_privileges_on(cfg, user, paths->pdata[p]);
            g_autoptr(GPtrArray) names = q_sorted_keys(there);
            for (guint n = 0; n < names->len; n++) {
                if (concerns(a, paths->pdata[p], names->pdata[n])) {
                    json_object_set_int_member(held, names->pdata[n], 1);
                }
            }
        }
        json_object_set_object_member(capabilities, areas[a].area, held);
    }
    return capabilities;
}

/* ------------------------------------------------------------------ /access/ticket */

typedef struct {
    char *username, *realm, *password, *otp, *tfa_challenge, *path;
    char **privs;
    bool new_format;
} TicketArgs;

static const ApiParam ticket_params[] = {
    API_PARAM(TicketArgs, username, API_STRING, .doc = "User, with or without @realm.",
              .max_length = 64),
    API_PARAM(TicketArgs, realm, API_STRING, .optional = true, .format = "pve-realm",
              .max_length = 32, .doc = "Realm, if not in the user name."),
    API_PARAM(TicketArgs, password, API_STRING, .secret = true, .doc = "Password, or a ticket."),
    API_PARAM(TicketArgs, otp, API_STRING, .optional = true, .secret = true,
              .doc = "One-time password of a second factor."),
    API_PARAM(TicketArgs, tfa_challenge, API_STRING, API_NAME("tfa-challenge"), .optional = true,
              .secret = true, .doc = "The partial ticket that the second factor completes."),
    API_PARAM(TicketArgs, path, API_STRING, .optional = true, .max_length = 64, .requires = "privs",
              .doc = "Only check whether the user holds these privileges here."),
    API_PARAM(TicketArgs, privs, API_LIST, .optional = true, .max_length = 64, .requires = "path",
              .format = "pve-priv-list", .doc = "Privileges to check."),
    API_PARAM(TicketArgs, new_format, API_BOOLEAN, API_NAME("new-format"), .optional = true,
              .def = "1", .doc = "Ignored: only the new format exists."),
    { 0 },
};

/* With a CSRF token, which opens nothing alone: clients read it before they look at NeedTFA. */
static JsonNode *
half_answer(const char *user, const char *half, GError **error)
{
    g_autofree char *secret = keys_csrf_secret(error);

    if (secret == NULL) {
        return NULL;
    }
    g_autofree char *csrf = csrf_token(secret, user, q_clock_wall_s());
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "CSRFPreventionToken", csrf);
    json_object_set_string_member(answer, "username", user);
    json_object_set_string_member(answer, "ticket", half);
    json_object_set_int_member(answer, "NeedTFA", 1);
    return q_json_node_object(answer);
}

JsonNode *
access_login_answer(ApiCall *call, const char *user, const char *password, GError **error)
{
    static const char *const audit[] = { "Sys.Audit", NULL };
    CfsClient *cfs = api_cfs(call, NULL);
    g_autofree char *ticket = login_ticket(cfs, user, password, error);
    g_autofree char *secret = ticket != NULL ? keys_csrf_secret(error) : NULL;
    g_autoptr(UserCfg) cfg = users_read();

    if (secret == NULL) {
        return NULL;
    }
    g_autofree char *csrf = csrf_token(secret, user, q_clock_wall_s());
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "username", user);
    json_object_set_object_member(answer, "cap", access_capabilities(cfg, user));
    json_object_set_string_member(answer, "ticket", ticket);
    json_object_set_string_member(answer, "CSRFPreventionToken", csrf);
    if (cfs != NULL) {
        g_autofree char *line = g_strdup_printf("successful auth for user '%s'", user);
        cfs_log(cfs, LOG_INFO, "pvedaemon", user, line);
    }
    if (cfs != NULL && *cfs_client_cluster(cfs) != '\0'
        && access_holds(cfg, user, "/", audit, false)) {
        json_object_set_string_member(answer, "clustername", cfs_client_cluster(cfs));
    }
    return q_json_node_object(answer);
}

static JsonNode *
ticket_run(ApiCall *call, const void *data, GError **error)
{
    const TicketArgs *args = data;
    LoginRequest request = { .username = args->username,
                             .realm = args->realm,
                             .password = args->password,
                             .otp = args->otp,
                             .half = args->tfa_challenge,
                             .client = call->client };
    g_autofree char *user = NULL, *half = NULL;

    if (!login_check(&request, &user, &half, error)) {
        return NULL;
    }
    if (half != NULL) {
        return half_answer(user, half, error);
    }
    if (args->path == NULL) {
        return access_login_answer(call, user, args->password, error);
    }
    g_autoptr(UserCfg) cfg = users_read();
    if (!access_holds(cfg, user, args->path, (const char *const *)args->privs, false)) {
        /* It is answered like a failed login, and is none. */
        q_set_error(error, Q_ERROR_DENIED, LOGIN_REFUSED);
        q_error_set_http_status(*error, 401);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    json_object_set_string_member(answer, "username", user);
    json_object_set_object_member(answer, "cap", access_capabilities(cfg, user));
    return q_json_node_object(answer);
}

static const ApiColumn ticket_columns[] = {
    { "CSRFPreventionToken", API_STRING, .optional = true,
      .doc = "CSRF token for write requests." },
    { "NeedTFA", API_INTEGER, .optional = true,
      .doc = "A second factor is required: pass the ticket as tfa-challenge." },
    { "clustername", API_STRING, .optional = true, .doc = "Name of the cluster." },
    { "ticket", API_STRING, .optional = true, .doc = "For the cookie PVEAuthCookie." },
    { "username", API_STRING, .doc = "User with realm." },
    { 0 },
};

const ApiMethod api_access_ticket_create = {
    .verb = API_POST,
    .path = "/access/ticket",
    .doc = "Log in.",
    .params = ticket_params,
    .returns = API_OBJECT,
    .columns = ticket_columns,
    .access = "world+",
    .no_token = true,
    .as_root = true,
    .run = ticket_run,
};

static JsonNode *
ticket_get_run(ApiCall *call, const void *args, GError **error)
{
    return q_json_node_null();
}

const ApiMethod api_access_ticket_get = {
    .verb = API_GET,
    .path = "/access/ticket",
    .doc = "Does nothing; lets a login page check the connection.",
    .access = "world",
    .run = ticket_get_run,
};

/* Strangers get this. The node's name they have from its certificate anyway. */
static JsonNode *
greeting_run(ApiCall *call, const void *args, GError **error)
{
    static const char *const told[] = { "consent-text", "language" };
    CfsClient *cfs = api_cfs(call, NULL);
    g_autoptr(JsonObject) options = cfs != NULL ? datacenter_read(cfs, NULL) : NULL;
    JsonObject *answer = json_object_new();

    json_object_set_string_member(answer, "node", call->node);
    json_object_set_int_member(answer, "quorate", cfs != NULL && cfs_quorate(cfs, NULL));
    for (size_t i = 0; options != NULL && i < G_N_ELEMENTS(told); i++) {
        if (json_object_has_member(options, told[i])) {
            json_object_set_member(answer, told[i], json_object_dup_member(options, told[i]));
        }
    }
    return q_json_node_object(answer);
}

const ApiMethod api_access_greeting = {
    .verb = API_GET,
    .path = "/access/ticket",
    .doc = "What the login page shows.",
    .returns = API_OBJECT,
    .access = "world",
    .run = greeting_run,
};

/* An expired ticket is enough, because a copy of it may have been renewed. */
static JsonNode *
ticket_delete_run(ApiCall *call, const void *args, GError **error)
{
    const Ticket *ticket = api_ticket(call);
    g_autoptr(GError) cause = NULL;

    if (ticket == NULL || strcmp(ticket->kind, "PVE") != 0) {
        return q_json_node_null();
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(ClusterVersion) cluster = cfs != NULL ? cluster_version_read(cfs, error) : NULL;
    if (cluster == NULL) {
        return NULL;
    }
    if (!keys_have_signed(ticket)) {
        return keys_are_readable(error) ? q_json_node_null() : NULL;
    }
    if (!cluster_version_check(cluster, SESSIONS_SINCE, "ending a session's tickets", &cause)) {
        api_caution(call, cause->message);
        return q_json_node_null();
    }
    sessions_end(ticket);
    if (!sessions_publish(cfs, &cause)) {
        g_autofree char *text =
            g_strdup_printf("the session has ended on %s, and ends on the other nodes later: %s",
                            call->node, cause->message);
        api_caution(call, text);
    }
    return q_json_node_null();
}

const ApiMethod api_access_ticket_delete = {
    .verb = API_DELETE,
    .path = "/access/ticket",
    .doc = "Log out: end the session's tickets and consoles on all nodes.",
    .access = "world",
    .as_root = true,
    .run = ticket_delete_run,
};

/* ------------------------------------------------------------------ POST /access/vncticket */

typedef struct {
    char *authid, *path, *vncticket;
    char **privs;
    int64_t port;
} VncTicketArgs;

static const ApiParam vncticket_params[] = {
    API_PARAM(VncTicketArgs, authid, API_STRING, .max_length = 64,
              .doc = "User or token that the ticket was issued to."),
    API_PARAM(VncTicketArgs, path, API_STRING, .max_length = 64, .doc = "ACL path of the console."),
    API_PARAM(VncTicketArgs, port, API_INTEGER, .optional = true,
              .doc = "Port that the ticket opens."),
    API_PARAM(VncTicketArgs, privs, API_LIST, .max_length = 64, .format = "pve-priv-list",
              .doc = "Required privileges."),
    API_PARAM(VncTicketArgs, vncticket, API_STRING, .secret = true, .doc = "The ticket."),
    { 0 },
};

static JsonNode *
vncticket_run(ApiCall *call, const void *data, GError **error)
{
    const VncTicketArgs *args = data;
    g_autoptr(UserCfg) cfg = users_read();

    if (!access_check_user(cfg, args->authid, q_clock_wall_s(), NULL)
        || !console_ticket_check(args->vncticket, args->authid, args->path, args->port, NULL)
        || !access_holds(cfg, args->authid, args->path, (const char *const *)args->privs, false)) {
        q_set_error(error, Q_ERROR_UNAUTHENTICATED, LOGIN_REFUSED);
        q_error_add_reason(error, Q_REASON_LOGIN_REFUSED);
        return NULL;
    }
    return q_json_node_null();
}

const ApiMethod api_access_vncticket = {
    .verb = API_POST,
    .path = "/access/vncticket",
    .doc = "Check a console's ticket.",
    .params = vncticket_params,
    .access = "world+",
    .as_root = true,
    .run = vncticket_run,
};

/* ------------------------------------------------------------------ GET /access/permissions */

typedef struct {
    char *path, *userid;
} PermissionArgs;

static const ApiParam permission_params[] = {
    API_PARAM(PermissionArgs, path, API_STRING, .optional = true, .doc = "Only this path."),
    API_PARAM(PermissionArgs, userid, API_STRING, .optional = true,
              .pattern = "[^\\s:/]+@[A-Za-z][A-Za-z0-9._-]+(![A-Za-z][A-Za-z0-9._-]+)?",
              .doc = "Another user or token."),
    { 0 },
};

static void
put_permissions(JsonObject *answer, const UserCfg *cfg, const char *user, const char *path)
{
    g_autoptr(GHashTable) held = access_privileges_on(cfg, user, path);
    g_autoptr(GPtrArray) names = q_sorted_keys(held);
    JsonObject *privileges = json_object_new();

    for (guint i = 0; i < names->len; i++) {
        json_object_set_int_member(privileges, names->pdata[i],
                                   GPOINTER_TO_INT(g_hash_table_lookup(held, names->pdata[i])));
    }
    if (names->len > 0) {
        json_object_set_object_member(answer, path, privileges);
    } else {
        json_object_unref(privileges);
    }
}

static JsonNode *
permissions_run(ApiCall *call, const void *data, GError **error)
{
    const PermissionArgs *args = data;
    const char *user = args->userid != NULL ? args->userid : call->user;
    g_autoptr(UserCfg) cfg = users_read();

    if (!access_is_own(user, call->user) && !api_may(call, "/access", "Sys.Audit")) {
        q_set_error(error, Q_ERROR_DENIED, "Permission check failed (/access, Sys.Audit)");
        return NULL;
    }
    g_autofree char *one = args->path != NULL ? access_path(args->path) : NULL;
    if (args->path != NULL && one == NULL) {
        api_blame(error, "path", "no such path: '%s'", args->path);
        return NULL;
    }
    JsonObject *answer = json_object_new();
    if (one != NULL) {
        put_permissions(answer, cfg, user, one);
    } else {
        g_autoptr(GPtrArray) paths = access_paths(cfg);
        for (guint i = 0; i < paths->len; i++) {
            put_permissions(answer, cfg, user, paths->pdata[i]);
        }
    }
    return q_json_node_object(answer);
}

const ApiMethod api_access_permissions = {
    .verb = API_GET,
    .path = "/access/permissions",
    .doc = "A user's effective privileges by path; 1 means that they propagate.",
    .params = permission_params,
    .returns = API_OBJECT,
    .access = "all+",
    .run = permissions_run,
};

const ApiMethod *const api_access_methods[] = {
    &api_access_index,
    &api_access_ticket_get,
    &api_access_ticket_create,
    &api_access_ticket_delete,
    &api_access_vncticket,
    &api_access_password,
    &api_access_permissions,
    &api_access_openid_index,
    &api_access_openid_begin,
    &api_access_openid_login,
    API_SECTION_METHODS(api_access_realms),
    &api_access_domain_sync,
    &api_access_users,
    &api_access_user_create,
    &api_access_user_read,
    &api_access_user_update,
    &api_access_user_delete,
    &api_access_tokens,
    &api_access_token_create,
    &api_access_token_read,
    &api_access_token_update,
    &api_access_token_delete,
    &api_access_factors,
    &api_access_user_factors,
    &api_access_factor_types,
    &api_access_factor_add,
    &api_access_factor_read,
    &api_access_factor_update,
    &api_access_factor_delete,
    &api_access_unlock,
    &api_access_groups,
    &api_access_group_create.method,
    &api_access_group_read,
    &api_access_group_update.method,
    &api_access_group_delete.method,
    &api_access_roles,
    &api_access_role_create.method,
    &api_access_role_read,
    &api_access_role_update.method,
    &api_access_role_delete.method,
    &api_access_acl,
    &api_access_acl_update,
    &api_pveum_passwd,
    &api_pveum_ticket,
    &api_pveum_user_permissions,
    &api_pveum_token_permissions,
    &api_pveum_tfa_list,
    &api_pveum_tfa_delete,
    NULL,
};
