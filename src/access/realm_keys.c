#include "access/realm_keys.h"
#include <string.h>
#include "access/directory.h"

/* clang-format off */
const RealmKey realm_keys[] = {
    { "acr-values",        FOR_OPENID,    REALM_STRING,  0,    NULL, "Authentication context class references (ACR) to request." },
    { "audiences",         FOR_OPENID,    REALM_STRING,  0,    NULL, "Audiences that an ID token may name in addition to client-id. Without it, any are accepted." },
    { "autocreate",        FOR_OPENID,    REALM_BOOLEAN, 0,    "0",  "Create users at their first login." },
    { "base_dn",           FOR_LDAP,      REALM_STRING,  256,  NULL, "Base DN for user searches." },
    { "bind_dn",           FOR_DIRECTORY, REALM_STRING,  256,  NULL, "DN to bind as for searches; its password is 'password'." },
    { "capath",            FOR_DIRECTORY, REALM_STRING,  0,    "/etc/ssl/certs", "CA certificates: a directory or a file." },
    { "case-sensitive",    FOR_DIRECTORY, REALM_BOOLEAN, 0,    "1",  "User names are case-sensitive." },
    { "cert",              FOR_DIRECTORY, REALM_STRING,  0,    NULL, "Client certificate file." },
    { "certkey",           FOR_DIRECTORY, REALM_STRING,  0,    NULL, "Key file of the client certificate." },
    { "client-id",         FOR_OPENID,    REALM_STRING,  256,  NULL, "OpenID client ID." },
    { "client-key",        FOR_OPENID,    REALM_STRING,  256,  NULL, "OpenID client secret." },
    { "comment",           FOR_ALL,       REALM_STRING,  4096, NULL, "Free-form description." },
    { "default",           FOR_ALL,       REALM_BOOLEAN, 0,    NULL, "Preselect this realm on the login page." },
    { "domain",            FOR_AD,        REALM_STRING,  256,  NULL, "Domain of Active Directory." },
    { "filter",            FOR_DIRECTORY, REALM_STRING,  2048, NULL, "LDAP filter for users." },
    { "group_classes",     FOR_DIRECTORY, REALM_STRING,  0,    DIRECTORY_GROUP_CLASSES, "Object classes of groups." },
    { "group_dn",          FOR_DIRECTORY, REALM_STRING,  256,  NULL, "Base DN for group searches." },
    { "group_filter",      FOR_DIRECTORY, REALM_STRING,  2048, NULL, "LDAP filter for groups." },
    { "group_name_attr",   FOR_DIRECTORY, REALM_STRING,  256,  NULL, "Attribute with a group's name." },
    { "groups-autocreate", FOR_OPENID,    REALM_BOOLEAN, 0,    "0",  "Create groups that the provider names." },
    { "groups-claim",      FOR_OPENID,    REALM_STRING,  256,  NULL, "Claim that names groups." },
    { "groups-overwrite",  FOR_OPENID,    REALM_BOOLEAN, 0,    "0",  "Replace the user's groups with those that the provider names." },
    { "issuer-url",        FOR_OPENID,    REALM_STRING,  256,  NULL, "Issuer URL of the provider." },
    { "mode",              FOR_DIRECTORY, REALM_ENUM,    0,    "ldap+starttls", "Encryption of the connection; ldap has none. On the ports 636 and 3269 the default is ldaps." },
    { "port",              FOR_DIRECTORY, REALM_INTEGER, 0,    NULL, "Port of the servers." },
    { "prompt",            FOR_OPENID,    REALM_STRING,  0,    NULL, "Whether the provider prompts for login or consent again." },
    { "query-userinfo",    FOR_OPENID,    REALM_BOOLEAN, 0,    "1",  "Query the provider's userinfo endpoint." },
    { "scopes",            FOR_OPENID,    REALM_STRING,  0,    "email profile", "Scopes to request, separated by spaces or commas." },
    { "secure",            FOR_DIRECTORY, REALM_BOOLEAN, 0,    NULL, "Deprecated form of mode=ldaps." },
    { "server1",           FOR_DIRECTORY, REALM_STRING,  256,  NULL, "Server." },
    { "server2",           FOR_DIRECTORY, REALM_STRING,  256,  NULL, "Fallback server." },
    { "sslversion",        FOR_DIRECTORY, REALM_ENUM,    0,    NULL, "Minimum TLS version." },
    { "sync-defaults-options", FOR_DIRECTORY, REALM_STRING, 0, NULL, "Default options of a sync." },
    { "sync_attributes",   FOR_DIRECTORY, REALM_STRING,  0,    NULL, "Mapping of LDAP attributes to email, firstname and other user properties." },
    { "tfa",               FOR_ALL,       REALM_STRING,  128,  NULL, "Required second factor: type=oath,digits=6,step=30." },
    { "user_attr",         FOR_LDAP,      REALM_STRING,  256,  NULL, "Attribute with a user's name." },
    { "user_classes",      FOR_DIRECTORY, REALM_STRING,  0,    DIRECTORY_USER_CLASSES, "Object classes of users." },
    { "username-claim",    FOR_OPENID,    REALM_STRING,  0,    NULL, "Claim that is the user's name." },
    { "verify",            FOR_DIRECTORY, REALM_BOOLEAN, 0,    "1",  "Check the server's certificate." },
};

const RealmType realm_types[] = {
    { "ad",     FOR_AD,     { "domain", "server1" } },
    { "ldap",   FOR_LDAP,   { "base_dn", "server1", "user_attr" } },
    { "openid", FOR_OPENID, { "client-id", "issuer-url" } },
    { "pam",    8,          { NULL } },
    { "pve",    8,          { NULL } },
};
/* clang-format on */

const size_t realm_key_count = G_N_ELEMENTS(realm_keys);
const size_t realm_type_count = G_N_ELEMENTS(realm_types);

const char *const *
realm_key_values(const RealmKey *key)
{
    static const char *const modes[] = { "ldap", "ldaps", "ldap+starttls", NULL };
    static const char *const versions[] = { "tlsv1", "tlsv1_1", "tlsv1_2", "tlsv1_3", NULL };

    return key->kind != REALM_ENUM ? NULL : strcmp(key->name, "mode") == 0 ? modes : versions;
}

static bool
is_valid(const RealmKey *key, const char *value)
{
    if (key->kind == REALM_INTEGER) {
        return g_ascii_string_to_signed(value, 10, 1, G_MAXUINT16, NULL, NULL);
    }
    return key->kind != REALM_ENUM || g_strv_contains(realm_key_values(key), value);
}

void
realm_check(const QSection *realm, GPtrArray *warnings)
{
    g_autoptr(GString) known = g_string_new("comment"), flags = g_string_new("default");
    const char *id = q_section_id(realm);
    const RealmType *type = NULL;

    for (size_t i = 0; i < realm_type_count; i++) {
        type = strcmp(realm_types[i].type, q_section_type(realm)) == 0 ? &realm_types[i] : type;
    }
    if (type == NULL) {
        g_ptr_array_add(warnings, g_strdup_printf("realm '%s' has the unknown type '%s'", id,
                                                  q_section_type(realm)));
        return;
    }
    for (const RealmKey *key = realm_keys; key < realm_keys + realm_key_count; key++) {
        const char *value = q_section_get(realm, key->name, NULL);

        if ((key->types & type->mark) == 0 || value == NULL) {
            continue;
        }
        g_string_append_printf(key->kind == REALM_BOOLEAN ? flags : known, " %s", key->name);
        if (!is_valid(key, value)) {
            g_ptr_array_add(warnings,
                            g_strdup_printf("realm '%s': invalid %s '%s'", id, key->name, value));
        }
    }
    q_section_check_keys(realm, known->str, flags->str, warnings);
    for (size_t i = 0; i < G_N_ELEMENTS(type->needed) && type->needed[i] != NULL; i++) {
        if (q_section_get(realm, type->needed[i], NULL) == NULL) {
            g_ptr_array_add(warnings,
                            g_strdup_printf("realm '%s': '%s' is missing", id, type->needed[i]));
        }
    }
}
