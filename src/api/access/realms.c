#include <string.h>
#include "access/directory.h"
#include "access/realm_keys.h"
#include "access/realms.h"
#include "api/access/access_priv.h"
#include "cfs/client/queries.h"

/* Realms: sections of domains.cfg. */

#define DOMAINS "/access/domains"
#define MAY_CHANGE "perm(/access/realm, Realm.Allocate)"

enum { TEXT_MAX = 4096 };

static const ApiSplice realm_splice = { .keys = realm_keys };

typedef struct {
    char *realm, *type, *password, *digest;
    char **delete;
    GHashTable *keys;
    bool check_connection;
} RealmArgs;

#define PARAM_REALM                                                                                \
    API_PARAM(RealmArgs, realm, API_STRING, .format = "pve-realm", .max_length = 32,               \
              .doc = "Name of the realm.")
#define PARAMS_SETTINGS                                                                            \
    API_PARAM(RealmArgs, keys, API_SPLICE, .splice = &realm_splice),                               \
        API_PARAM(RealmArgs, password, API_STRING, .optional = true, .secret = true,               \
                  .doc = "Password of bind_dn."),                                                  \
        API_PARAM(RealmArgs, check_connection, API_BOOLEAN, API_NAME("check-connection"),          \
                  .optional = true, .def = "0", .doc = "Refuse if the server does not respond.")

/* ------------------------------------------------------------------ reading */

static void
warn_about_realm(ApiCall *call, const QSection *section)
{
    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);

    realm_check(section, warnings);
    for (guint i = 0; i < warnings->len; i++) {
        api_warn(call, REALMS_FILE ": %s", (char *)warnings->pdata[i]);
    }
}

/* The login page needs it, so it shows little and works without cfsd's socket. */
static JsonNode *
index_run(ApiCall *call, const void *args, GError **error)
{
    g_autoptr(QSectionConfig) config = realms_read();
    GPtrArray *sections = q_section_config_sections(config);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < sections->len; i++) {
        const QSection *section = sections->pdata[i];
        const char *tfa = q_section_get(section, "tfa", NULL);
        JsonObject *row = json_object_new();
        if (call->is_cli) {
            warn_about_realm(call, section);
        }
        json_object_set_string_member(row, "realm", q_section_id(section));
        json_object_set_string_member(row, "type", q_section_type(section));
        json_object_set_string_member(row, "comment", q_section_get(section, "comment", ""));
        if (q_section_get_bool(section, "default", false)) {
            json_object_set_int_member(row, "default", 1);
        }
        if (tfa != NULL) {
            json_object_set_string_member(row, "tfa",
                                          strstr(tfa, "yubico") != NULL ? "yubico" : "oath");
        }
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static const ApiColumn columns[] = {
    { "comment", API_STRING, .optional = true, .doc = "Free-form description." },
    { "realm", API_STRING, .doc = "Name of the realm." },
    { "tfa", API_STRING, .optional = true, .doc = "Required second factor." },
    { "type", API_STRING, .doc = "Type of the realm." },
    { 0 },
};

static JsonObject *
realm_json(const ApiSection *s)
{
    JsonObject *row = api_section_json(s);

    json_object_remove_member(row, "realm");
    q_json_set_optional(row, "tfa", q_section_get(s->section, "tfa", NULL));
    /* With this key, an auditor could pose as this cluster. */
    if (api_may(s->call, "/access/realm", "Realm.Allocate")) {
        g_autofree char *key = realms_client_key(s->section);

        q_json_set_optional(row, "client-key", key);
    }
    return row;
}

/* ------------------------------------------------------------------ changing */

static bool
apply_keys(ApiSection *s, GError **error)
{
    const char *type = s->is_new ? s->type : q_section_type(s->section);
    bool is_complete = true;

    type = q_is_word_of(REALM_TYPES, type) ? type : "pve"; /* which has the keys that all have */
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        const char *value = api_section_value(s, key->name);

        if (value != NULL && !q_key_is_of(key, type)) {
            return api_blame(error, key->name, "realms of type '%s' have no such setting", type);
        }
        if (value != NULL && strchr(value, '\r') != NULL) {
            return api_blame(error, key->name, "must be one line");
        }
    }
    if (!api_section_apply(s, "*", error)) {
        return false;
    }
    if (api_given(s->call, "client-key")) {
        q_section_set(s->section, "client-key", NULL);
    }
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        if (q_key_is_required(key, type) && q_section_get(s->section, key->name, NULL) == NULL) {
            is_complete = api_blame(error, key->name, "property is missing and it is not optional");
        }
    }
    return is_complete;
}

static bool
has_mode(const QSection *section)
{
    return q_section_get(section, "mode", NULL) != NULL
           || q_section_get(section, "secure", NULL) != NULL;
}

/* In the file, a missing key means no TLS and no verification. The defaults are therefore stored:
 * for a new realm, for a key that is deleted, and when a stored realm gets TLS. */
static bool
apply_keys_with_tls(ApiSection *s, GError **error)
{
    enum { GLOBAL_CATALOG_TLS_PORT = 3269, LDAP_TLS_PORT = 636 };
    bool needs_mode = s->is_new || has_mode(s->section);
    bool needs_verify = s->is_new || q_section_get(s->section, "verify", NULL) != NULL
                        || strcmp(realm_mode(s->section), "ldap") == 0;

    if (!apply_keys(s, error)) {
        return false;
    }
    QSection *section = s->section;
    if (!q_is_word_of(REALM_DIRECTORIES, q_section_type(section))) {
        return true;
    }
    if (needs_mode && !has_mode(section)) {
        int64_t port = q_section_get_int(section, "port", 0);

        q_section_set(section, "mode",
                      port == LDAP_TLS_PORT || port == GLOBAL_CATALOG_TLS_PORT ? "ldaps"
                                                                               : "ldap+starttls");
    }
    if (needs_verify && strcmp(realm_mode(section), "ldap") != 0
        && q_section_get(section, "verify", NULL) == NULL) {
        q_section_set(section, "verify", "1");
    }
    return true;
}

/* Only one is offered first. */
static void
settle_default(QSectionConfig *config, const QSection *chosen)
{
    GPtrArray *sections = q_section_config_sections(config);

    for (guint i = 0; q_section_get_bool(chosen, "default", false) && i < sections->len; i++) {
        if (sections->pdata[i] != chosen) {
            q_section_set(sections->pdata[i], "default", NULL);
        }
    }
}

/* A secret stands in a file of its own. @value: (nullable): none was given */
static void
change_secret(const ApiSection *s, const char *name, const char *value, const char *file)
{
    const char *const *delete = (const char *const *)((const RealmArgs *)s->args)->delete;
    bool gone =
        s->call->method->verb == API_DELETE || (delete != NULL && g_strv_contains(delete, name));

    if (value != NULL) {
        cfs_try_mkdir(s->cfs, "priv/realm");
        cfs_txn_write(s->txn, file, value);
    } else if (gone) {
        g_autofree char *present = cfs_read(s->cfs, file, NULL, NULL, NULL);
        if (present != NULL) {
            cfs_txn_remove(s->txn, file);
        }
    }
}

/* All files in one update: a password is not kept for settings that were refused. */
static bool
commit_with_secrets(ApiSection *s, GError **error)
{
    g_autofree char *password_file = realms_password_file(s->id);
    g_autofree char *key_file = realms_client_key_file(s->id);

    change_secret(s, "password", ((const RealmArgs *)s->args)->password, password_file);
    change_secret(s, "client-key", api_section_value(s, "client-key"), key_file);
    return api_section_commit(s, error);
}

static bool
change_realm(ApiSection *s, GError **error)
{
    const RealmArgs *args = s->args;

    if (s->is_new && q_is_word_of("pam pve", s->type)) {
        return api_blame(error, "type", "only the built-in realm can have type '%s'", s->type);
    }
    if (!apply_keys_with_tls(s, error)) {
        return false;
    }
    settle_default(s->config, s->section);
    if (args->check_connection && q_is_word_of(REALM_DIRECTORIES, q_section_type(s->section))
        && !directory_try(s->section, args->password, error)) {
        return false;
    }
    return commit_with_secrets(s, error);
}

static bool
erase_realm(ApiSection *s, GError **error)
{
    if (q_is_word_of("pam pve", s->id)) {
        return q_set_error(error, Q_ERROR_INVALID, "built-in realm '%s' cannot be removed", s->id);
    }
    q_section_config_remove(s->config, s->id);
    return commit_with_secrets(s, error);
}

static const ApiParam one_params[] = { PARAM_REALM, { 0 } };

static const ApiParam create_params[] = {
    PARAM_REALM,
    API_PARAM(RealmArgs, type, API_ENUM, API_VALUES("ad", "ldap", "openid", "pam", "pve"),
              .doc = "Type of the realm."),
    PARAMS_SETTINGS,
    { 0 },
};

static const ApiParam update_params[] = {
    PARAM_REALM,
    PARAMS_SETTINGS,
    API_PARAM(RealmArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list",
              .max_length = TEXT_MAX, .doc = "Settings to remove."),
    API_PARAM(RealmArgs, digest, API_DIGEST, .optional = true, .max_length = 64,
              .doc = "Refuse the change if the file has a different digest."),
    { 0 },
};

const ApiSectionFile api_access_realms = {
    .list = { API_GET, DOMAINS, .returns = API_ROWS, .columns = columns, .access = "world+",
              .doc = "List the authentication realms.", .run = index_run },
    API_SECTION_READ(DOMAINS "/{realm}", .params = one_params,
                     .access = "any(/access/realm, Realm.Allocate, Sys.Audit)",
                     .doc = "Settings of a realm."),
    API_SECTION_CREATE(DOMAINS, .params = create_params, .access = MAY_CHANGE,
                       .doc = "Add a realm."),
    API_SECTION_UPDATE(DOMAINS "/{realm}", .params = update_params, .access = MAY_CHANGE,
                       .doc = "Change a realm."),
    API_SECTION_DELETE(DOMAINS "/{realm}", .params = one_params, .access = MAY_CHANGE,
                       .doc = "Remove a realm. Its users stay, and cannot log in."),
    .path = REALMS_FILE,
    .id = "realm",
    .missing = "domain '%s' does not exist",
    .exists = "domain '%s' already exists",
    .checks_digest_first = true,
    .hides_unknown_keys = true,
    .parse = realms_parse,
    .to_json = realm_json,
    .change = change_realm,
    .erase = erase_realm,
};
