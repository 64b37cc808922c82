#include "access/realm_keys.h"
#include "access/directory.h"

#define DIRECTORY REALM_DIRECTORIES

/* clang-format off */
const QKey realm_keys[] = {
    { "acr-values",        Q_KEY_STRING, "openid", .doc = "Authentication context class references (ACR) to request." },
    { "audiences",         Q_KEY_STRING, "openid", .doc = "Audiences that an ID token may name in addition to client-id. Without it, any are accepted." },
    { "autocreate",        Q_KEY_BOOL,   "openid", .standard = "0", .doc = "Create users at their first login." },
    { "base_dn",           Q_KEY_STRING, "ldap", "ldap", .max_length = 256, .doc = "Base DN for user searches." },
    { "bind_dn",           Q_KEY_STRING, DIRECTORY, .max_length = 256, .doc = "DN to bind as for searches; its password is 'password'." },
    { "capath",            Q_KEY_STRING, DIRECTORY, .standard = "/etc/ssl/certs", .doc = "CA certificates: a directory or a file." },
    { "case-sensitive",    Q_KEY_BOOL,   DIRECTORY, .standard = "1", .doc = "User names are case-sensitive." },
    { "cert",              Q_KEY_STRING, DIRECTORY, .doc = "Client certificate file." },
    { "certkey",           Q_KEY_STRING, DIRECTORY, .doc = "Key file of the client certificate." },
    { "client-id",         Q_KEY_STRING, "openid", "openid", .max_length = 256, .doc = "OpenID client ID." },
    { "client-key",        Q_KEY_STRING, "openid", .max_length = 256, .secret = true, .doc = "OpenID client secret." },
    { "comment",           Q_KEY_STRING, REALM_TYPES, .max_length = 4096, .doc = "Free-form description." },
    { "default",           Q_KEY_BOOL,   REALM_TYPES, .doc = "Preselect this realm on the login page." },
    { "domain",            Q_KEY_STRING, "ad", "ad", .max_length = 256, .doc = "Domain of Active Directory." },
    { "filter",            Q_KEY_STRING, DIRECTORY, .max_length = 2048, .doc = "LDAP filter for users." },
    { "group_classes",     Q_KEY_STRING, DIRECTORY, .standard = DIRECTORY_GROUP_CLASSES, .doc = "Object classes of groups." },
    { "group_dn",          Q_KEY_STRING, DIRECTORY, .max_length = 256, .doc = "Base DN for group searches." },
    { "group_filter",      Q_KEY_STRING, DIRECTORY, .max_length = 2048, .doc = "LDAP filter for groups." },
    { "group_name_attr",   Q_KEY_STRING, DIRECTORY, .max_length = 256, .doc = "Attribute with a group's name." },
    { "groups-autocreate", Q_KEY_BOOL,   "openid", .standard = "0", .doc = "Create groups that the provider names." },
    { "groups-claim",      Q_KEY_STRING, "openid", .max_length = 256, .doc = "Claim that names groups." },
    { "groups-overwrite",  Q_KEY_BOOL,   "openid", .standard = "0", .doc = "Replace the user's groups with those that the provider names." },
    { "issuer-url",        Q_KEY_STRING, "openid", "openid", .max_length = 256, .doc = "Issuer URL of the provider." },
    { "mode",              Q_KEY_ENUM,   DIRECTORY, .standard = "ldap+starttls", Q_VALUES("ldap", "ldaps", "ldap+starttls"), .doc = "Encryption of the connection; ldap has none. On the ports 636 and 3269 the default is ldaps." },
    { "port",              Q_KEY_INT,    DIRECTORY, Q_MIN(1), .max = 65535, .doc = "Port of the servers." },
    { "prompt",            Q_KEY_STRING, "openid", .doc = "Whether the provider prompts for login or consent again." },
    { "query-userinfo",    Q_KEY_BOOL,   "openid", .standard = "1", .doc = "Query the provider's userinfo endpoint." },
    { "scopes",            Q_KEY_STRING, "openid", .standard = "email profile", .doc = "Scopes to request, separated by spaces or commas." },
    { "secure",            Q_KEY_BOOL,   DIRECTORY, .doc = "Deprecated form of mode=ldaps." },
    { "server1",           Q_KEY_STRING, DIRECTORY, DIRECTORY, .max_length = 256, .doc = "Server." },
    { "server2",           Q_KEY_STRING, DIRECTORY, .max_length = 256, .doc = "Fallback server." },
    { "sslversion",        Q_KEY_ENUM,   DIRECTORY, Q_VALUES("tlsv1", "tlsv1_1", "tlsv1_2", "tlsv1_3"), .doc = "Minimum TLS version." },
    { "sync-defaults-options", Q_KEY_STRING, DIRECTORY, .doc = "Default options of a sync." },
    { "sync_attributes",   Q_KEY_STRING, DIRECTORY, .doc = "Mapping of LDAP attributes to email, firstname and other user properties." },
    { "tfa",               Q_KEY_STRING, REALM_TYPES, .max_length = 128, .secret = true, .doc = "Required second factor: type=oath,digits=6,step=30." }, /* type=yubico has a key in it */
    { "user_attr",         Q_KEY_STRING, "ldap", "ldap", .max_length = 256, .doc = "Attribute with a user's name." },
    { "user_classes",      Q_KEY_STRING, DIRECTORY, .standard = DIRECTORY_USER_CLASSES, .doc = "Object classes of users." },
    { "username-claim",    Q_KEY_STRING, "openid", .doc = "Claim that is the user's name." },
    { "verify",            Q_KEY_BOOL,   DIRECTORY, .standard = "1", .doc = "Check the server's certificate." },
    { 0 },
};
/* clang-format on */

void
realm_check(const QSection *realm, GPtrArray *warnings)
{
    g_autoptr(GString) known = g_string_new("comment"), flags = g_string_new("default");
    const char *id = q_section_id(realm), *type = q_section_type(realm);

    if (!q_is_word_of(REALM_TYPES, type)) {
        g_ptr_array_add(warnings,
                        g_strdup_printf("realm '%s' has the unknown type '%s'", id, type));
        return;
    }
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        const char *value = q_section_get(realm, key->name, NULL);

        if (!q_key_is_of(key, type) || value == NULL) {
            continue;
        }
        g_string_append_printf(key->kind == Q_KEY_BOOL ? flags : known, " %s", key->name);
        if (key->kind != Q_KEY_BOOL && !q_key_check(key, value, NULL)) {
            g_ptr_array_add(warnings,
                            g_strdup_printf("realm '%s': invalid %s '%s'", id, key->name, value));
        }
    }
    q_section_check_keys(realm, known->str, flags->str, warnings);
    for (const QKey *key = realm_keys; key->name != NULL; key++) {
        if (q_key_is_required(key, type) && q_section_get(realm, key->name, NULL) == NULL) {
            g_ptr_array_add(warnings,
                            g_strdup_printf("realm '%s': '%s' is missing", id, key->name));
        }
    }
}
