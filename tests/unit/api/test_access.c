#include <string.h>
#include "access/core/user_cfg.h"
#include "api/call.h"
#include "api/methods.h"
#include "api/permission.h"
#include "sys/file.h"

/*
 * Every method, as everybody, against the published permissions (tests/golden/api). The published
 * form is read by an evaluator of its own, so that a slip in a row or in api/permission.c is a
 * difference here; only what a role gives on a path comes from access/core.
 */
static const char *const file = "user:eve@pve:1:0::::::\n" /* nothing */
                                "user:aud@pve:1:0::::::\n" /* sees everything */
                                "user:pat@pve:1:0::::::\n" /* administrator of one pool */
                                "token:pat@pve!all:0:0:x:\ntoken:pat@pve!own:0:1:x:\n"
                                "user:sue@pve:1:0::::::\n" /* administers users */
                                "user:gus@pve:1:0::::::\n" /* of one group only */
                                "group:ops:eve@pve:x:\n"
                                "pool:lab:x:100:nas:\n"
                                "acl:1:/:aud@pve:PVEAuditor:\n"
                                "acl:1:/pool/lab:pat@pve:PVEAdmin:\n"
                                "acl:1:/access:sue@pve:PVEUserAdmin:\n"
                                "acl:1:/access/groups/ops:gus@pve:PVEUserAdmin:\n";

static const char *const callers[] = {
    "eve@pve", "aud@pve", "pat@pve", "pat@pve!all", "pat@pve!own", "sue@pve", "gus@pve",
};

/* ------------------------------------------------------------------ a call */

static const char *
value_of(const char *name)
{
    static const char *const values[][2] = {
        { "node", "node1" },      { "target", "node2" },       { "vmid", "100" },
        { "newid", "101" },       { "storage", "nas" },        { "userid", "eve@pve" },
        { "realm", "pve" },       { "groupid", "ops" },        { "path", "/vms/100" },
        { "poolid", "lab" },      { "pool", "lab" },           { "groups", "ops" },
        { "target-vmid", "101" }, { "target-storage", "nas" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(values); i++) {
        if (strcmp(values[i][0], name) == 0) {
            return values[i][1];
        }
    }
    return "x";
}

/* What is needed, or everything that there is. */
static GHashTable *
arguments_of(const ApiMethod *method, bool all)
{
    GHashTable *arguments = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    for (const ApiParam *param = method->params; param != NULL && param->field != NULL; param++) {
        if (all || !param->optional) {
            g_hash_table_insert(arguments, g_strdup(api_param_name(param)),
                                (gpointer)value_of(api_param_name(param)));
        }
    }
    return arguments;
}

/* ------------------------------------------------------------------ the published form */

static bool
holds(const ApiAsker *asker, const char *path, JsonArray *names, bool any)
{
    g_autoptr(GPtrArray) list = g_ptr_array_new();

    for (guint i = 0; i < json_array_get_length(names); i++) {
        g_ptr_array_add(list, (gpointer)json_array_get_string_element(names, i));
    }
    g_ptr_array_add(list, NULL);
    return access_holds(asker->cfg, asker->user, path, (const char *const *)list->pdata, any);
}

static char *
fill(const ApiAsker *asker, const char *pattern)
{
    GString *path = g_string_new(NULL);

    for (const char *p = pattern; *p != '\0'; p++) {
        const char *end = *p == '{' ? strchr(p, '}') : NULL;
        if (end == NULL) {
            g_string_append_c(path, *p);
            continue;
        }
        g_autofree char *name = g_strndup(p + 1, (gsize)(end - p - 1));
        const char *value = g_hash_table_lookup(asker->arguments, name);
        g_string_append(path, value != NULL ? value : "");
        p = end;
    }
    return g_string_free(path, FALSE);
}

static const char *
option(JsonArray *check, const char *name)
{
    for (guint i = 1; i + 1 < json_array_get_length(check); i++) {
        JsonNode *node = json_array_get_element(check, i);
        if (JSON_NODE_HOLDS_VALUE(node) && json_node_get_value_type(node) == G_TYPE_STRING
            && strcmp(json_node_get_string(node), name) == 0) {
            JsonNode *value = json_array_get_element(check, i + 1);
            return json_node_get_value_type(value) == G_TYPE_STRING ? json_node_get_string(value)
                                                                    : "1";
        }
    }
    return NULL;
}

static bool
group_allows(const ApiAsker *asker, JsonArray *check)
{
    const char *userid = g_hash_table_lookup(asker->arguments, "userid");

    return holds(asker, "/access/groups", json_array_get_array_element(check, 1), true)
           /* the only group here, and who is in it */
           || (g_strcmp0(userid, "eve@pve") == 0
               && holds(asker, "/access/groups/ops", json_array_get_array_element(check, 1), true));
}

static bool
user_allows(const ApiAsker *asker, const char *what)
{
    const char *userid = g_hash_table_lookup(asker->arguments, "userid");

    if (strcmp(what, "self") == 0) {
        return g_strcmp0(userid, asker->user) == 0;
    }
    g_autoptr(JsonArray) names = json_array_new();
    json_array_add_string_element(names, what);
    return holds(asker, "/access/realm/pve", names, false);
}

static bool
published_allows(const ApiAsker *asker, JsonArray *check)
{
    const char *kind = json_array_get_string_element(check, 0);
    guint length = json_array_get_length(check);

    if (strcmp(kind, "perm") == 0) {
        const char *needs = option(check, "require_param");
        g_autofree char *path = fill(asker, json_array_get_string_element(check, 1));
        return (needs != NULL && !g_hash_table_contains(asker->arguments, needs))
               || holds(asker, path, json_array_get_array_element(check, 2),
                        option(check, "any") != NULL);
    }
    if (strcmp(kind, "and") == 0 || strcmp(kind, "or") == 0) {
        bool is_and = kind[0] == 'a', result = is_and;
        for (guint i = 1; i < length; i++) {
            bool part = published_allows(asker, json_array_get_array_element(check, i));
            result = is_and ? result && part : result || part;
        }
        return result;
    }
    if (strcmp(kind, "userid-group") == 0) {
        return group_allows(asker, check);
    }
    if (strcmp(kind, "userid-param") == 0) {
        return user_allows(asker, json_array_get_string_element(check, 1));
    }
    if (strcmp(kind, "perm-modify") == 0) { /* here: of /vms/100 */
        g_autoptr(JsonArray) names = json_array_new();
        json_array_add_string_element(names, "Permissions.Modify");
        json_array_add_string_element(names, "VM.Allocate");
        return holds(asker, "/vms/100", names, true);
    }
    g_error("unknown check '%s' in the published data", kind);
}

/* ------------------------------------------------------------------ everybody, everything */

/* Where we ask for more, or for less, than published, and why. */
static const struct {
    const char *method, *why;
} differences[] = {
    { "POST /access/users", "groups are looked at inside: each one named" },
    { "PUT /access/users/{userid}", "groups are looked at inside: each one named" },
    { "GET /cluster/sdn/vnets/{vnet}/firewall", "only an index; published for root alone" },
    { "POST /nodes/{node}/qemu", "refused before anything is looked at, not inside" },
    { "POST /nodes/{node}/storage/{storage}/content/{volume}",
      "inside: Datastore.Allocate on the source, Datastore.AllocateSpace on the target" },
};

static bool
differs_knowingly(const char *id)
{
    for (size_t i = 0; i < G_N_ELEMENTS(differences); i++) {
        if (strcmp(differences[i].method, id) == 0) {
            return true;
        }
    }
    return false;
}

static bool
is_stricter_knowingly(const char *id)
{
    static const char *const methods[] = {
        "POST /nodes/{node}/qemu/{vmid}/clone", /* naming no pool is no right to the new id */
        "DELETE /nodes/{node}/storage/{storage}/prunebackups", /* refused before, not inside */
        NULL,
    };

    return g_strv_contains(methods, id);
}

static void
compare(const ApiMethod *method, JsonObject *endpoint, const UserCfg *cfg, GString *out)
{
    JsonObject *permissions = q_json_object(endpoint, "permissions");
    JsonArray *check = permissions != NULL ? q_json_array(permissions, "check") : NULL;
    const char *user = permissions != NULL ? q_json_string(permissions, "user", NULL) : NULL;
    g_autofree char *id = api_method_id(method);
    bool world = g_strcmp0(user, "world") == 0;

    if (api_access_is_world(method->access) != world) {
        g_string_append_printf(out, "%s: %s without login\n", id, world ? "refused" : "allowed");
    }
    if (method->no_token != !q_json_bool(endpoint, "allowtoken", true)) {
        g_string_append_printf(out, "%s: tokens\n", id);
    }
    for (size_t i = 0; i < 2 * G_N_ELEMENTS(callers); i++) {
        g_autoptr(GHashTable) arguments = arguments_of(method, i % 2 == 1);
        ApiAsker asker = { .cfg = cfg, .user = callers[i / 2], .arguments = arguments };
        bool expected = user != NULL || (check != NULL && published_allows(&asker, check));
        bool ours = api_access_check(method->access, &asker, NULL);
        /* A token that has all of its owner's rights is its owner for us. */
        if (ours == expected || differs_knowingly(id)
            || (strstr(method->access, "self(") != NULL && strchr(asker.user, '!') != NULL)) {
            continue;
        }
        if (ours || !is_stricter_knowingly(id)) {
            g_string_append_printf(out, "%s as %s%s: %s, other than published\n", id, asker.user,
                                   i % 2 == 1 ? " with every option" : "",
                                   ours ? "allowed" : "refused");
        }
    }
}

static JsonObject *
endpoint_of(JsonArray *endpoints, const ApiMethod *method)
{
    static const char *const verbs[] = { "GET", "POST", "PUT", "DELETE" };

    for (guint i = 0; i < json_array_get_length(endpoints); i++) {
        JsonObject *endpoint = json_array_get_object_element(endpoints, i);
        if (strcmp(q_json_string(endpoint, "path", ""), method->path) == 0
            && strcmp(q_json_string(endpoint, "verb", ""), verbs[method->verb]) == 0) {
            return endpoint;
        }
    }
    return NULL;
}

static void
test_everybody(void)
{
    g_autofree char *path =
        g_build_filename(g_getenv("QUORATE_SOURCE"), "tests/golden/api/published.json", NULL);
    g_autofree char *text = NULL;
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    g_autoptr(GString) out = g_string_new(NULL);
    const ApiMethod *method;
    int compared = 0;

    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    g_autoptr(JsonNode) data = q_json_parse(text, -1, NULL);
    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        JsonObject *endpoint =
            method->path != NULL ? endpoint_of(json_node_get_array(data), method) : NULL;
        if (endpoint != NULL) {
            compare(method, endpoint, cfg, out);
            compared++;
        }
    }
    g_test_message("%d methods as %zu users and tokens", compared, G_N_ELEMENTS(callers));
    g_assert_cmpint(compared, >, 250);
    g_assert_cmpstr(out->str, ==, "");
}

/* What has no published form is at least closed to nobody and to somebody without rights. */
static void
test_ours(void)
{
    g_autoptr(UserCfg) cfg = user_cfg_parse(file);
    const ApiMethod *method;

    for (size_t n = 0; (method = api_method_at(n)) != NULL; n++) {
        g_autofree char *id = api_method_id(method);
        g_autoptr(GHashTable) arguments = arguments_of(method, true);
        ApiAsker nobody = { .cfg = cfg, .arguments = arguments };
        g_test_message("%s", id);
        g_assert_nonnull(method->access);
        g_assert_true(api_access_check(method->access, &nobody, NULL)
                      == api_access_is_world(method->access));
    }
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/access/everybody", test_everybody);
    g_test_add_func("/access/nobody", test_ours);
    return g_test_run();
}
