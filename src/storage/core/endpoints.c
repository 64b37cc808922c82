#include "storage/core/endpoints.h"
#include <string.h>
#include "base/property_string.h"
#include "storage/core/type.h"

enum { HTTP_PORT = 80, HTTPS_PORT = 443 };

static void
endpoint_clear(gpointer endpoint)
{
    g_free(((StorageEndpoint *)endpoint)->host);
}

static void
add(GArray *endpoints, const char *host, uint16_t port)
{
    StorageEndpoint endpoint = { g_strdup(host), port };

    g_array_append_val(endpoints, endpoint);
}

/* @port: (nullable) */
static uint16_t
port_or(const char *port, uint16_t fallback)
{
    guint64 number = fallback;

    if (port != NULL) {
        g_ascii_string_to_unsigned(port, 10, 1, UINT16_MAX, &number, NULL);
    }
    return (uint16_t)number;
}

/* The option `port`, or that of the mount options. */
static uint16_t
port_of(const QSection *storage, uint16_t fallback)
{
    g_auto(GStrv) options = g_strsplit(q_section_get(storage, "options", ""), ",", -1);

    for (char **option = options; *option != NULL; option++) {
        if (g_str_has_prefix(*option, "port=")) {
            return port_or(*option + strlen("port="), fallback);
        }
    }
    return port_or(q_section_get(storage, "port", NULL), fallback);
}

/* @word: "HOST", "HOST:PORT" or "[IPV6]:PORT", or one of Ceph's "[v2:HOST:PORT/0" and "v1:HOST]" */
static void
add_word(GArray *endpoints, const QSection *storage, const char *word)
{
    const StorageType *type = storage_type_of(storage);
    bool has_more = type->port_option == NULL
                    || strstr(q_section_get(storage, "options", ""), type->port_option) != NULL;
    uint16_t port = port_of(storage, type->port);
    static const char pattern[] =
        "^\\[?(?:v[12]:)?(?|\\[([^]]+)\\](?::(\\d+))?|([^]:/]+)(?::(\\d+))?"
        "|([0-9a-fA-F:.]+))(?:/\\d+)?\\]?$";
    /* Without "v1:" or "v2:", a bracket belongs to an IPv6 address. */
    const char *from = word[0] == '[' && word[1] != 'v' ? "^\\[([^]]+)\\](?::(\\d+))?" : pattern;
    g_autoptr(GRegex) regex = g_regex_new(from, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    if (!g_regex_match(regex, word, 0, &match)) {
        return;
    }
    g_autofree char *host = g_match_info_fetch(match, 1), *given = g_match_info_fetch(match, 2);
    add(endpoints, host, port_or(given, port));
    for (size_t i = 0; has_more && i < G_N_ELEMENTS(type->more_ports) && type->more_ports[i] != 0;
         i++) {
        add(endpoints, host, type->more_ports[i]);
    }
}

/* Returns: (transfer full) (nullable) */
static char *
ceph_monitors(const char *conf)
{
    g_autoptr(GRegex) regex = g_regex_new("^[ \\t]*mon[ _-]host[ \\t]*=([^#\\n]*)",
                                          G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;

    return conf != NULL && g_regex_match(regex, conf, 0, &match) ? g_match_info_fetch(match, 1)
                                                                 : NULL;
}

/* @repository: "/PATH", or "rest:" or "s3:" and a URL */
static void
add_repository(GArray *endpoints, const char *repository)
{
    const char *colon = repository[0] != '/' ? strchr(repository, ':') : NULL;
    g_autoptr(GUri) url = colon != NULL ? g_uri_parse(colon + 1, G_URI_FLAGS_NONE, NULL) : NULL;

    if (url != NULL && g_uri_get_host(url) != NULL) {
        int standard = strcmp(g_uri_get_scheme(url), "http") == 0 ? HTTP_PORT : HTTPS_PORT;

        add(endpoints, g_uri_get_host(url),
            (uint16_t)(g_uri_get_port(url) > 0 ? g_uri_get_port(url) : standard));
    }
}

GArray *
storage_endpoints(const QSection *storage, const char *ceph_conf)
{
    const char *key = storage_type_of(storage)->server_key;
    g_autofree char *list = key != NULL ? g_strdup(q_section_get(storage, key, NULL)) : NULL;
    GArray *endpoints = g_array_new(FALSE, FALSE, sizeof(StorageEndpoint));

    g_array_set_clear_func(endpoints, endpoint_clear);
    if (list == NULL && g_strcmp0(key, "monhost") == 0) {
        list = ceph_monitors(ceph_conf);
    }
    g_auto(GStrv) words = g_strsplit_set(list != NULL ? list : "", " \t\r,;", -1);
    for (char **word = words; *word != NULL; word++) {
        add_word(endpoints, storage, *word);
    }
    add_repository(endpoints, q_section_get(storage, "repository", ""));
    return endpoints;
}
