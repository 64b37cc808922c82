#include <string.h>
#include "access/core/openid.h"
#include "access/login.h"
#include "access/openid.h"
#include "access/realms.h"
#include "access/users.h"
#include "api/access/access_priv.h"
#include "api/index.h"
#include "base/sorted.h"
#include "sys/clock.h"
#include "sys/log.h"

/* Logins by a provider of OpenID Connect, for realms of that type. */

typedef struct {
    char *realm, *redirect_url, *state, *code;
} OpenidArgs;

#define PARAM_REDIRECT                                                                             \
    API_PARAM(OpenidArgs, redirect_url, API_STRING, API_NAME("redirect-url"), .max_length = 255,   \
              .doc = "Where the provider sends the browser back to.")

/* ------------------------------------------------------------------ GET /access/openid */

static const ApiColumn index_columns[] = { { "subdir", API_STRING, .doc = "Step." }, { 0 } };

const ApiMethod api_access_openid_index = {
    API_INDEX("/access/openid", index_columns),
    .doc = "Directory index of the OpenID Connect login.",
    .access = "all",
};

/* ------------------------------------------------------------------ POST /access/openid/auth-url
 */

static const QSection *
find_realm(QSectionConfig *realms, const char *name, GError **error)
{
    const QSection *realm = q_section_config_find(realms, name);

    if (realm == NULL || strcmp(q_section_type(realm), "openid") != 0) {
        api_blame(error, "realm", "there is no realm '%s' of type openid", name);
        return NULL;
    }
    return realm;
}

static JsonNode *
begin_run(ApiCall *call, const void *data, GError **error)
{
    const OpenidArgs *args = data;
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = find_realm(realms, args->realm, error);
    g_autofree char *url = realm != NULL && !login_throttled(call->client, NULL, error)
                               ? openid_begin(realm, args->redirect_url, error)
                               : NULL;

    return url != NULL ? q_json_node_string(url) : NULL;
}

static const ApiParam begin_params[] = {
    API_PARAM(OpenidArgs, realm, API_STRING, .format = "pve-realm", .max_length = 32,
              .doc = "Realm of type openid."),
    PARAM_REDIRECT,
    { 0 },
};

const ApiMethod api_access_openid_begin = {
    .verb = API_POST,
    .path = "/access/openid/auth-url",
    .doc = "Begin a login; returns the provider's authorization URL.",
    .params = begin_params,
    .returns = API_STRING,
    .access = "world",
    .as_root = true,
    .run = begin_run,
};

/* ------------------------------------------------------------------ users that come so */

typedef struct {
    const char *user;
    const QSection *realm;
    JsonObject *claims;
} Arrival;

static char *
claim(const Arrival *arrival, const char *name)
{
    return g_strdup(q_json_string(arrival->claims, name, ""));
}

/* A provider's group "ops" is ours as "ops-REALM": nobody gets into a group of this cluster by
 * choosing its name elsewhere. */
static void
join_groups(UserCfg *cfg, const Arrival *arrival, JsonArray *names)
{
    bool create = q_section_get_bool(arrival->realm, "groups-autocreate", false);

    for (guint i = 0; i < json_array_get_length(names); i++) {
        JsonNode *node = json_array_get_element(names, i);
        const char *text = JSON_NODE_HOLDS_VALUE(node) ? json_node_get_string(node) : NULL;
        g_autofree char *name =
            g_strdup_printf("%s-%s", text != NULL ? text : "", q_section_id(arrival->realm));
        AccessGroup *group = g_hash_table_lookup(cfg->groups, name);
        if (group == NULL && create && text != NULL && access_name_is_valid(name)) {
            group = g_new0(AccessGroup, 1);
            group->members = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
            group->comment = g_strdup("");
            g_hash_table_insert(cfg->groups, g_strdup(name), group);
        }
        if (group != NULL) {
            g_hash_table_add(group->members, g_strdup(arrival->user));
        }
    }
}

static bool
arrive(ApiCall *call, UserCfg *cfg, const void *data, GError **error)
{
    const Arrival *arrival = data;
    const char *groups_claim = q_section_get(arrival->realm, "groups-claim", NULL);
    JsonArray *groups = groups_claim != NULL ? q_json_array(arrival->claims, groups_claim) : NULL;

    if (!g_hash_table_contains(cfg->users, arrival->user)) {
        AccessUser *user = g_new0(AccessUser, 1);
        *user = (AccessUser){ .enabled = true,
                              .first = claim(arrival, "given_name"),
                              .last = claim(arrival, "family_name"),
                              .mail = claim(arrival, "email"),
                              .comment = g_strdup(""),
                              .keys = g_strdup("") };
        g_hash_table_insert(cfg->users, g_strdup(arrival->user), user);
    }
    if (groups != NULL && q_section_get_bool(arrival->realm, "groups-overwrite", false)) {
        g_autoptr(GPtrArray) names = q_sorted_keys(cfg->groups);
        for (guint i = 0; i < names->len; i++) {
            AccessGroup *group = g_hash_table_lookup(cfg->groups, names->pdata[i]);
            g_hash_table_remove(group->members, arrival->user);
        }
    }
    if (groups != NULL) {
        join_groups(cfg, arrival, groups);
    }
    return true;
}

/* Unknown users are made if the realm says so; else they are refused like others. */
static bool
let_in(ApiCall *call, const Arrival *arrival, GError **error)
{
    g_autoptr(UserCfg) before = users_read();
    bool known = g_hash_table_contains(before->users, arrival->user);

    if (!known && !q_section_get_bool(arrival->realm, "autocreate", false)) {
        return q_set_error(error, Q_ERROR_UNAUTHENTICATED,
                           "no such user, and the realm has no autocreate");
    }
    if (known && !access_check_user(before, arrival->user, q_clock_wall_s(), error)) {
        return false;
    }
    return (known && q_section_get(arrival->realm, "groups-claim", NULL) == NULL)
           || access_change(call, arrive, arrival, error);
}

/* ------------------------------------------------------------------ POST /access/openid/login */

static char *
check(ApiCall *call, const OpenidArgs *args, GError **error)
{
    g_autofree char *name = openid_realm(args->state, args->redirect_url, error);
    g_autoptr(QSectionConfig) realms = realms_read();
    const QSection *realm = name != NULL ? find_realm(realms, name, error) : NULL;
    g_autoptr(JsonObject) claims =
        realm != NULL ? openid_finish(realm, args->redirect_url, args->state, args->code, error)
                      : NULL;
    g_autofree char *user =
        claims != NULL
            ? openid_user(claims, q_section_get(realm, "username-claim", NULL), name, error)
            : NULL;
    Arrival arrival = { user, realm, claims };

    return user != NULL && let_in(call, &arrival, error) ? g_steal_pointer(&user) : NULL;
}

static JsonNode *
login_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(GError) why = NULL;

    if (login_throttled(call->client, NULL, error)) {
        return NULL;
    }
    g_autofree char *user = check(call, data, &why);
    if (user != NULL) {
        q_info("successful auth for user '%s'", user);
        return access_login_answer(call, user, NULL, error);
    }
    if (why->code == Q_ERROR_UNAUTHENTICATED) {
        login_refuse(call->client, "", why, error);
    } else {
        g_propagate_error(error, g_steal_pointer(&why)); /* the provider's fault, or ours */
    }
    return NULL;
}

static const ApiParam login_params[] = {
    API_PARAM(OpenidArgs, code, API_STRING, .max_length = 4096, .secret = true,
              .doc = "Authorization code from the provider."),
    PARAM_REDIRECT,
    API_PARAM(OpenidArgs, state, API_STRING, .max_length = 1024, .secret = true,
              .doc = "State parameter of the authorization request."),
    { 0 },
};

static const ApiColumn login_columns[] = {
    { "CSRFPreventionToken", API_STRING, .doc = "CSRF token for write requests." },
    { "cap", API_ANY, .doc = "The user's privileges, by area." },
    { "clustername", API_STRING, .optional = true, .doc = "Name of the cluster." },
    { "ticket", API_STRING, .doc = "For the cookie PVEAuthCookie." },
    { "username", API_STRING, .doc = "User with realm." },
    { 0 },
};

const ApiMethod api_access_openid_login = {
    .verb = API_POST,
    .path = "/access/openid/login",
    .doc = "Finish a login with the provider's authorization code.",
    .params = login_params,
    .returns = API_OBJECT,
    .columns = login_columns,
    .access = "world+",
    .as_root = true,
    .run = login_run,
};
