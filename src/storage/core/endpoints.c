#include "storage/core/endpoints.h"
#include <string.h>
#include "base/property_string.h"

enum { PORTS_MAX = 3 };

typedef struct {
    const char *types, *key;
    uint16_t port; /* unless the server's address or the option `port` has another */
    uint16_t further[PORTS_MAX];
} Server;

/* clang-format off */
static const Server servers[] = {
    { "nfs",               "server",  2049,  { 0 } },
    { "cifs",              "server",  445,   { 0 } },
    { "pbs",               "server",  8007,  { 0 } },
    { "esxi",              "server",  443,   { 0 } },
    { "iscsi iscsidirect", "portal",  3260,  { 0 } },
    { "zfs",               "portal",  3260,  { 22 } },
    { "glusterfs",         "server",  24007, { 49152 } },
    { "glusterfs",         "server2", 24007, { 49152 } },
    { "rbd cephfs",        "monhost", 6789,  { 3300, 6800 } },
};
static const Server nfs3 = { "nfs", "server", 2049, { 111 } }; /* with the portmapper */
/* clang-format on */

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

/* @word: "HOST", "HOST:PORT" or "[IPV6]:PORT", or one of Ceph's "[v2:HOST:PORT/0" and "v1:HOST]" */
static void
add_word(GArray *endpoints, const Server *server, uint16_t port, const char *word)
{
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
    for (int i = 0; i < PORTS_MAX && server->further[i] != 0; i++) {
        add(endpoints, host, server->further[i]);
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

static bool
is_nfs3(const QSection *storage)
{
    return strstr(q_section_get(storage, "options", ""), "vers=3") != NULL;
}

GArray *
storage_endpoints(const QSection *storage, const char *ceph_conf)
{
    GArray *endpoints = g_array_new(FALSE, FALSE, sizeof(StorageEndpoint));

    g_array_set_clear_func(endpoints, endpoint_clear);
    for (size_t i = 0; i < G_N_ELEMENTS(servers); i++) {
        const Server *server = &servers[i];

        if (!q_is_word_of(server->types, q_section_type(storage))) {
            continue;
        }
        if (strcmp(server->types, "nfs") == 0 && is_nfs3(storage)) {
            server = &nfs3;
        }
        g_autofree char *list = g_strdup(q_section_get(storage, server->key, NULL));
        if (list == NULL && strcmp(server->key, "monhost") == 0) {
            list = ceph_monitors(ceph_conf);
        }
        g_auto(GStrv) words = g_strsplit_set(list != NULL ? list : "", " \t\r,;", -1);
        for (char **word = words; *word != NULL; word++) {
            add_word(endpoints, server, port_or(q_section_get(storage, "port", NULL), server->port),
                     *word);
        }
    }
    return endpoints;
}
