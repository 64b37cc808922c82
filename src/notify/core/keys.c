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
const QKey notify_keys[] = {
    { "comment",        Q_KEY_STRING, ALL_TYPES },
    { "disable",        Q_KEY_BOOL,   ALL_TYPES },
    { "author",         Q_KEY_STRING, MAIL_TYPES },
    { "from-address",   Q_KEY_STRING, MAIL_TYPES, "smtp", .check = check_address },
    { "mailto",         Q_KEY_LINES,  MAIL_TYPES, .check = check_address },
    { "mailto-user",    Q_KEY_LINES,  MAIL_TYPES },
    { "server",         Q_KEY_STRING, "smtp", "smtp", .check = check_host },
    { "port",           Q_KEY_INT,    "smtp" },
    { "mode",           Q_KEY_STRING, "smtp matcher" },
    { "username",       Q_KEY_STRING, "smtp" },
    { "password",       Q_KEY_STRING, "smtp", .secret = true },
    { "server",         Q_KEY_STRING, "gotify", "gotify", .check = check_http_url },
    { "token",          Q_KEY_STRING, "gotify", "gotify", .secret = true },
    { "url",            Q_KEY_STRING, "webhook", "webhook", .check = check_url_template },
    { "method",         Q_KEY_STRING, "webhook", "webhook" },
    { "body",           Q_KEY_STRING, "webhook", .check = check_body },
    { "header",         Q_KEY_LINES,  "webhook", .check = check_header },
    { "secret",         Q_KEY_LINES,  "webhook", .secret = true, .check = check_secret },
    { "invert-match",   Q_KEY_BOOL,   NOTIFY_MATCHER },
    { "match-calendar", Q_KEY_LINES,  NOTIFY_MATCHER, .check = notify_matcher_check_entry },
    { "match-field",    Q_KEY_LINES,  NOTIFY_MATCHER, .check = notify_matcher_check_entry },
    { "match-severity", Q_KEY_LINES,  NOTIFY_MATCHER, .check = notify_matcher_check_entry },
    { "target",         Q_KEY_LINES,  NOTIFY_MATCHER },
    { 0 },
};
/* clang-format on */

bool
notify_key_check(const QKey *key, const char *value, GError **error)
{
    if (key->check != NULL && !key->check(key->name, value, error)) {
        return false;
    }
    g_autoptr(QSectionConfig) file = q_section_config_parse(NULL);
    q_section_set(q_section_config_add(file, "smtp", "check", NULL), key->name, value);
    g_autofree char *text = q_section_config_checked_text(file, error);
    return text != NULL;
}
