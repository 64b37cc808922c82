#include "http/settings.h"
#include <gio/gio.h>
#include <string.h>
#include "base/text_lines.h"
#include "http/tls_priority.h"

/* Cuts "KEY=VALUE" in two. A list of who may connect must not be passed over for a blank in it.
 * Returns: the value, or NULL; @line is the key then */
static char *
split(char *line)
{
    char *equals = strchr(line, '=');

    if (equals != NULL) {
        *equals = '\0';
    }
    g_strstrip(line);
    return equals != NULL ? g_strstrip(equals + 1) : NULL;
}

/* KEY="value", KEY='value' or KEY=value. Returns: (transfer full): the value, or NULL */
static char *
value_of(const char *text, const char *key)
{
    g_auto(GStrv) lines = q_text_lines(text);
    char *value = NULL;

    for (char **line = lines; *line != NULL; line++) {
        char *said = split(*line);
        if (said != NULL && strcmp(*line, key) == 0) {
            size_t length = strlen(said);
            bool quoted =
                length >= 2 && (*said == '"' || *said == '\'') && said[length - 1] == *said;
            g_free(value); /* the last one counts, as in a shell */
            value = quoted ? g_strndup(said + 1, length - 2) : g_strdup(said);
        }
    }
    return value;
}

static bool
flag(const char *text, const char *key, bool fallback)
{
    g_autofree char *value = value_of(text, key);

    return value != NULL ? strcmp(value, "0") != 0 && *value != '\0' : fallback;
}

static HttpAddresses *
list_of(const char *text, const char *key, bool *broken, GPtrArray *complaints)
{
    g_autofree char *value = value_of(text, key), *bad = NULL;
    HttpAddresses *list = value != NULL ? http_addresses_parse(value, &bad) : NULL;

    if (bad != NULL) {
        *broken = true;
        g_ptr_array_add(complaints,
                        g_strdup_printf("%s: '%s' is not an address, prefix or range", key, bad));
    }
    return list;
}

static bool
refuses(const char *text, GPtrArray *complaints)
{
    g_autofree char *policy = value_of(text, "POLICY");

    if (policy != NULL && strcmp(policy, "allow") != 0 && strcmp(policy, "deny") != 0) {
        g_ptr_array_add(
            complaints,
            g_strdup_printf("POLICY '%s' is treated as 'deny'; expected 'allow' or 'deny'",
                            policy));
    }
    return policy != NULL && strcmp(policy, "allow") != 0;
}

static void
complain_of_unknown(const char *text, GPtrArray *complaints)
{
    static const char *const known[] = { "ALLOW_FROM",
                                         "DENY_FROM",
                                         "POLICY",
                                         "LISTEN_IP",
                                         "CIPHERS",
                                         "CIPHERSUITES",
                                         "HONOR_CIPHER_ORDER",
                                         "COMPRESSION",
                                         "DISABLE_TLS_1_2",
                                         "DISABLE_TLS_1_3",
                                         "TLS_KEY_FILE",
                                         "PROXY_REAL_IP_HEADER",
                                         "PROXY_REAL_IP_ALLOW_FROM",
                                         NULL };
    g_auto(GStrv) lines = q_text_lines(text);

    for (char **line = lines; *line != NULL; line++) {
        split(*line);
        if (**line == '\0' || **line == '#') {
            continue;
        }
        if (strcmp(*line, "DHPARAMS") == 0) {
            g_ptr_array_add(complaints,
                            g_strdup("DHPARAMS has no effect: the groups of RFC 7919 are used"));
        } else if (!g_strv_contains(known, *line)) {
            g_ptr_array_add(complaints, g_strdup_printf("unknown setting '%s'", *line));
        }
    }
}

HttpSettings *
http_settings_parse(const char *text, GPtrArray *complaints)
{
    HttpSettings *settings = g_new0(HttpSettings, 1);
    g_autofree char *ciphers = value_of(text, "CIPHERS"), *suites = value_of(text, "CIPHERSUITES");
    TlsWishes wishes = { .ciphers = ciphers,
                         .ciphersuites = suites,
                         .client_chooses = !flag(text, "HONOR_CIPHER_ORDER", true),
                         .no_tls12 = flag(text, "DISABLE_TLS_1_2", false),
                         .no_tls13 = flag(text, "DISABLE_TLS_1_3", false) };

    settings->allow = list_of(text, "ALLOW_FROM", &settings->broken, complaints);
    settings->deny = list_of(text, "DENY_FROM", &settings->broken, complaints);
    settings->real_ip_from =
        list_of(text, "PROXY_REAL_IP_ALLOW_FROM", &settings->broken, complaints);
    settings->refuse = refuses(text, complaints);
    if (settings->broken) {
        g_ptr_array_add(
            complaints,
            g_strdup("until that is fixed, only 127.0.0.1, ::1 and cluster members can connect"));
    }
    settings->listen_ip = value_of(text, "LISTEN_IP");
    settings->no_compression = !flag(text, "COMPRESSION", true);
    settings->priority = tls_priority(&wishes, complaints);
    settings->key_file = value_of(text, "TLS_KEY_FILE");
    settings->real_ip_header = value_of(text, "PROXY_REAL_IP_HEADER");
    complain_of_unknown(text, complaints);
    return settings;
}

void
http_settings_free(HttpSettings *settings)
{
    http_addresses_free(settings->allow);
    http_addresses_free(settings->deny);
    http_addresses_free(settings->real_ip_from);
    g_free(settings->listen_ip);
    g_free(settings->priority);
    g_free(settings->key_file);
    g_free(settings->real_ip_header);
    g_free(settings);
}

bool
http_settings_admit(const HttpSettings *settings, const char *address)
{
    bool allowed = http_addresses_have(settings->allow, address);
    bool denied = http_addresses_have(settings->deny, address);

    if (settings->broken) {
        g_autoptr(GInetAddress) inet = g_inet_address_new_from_string(address);
        return inet != NULL && g_inet_address_get_is_loopback(inet);
    }
    return allowed != denied ? allowed : !settings->refuse;
}

char *
http_settings_client(const HttpSettings *settings, const char *peer, const char *header,
                     bool *believed)
{
    /* A proxy adds whom it speaks for at the end. */
    const char *comma = header != NULL ? strrchr(header, ',') : NULL;
    g_autofree char *last = g_strdup(comma != NULL ? comma + 1 : header);
    bool listed =
        settings->real_ip_from != NULL && http_addresses_have(settings->real_ip_from, peer);

    *believed = true;
    if (last == NULL || !g_hostname_is_ip_address(g_strstrip(last))
        || (settings->real_ip_from != NULL && !listed)) {
        return g_strdup(peer);
    }
    *believed = listed;
    return g_steal_pointer(&last);
}
