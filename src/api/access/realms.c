#include <string.h>
#include "access/directory.h"
#include "access/realm_keys.h"
#include "access/realms.h"
#include "api/access/access_priv.h"
#include "base/round_trip.h"
#include "cfs/client/queries.h"

/* Realms: sections of domains.cfg. */

enum { TEXT_MAX = 4096, TRIES = 10 };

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

const ApiMethod api_access_domains = {
    .verb = API_GET,
    .path = "/access/domains",
    .doc = "List the authentication realms.",
    .returns = API_ROWS,
    .columns = columns,
    .access = "world+",
    .run = index_run,
};

static bool
no_realm(const char *realm, GError **error)
{
    return api_status(error, Q_ERROR_NOT_FOUND, 500, "domain '%s' does not exist", realm);
}

static char *
digest_of(const char *text)
{
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const RealmArgs *args = data;
    CfsClient *cfs = api_cfs(call, error);
    g_autofree char *text = cfs != NULL ? cfs_read(cfs, REALMS_FILE, NULL, NULL, NULL) : NULL;
    g_autoptr(QSectionConfig) config = realms_parse(text);
    const QSection *section = q_section_config_find(config, args->realm);

    if (cfs == NULL) {
        return NULL;
    }
    if (section == NULL) {
        no_realm(args->realm, error);
        return NULL;
    }
    JsonObject *row = json_object_new();
    g_autofree char *digest = digest_of(text != NULL ? text : "");
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        bool secret = strcmp(key->name, "client-key") == 0;
        g_autofree char *value =
            secret ? realms_client_key(section) : g_strdup(q_section_get(section, key->name, NULL));
        if (secret && !api_may(call, "/access/realm", "Realm.Allocate")) {
            continue; /* whoever only looks could pass himself off as this cluster */
        }
        if (value != NULL && key->kind == Q_KEY_BOOL) {
            json_object_set_int_member(row, key->name,
                                       q_section_get_bool(section, key->name, false));
        } else if (value != NULL && key->kind == Q_KEY_INT) {
            json_object_set_int_member(row, key->name, q_section_get_int(section, key->name, 0));
        } else if (value != NULL) {
            json_object_set_string_member(row, key->name, value);
        }
    }
    json_object_set_string_member(row, "type", q_section_type(section));
    json_object_set_string_member(row, "digest", digest);
    return q_json_node_object(row);
}

static const ApiParam one_params[] = { PARAM_REALM, { 0 } };

const ApiMethod api_access_domain_read = {
    .verb = API_GET,
    .path = "/access/domains/{realm}",
    .doc = "Settings of a realm.",
    .params = one_params,
    .returns = API_OBJECT,
    .access = "any(/access/realm, Realm.Allocate, Sys.Audit)",
    .run = read_run,
};

/* ------------------------------------------------------------------ changing */

static bool
apply_keys(QSection *section, const RealmArgs *args, GError **error)
{
    /* A realm of an unknown type has the keys that all have. */
    const char *type =
        q_is_word_of(REALM_TYPES, q_section_type(section)) ? q_section_type(section) : "pve";

    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        const char *value = args->keys != NULL ? g_hash_table_lookup(args->keys, key->name) : NULL;
        if (value == NULL) {
            continue;
        }
        if (!q_key_is_of(key, type)) {
            return api_blame(error, key->name, "realms of type '%s' have no such setting", type);
        }
        if (strpbrk(value, "\r\n") != NULL) {
            return api_blame(error, key->name, "must be one line");
        }
        q_section_set(section, key->name, strcmp(key->name, "client-key") != 0 ? value : NULL);
    }
    for (char **key = args->delete; key != NULL && *key != NULL; key++) {
        bool password = strcmp(*key, "password") == 0;
        if (password ? args->password != NULL : g_hash_table_contains(args->keys, *key)) {
            return api_blame(error, "delete", "cannot set and delete '%s' at the same time", *key);
        }
        q_section_set(section, *key, NULL);
    }
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        if (q_key_is_required(key, type) && q_section_get(section, key->name, NULL) == NULL) {
            api_blame(error, key->name, "property is missing and it is not optional");
        }
    }
    return *error == NULL;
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
apply_keys_with_tls(QSection *section, const RealmArgs *args, bool is_new, GError **error)
{
    enum { GLOBAL_CATALOG_TLS_PORT = 3269, LDAP_TLS_PORT = 636 };
    bool needs_mode = is_new || has_mode(section);
    bool needs_verify = is_new || q_section_get(section, "verify", NULL) != NULL
                        || strcmp(realm_mode(section), "ldap") == 0;

    if (!apply_keys(section, args, error)) {
        return false;
    }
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

typedef struct {
    const RealmArgs *args;
    bool create, remove;
} Change;

static bool
apply(QSectionConfig *config, const Change *change, GError **error)
{
    const RealmArgs *args = change->args;
    QSection *section = q_section_config_find(config, args->realm);
    bool fixed = strcmp(args->realm, "pam") == 0 || strcmp(args->realm, "pve") == 0;

    if (change->create && section != NULL) {
        return q_set_error(error, Q_ERROR_EXISTS, "domain '%s' already exists", args->realm);
    }
    if (change->create) {
        if (strcmp(args->type, "pam") == 0 || strcmp(args->type, "pve") == 0) {
            return api_blame(error, "type", "only the built-in realm can have type '%s'",
                             args->type);
        }
        section = q_section_config_add(config, args->type, args->realm, error);
    }
    if (section == NULL) {
        return (error == NULL || *error == NULL) && no_realm(args->realm, error);
    }
    if (change->remove) {
        return fixed ? q_set_error(error, Q_ERROR_INVALID, "built-in realm '%s' cannot be removed",
                                   args->realm)
                     : q_section_config_remove(config, args->realm);
    }
    if (!apply_keys_with_tls(section, args, change->create, error)) {
        return false;
    }
    settle_default(config, section);
    if (args->check_connection && q_is_word_of(REALM_DIRECTORIES, q_section_type(section))) {
        return directory_try(section, args->password, error);
    }
    return true;
}

static char *
change_text(const char *text, const Change *change, GError **error)
{
    g_autoptr(QSectionConfig) config = realms_parse(text);
    g_autofree char *digest = digest_of(text);
    GError *cause = NULL;

    if (!api_check_digest(change->args->digest, digest, error)) {
        return NULL;
    }
    if (!apply(config, change, &cause)) {
        g_propagate_error(error, cause);
        return NULL;
    }
    return q_section_config_checked_text(config, error);
}

/* A secret stands in a file of its own. @value: (nullable): none was given */
static void
change_secret(CfsClient *cfs, const Change *change, const char *name, const char *value,
              const char *file, CfsTxn *txn)
{
    const char *const *delete = (const char *const *)change->args->delete;
    bool gone = change->remove || (delete != NULL && g_strv_contains(delete, name));

    if (value != NULL) {
        cfs_try_mkdir(cfs, "priv/realm");
        cfs_txn_write(txn, file, value);
    } else if (gone) {
        g_autofree char *present = cfs_read(cfs, file, NULL, NULL, NULL);
        if (present != NULL) {
            cfs_txn_remove(txn, file);
        }
    }
}

static void
change_secrets(CfsClient *cfs, const Change *change, CfsTxn *txn)
{
    const RealmArgs *args = change->args;
    const char *key = args->keys != NULL ? g_hash_table_lookup(args->keys, "client-key") : NULL;
    g_autofree char *password_file = realms_password_file(args->realm);
    g_autofree char *key_file = realms_client_key_file(args->realm);

    change_secret(cfs, change, "password", args->password, password_file, txn);
    change_secret(cfs, change, "client-key", key, key_file, txn);
}

/* All files in one update: a password is not kept for settings that were refused. */
static JsonNode *
change_realm(ApiCall *call, const Change *change, GError **error)
{
    CfsClient *cfs = api_cfs(call, error);

    for (int try = 1; cfs != NULL; try++) {
        uint64_t version = CFS_ABSENT;
        g_autoptr(GError) failed = NULL;
        g_autofree char *old = cfs_read_or_empty(cfs, REALMS_FILE, &version, error);
        g_autofree char *text = old != NULL ? change_text(old, change, error) : NULL;
        if (text == NULL) {
            return NULL;
        }
        CfsTxn *txn = cfs_txn_new();
        cfs_txn_if_version(txn, REALMS_FILE, version);
        cfs_txn_write(txn, REALMS_FILE, text);
        change_secrets(cfs, change, txn);
        if (cfs_txn_commit(cfs, txn, NULL, &failed)) {
            return q_json_node_null();
        }
        if (failed->code != Q_ERROR_CONFLICT || try == TRIES) {
            g_propagate_error(error, g_steal_pointer(&failed));
            return NULL;
        }
    }
    return NULL;
}

static JsonNode *
create_run(ApiCall *call, const void *args, GError **error)
{
    Change change = { .args = args, .create = true };

    return change_realm(call, &change, error);
}

static JsonNode *
update_run(ApiCall *call, const void *args, GError **error)
{
    Change change = { .args = args };

    return change_realm(call, &change, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    Change change = { .args = data, .remove = true };

    return change_realm(call, &change, error);
}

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

const ApiMethod api_access_domain_create = {
    .verb = API_POST,
    .path = "/access/domains",
    .doc = "Add a realm.",
    .params = create_params,
    .access = "perm(/access/realm, Realm.Allocate)",
    .as_root = true,
    .needs_quorum = true,
    .run = create_run,
};

const ApiMethod api_access_domain_update = {
    .verb = API_PUT,
    .path = "/access/domains/{realm}",
    .doc = "Change a realm.",
    .params = update_params,
    .access = "perm(/access/realm, Realm.Allocate)",
    .as_root = true,
    .needs_quorum = true,
    .run = update_run,
};

const ApiMethod api_access_domain_delete = {
    .verb = API_DELETE,
    .path = "/access/domains/{realm}",
    .doc = "Remove a realm. Its users stay, and cannot log in.",
    .params = one_params,
    .access = "perm(/access/realm, Realm.Allocate)",
    .as_root = true,
    .needs_quorum = true,
    .run = delete_run,
};
