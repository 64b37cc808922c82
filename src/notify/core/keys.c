#include "notify/core/keys.h"
#include <string.h>
#include "base/property_string.h"
#include "base/round_trip.h"
#include "notify/core/mail.h"
#include "notify/core/matcher.h"
#include "notify/core/template.h"

#define ALL_TYPES NOTIFY_TARGET_TYPES " " NOTIFY_MATCHER
#define MAIL_TYPES "sendmail smtp"
#define ALPHANUMERIC G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS

char *
notify_base64_text(const char *base64, GError **error)
{
    size_t digits = strspn(base64, ALPHANUMERIC "+/");
    size_t padding = (4 - digits % 4) % 4;
    gsize length = 0;

    if (padding == 3
        || (base64[digits] != '\0' && strcmp(base64 + digits, &"=="[2 - padding]) != 0)) {
        q_set_error(error, Q_ERROR_INVALID, "the value is not Base64");
        return NULL;
    }
    g_autofree char *padded = g_strdup_printf("%.*s%s", (int)digits, base64, &"=="[2 - padding]);
    g_autofree char *bytes = (char *)g_base64_decode(padded, &length);
    if (length > 0 && !g_utf8_validate_len(bytes, length, NULL)) {
        q_set_error(error, Q_ERROR_INVALID, "the value is not UTF-8 text encoded as Base64");
        return NULL;
    }
    return g_strndup(length > 0 ? bytes : "", length);
}

bool
notify_pair_parse(const char *entry, char **name, char **value, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(entry, ",", -1);
    const char *found = NULL, *base64 = NULL;

    for (char **part = parts; *part != NULL; part++) {
        if (g_str_has_prefix(*part, "name=") && found == NULL) {
            found = *part + strlen("name=");
        } else if (g_str_has_prefix(*part, "value=") && base64 == NULL) {
            base64 = *part + strlen("value=");
        } else {
            found = NULL;
            break;
        }
    }
    if (found == NULL || *found == '\0') {
        return q_set_error(error, Q_ERROR_INVALID, "expected name=NAME,value=BASE64");
    }
    char *text = base64 != NULL ? notify_base64_text(base64, error) : NULL;
    if (base64 != NULL && text == NULL) {
        return false;
    }
    *name = g_strdup(found);
    *value = text;
    return true;
}

static bool
check_address(const char *key, const char *value, GError **error)
{
    return notify_mail_address_is_valid(value)
           || q_set_error(error, Q_ERROR_INVALID,
                          "expected one mail address, such as ops@example.org, or a local user");
}

static bool
check_host(const char *key, const char *value, GError **error)
{
    return g_hostname_is_ip_address(value) || value[strspn(value, ALPHANUMERIC ".-_")] == '\0'
           || q_set_error(error, Q_ERROR_INVALID,
                          "expected a host name or an IP address, without a port");
}

static bool
check_http_url(const char *key, const char *value, GError **error)
{
    return (q_matches("(?i)https?://[^/?#\\s]+\\S*", value)
            && g_uri_is_valid(value, G_URI_FLAGS_PARSE_RELAXED | G_URI_FLAGS_ENCODED, NULL))
           || q_set_error(error, Q_ERROR_INVALID, "expected an http:// or https:// URL");
}

/* Any part of the URL may come from a secret, so only the literal parts can be checked here. */
static bool
check_url_template(const char *key, const char *value, GError **error)
{
    if (!notify_template_check(value, error)) {
        return false;
    }
    if (strstr(value, "{{") == NULL) {
        return check_http_url(key, value, error);
    }
    return q_matches("(?i)(https?://|(?=\\{\\{))(\\{\\{[^}]*+|\\S)++", value)
           || q_set_error(error, Q_ERROR_INVALID,
                          "expected an http:// or https:// URL, with spaces written as %%20");
}

static bool
check_body(const char *key, const char *value, GError **error)
{
    g_autofree char *text = notify_base64_text(value, error);

    return text != NULL && notify_template_check(text, error);
}

static bool
check_header(const char *key, const char *entry, GError **error)
{
    g_autofree char *name = NULL, *value = NULL;

    if (!notify_pair_parse(entry, &name, &value, error)) {
        return false;
    }
    if (name[strspn(name, ALPHANUMERIC "!#$%&'*+-.^_`|~")] != '\0') {
        return q_set_error(error, Q_ERROR_INVALID, "the name is not that of an HTTP header");
    }
    return value == NULL || notify_template_check(value, error);
}

static bool
check_secret(const char *key, const char *entry, GError **error)
{
    g_autofree char *name = NULL, *value = NULL;

    return notify_pair_parse(entry, &name, &value, error)
           && (name[strspn(name, ALPHANUMERIC "_-.")] == '\0'
               || q_set_error(error, Q_ERROR_INVALID,
                              "the name of a secret has only letters, digits, '_', '-' and '.'"));
}

/* clang-format off */
const NotifyKey notify_keys[] = {
    { "comment",        ALL_TYPES },
    { "disable",        ALL_TYPES,      NOTIFY_KEY_BOOL },
    { "author",         MAIL_TYPES },
    { "from-address",   MAIL_TYPES,     .required = "smtp", .check = check_address },
    { "mailto",         MAIL_TYPES,     NOTIFY_KEY_LIST, .check = check_address },
    { "mailto-user",    MAIL_TYPES,     NOTIFY_KEY_LIST },
    { "server",         "smtp",         .required = "smtp", .check = check_host },
    { "port",           "smtp",         NOTIFY_KEY_INT },
    { "mode",           "smtp matcher" },
    { "username",       "smtp" },
    { "password",       "smtp",         .is_private = true },
    { "server",         "gotify",       .required = "gotify", .check = check_http_url },
    { "token",          "gotify",       .required = "gotify", .is_private = true },
    { "url",            "webhook",      .required = "webhook", .check = check_url_template },
    { "method",         "webhook",      .required = "webhook" },
    { "body",           "webhook",      .check = check_body },
    { "header",         "webhook",      NOTIFY_KEY_LIST, .check = check_header },
    { "secret",         "webhook",      NOTIFY_KEY_LIST, .is_private = true, .check = check_secret },
    { "invert-match",   NOTIFY_MATCHER, NOTIFY_KEY_BOOL },
    { "match-calendar", NOTIFY_MATCHER, NOTIFY_KEY_LIST, .check = notify_matcher_check_entry },
    { "match-field",    NOTIFY_MATCHER, NOTIFY_KEY_LIST, .check = notify_matcher_check_entry },
    { "match-severity", NOTIFY_MATCHER, NOTIFY_KEY_LIST, .check = notify_matcher_check_entry },
    { "target",         NOTIFY_MATCHER, NOTIFY_KEY_LIST },
    { 0 },
};
/* clang-format on */

const NotifyKey *
notify_key_find(const char *type, const char *name)
{
    for (const NotifyKey *key = notify_keys; key->name != NULL; key++) {
        if (strcmp(key->name, name) == 0 && q_is_word_of(key->types, type)) {
            return key;
        }
    }
    return NULL;
}

bool
notify_key_check(const NotifyKey *key, const char *value, GError **error)
{
    if (key->check != NULL && !key->check(key->name, value, error)) {
        return false;
    }
    g_autoptr(QSectionConfig) file = q_section_config_parse(NULL);
    q_section_set(q_section_config_add(file, "smtp", "check", NULL), key->name, value);
    g_autofree char *text = q_section_config_checked_text(file, error);
    return text != NULL;
}
