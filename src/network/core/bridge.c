#include "network/core/bridge.h"
#include <string.h>
#include "base/property_string.h"
#include "network/core/interfaces_priv.h"

static bool
is_link_option(const InterfacesLine *line)
{
    static const char *const prefixes[] = { "bond-",     "vlan-",     "link-",    "offload-",
                                            "ethernet-", "hardware-", "hwaddress" };

    for (size_t i = 0; i < G_N_ELEMENTS(prefixes); i++) {
        if (g_str_has_prefix(line->key, prefixes[i])) {
            return true;
        }
    }
    return strstr(line->value, "ethtool ") != NULL;
}

static bool
check_stanza(const InterfacesBlock *block, GError **error)
{
    if (block->head_rest != NULL
        || (block->method != NULL && !q_is_word_of("static dhcp auto manual", block->method))) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s' cannot be moved to a bridge",
                           block->head);
    }
    for (guint i = 0; i < block->lines->len; i++) {
        const InterfacesLine *line = block->lines->pdata[i];

        if (line->key == NULL || is_link_option(line)) {
            continue;
        }
        if (g_str_has_prefix(line->key, "wpa-") || g_str_has_prefix(line->key, "wireless-")) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s is wireless", block->name);
        }
        if (strstr(line->value, block->name) != NULL) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED, "'%s %s' names %s instead of $IFACE",
                               line->key, line->value, block->name);
        }
    }
    return true;
}

static bool
check_port(const Interfaces *file, const char *port, GError **error)
{
    g_autofree char *alias = g_strconcat(port, ":", NULL);

    if (file->warnings->len > 0) {
        return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s", (char *)file->warnings->pdata[0]);
    }
    for (guint i = 0; i < file->blocks->len; i++) {
        const InterfacesBlock *block = file->blocks->pdata[i];

        if (block->name != NULL && g_str_has_prefix(block->name, alias)) {
            return q_set_error(error, Q_ERROR_UNSUPPORTED, "%s has the alias %s", port,
                               block->name);
        }
        if (g_strcmp0(block->name, port) == 0 && !check_stanza(block, error)) {
            return false;
        }
    }
    return interfaces_has(file, port)
           || q_set_error(error, Q_ERROR_UNSUPPORTED, "the file has no stanza for %s", port);
}

/* Appends the stanza to @out under the name @bridge, and leaves a manual one in its place. */
static void
move_stanza(InterfacesBlock *block, const char *bridge, GString *out)
{
    const char *family = block->family == INTERFACES_IPV6 ? "inet6" : "inet";

    g_string_append_printf(out, "iface %s", bridge);
    if (block->method != NULL) {
        g_string_append_printf(out, " %s %s", family, block->method);
    }
    g_string_append_c(out, '\n');
    for (guint i = 0; i < block->lines->len;) {
        const InterfacesLine *line = block->lines->pdata[i];
        bool moves = line->key != NULL && !is_link_option(line);

        if (moves) {
            g_string_append_printf(out, "%s\n", line->raw);
        }
        if (moves && strcmp(line->key, "mtu") != 0) {
            g_ptr_array_remove_index(block->lines, i);
        } else {
            i++;
        }
    }
    g_free(block->head);
    block->head = g_strdup_printf("iface %s %s manual", block->name, family);
}

char *
network_bridge_insert(const char *text, const char *bridge, const char *port, const char *mac,
                      GError **error)
{
    g_autoptr(Interfaces) file = interfaces_parse(text);
    g_autoptr(GString) added = g_string_new(NULL);

    if (!check_port(file, port, error)) {
        return NULL;
    }
    const GPtrArray *stanzas = g_hash_table_lookup(file->stanzas, port);
    for (InterfacesFamily family = INTERFACES_IPV4; family <= INTERFACES_IPV6; family++) {
        for (guint i = 0; i < stanzas->len; i++) {
            InterfacesBlock *block = stanzas->pdata[i];
            bool is_first = added->len == 0;

            if (block->family != family) {
                continue;
            }
            move_stanza(block, bridge, added);
            if (is_first) {
                g_string_append_printf(
                    added, "\thwaddress %s\n\tbridge-ports %s\n\tbridge-stp off\n\tbridge-fd 0\n",
                    mac, port);
            }
        }
    }
    g_autofree char *kept = interfaces_text(file);
    return g_strdup_printf("%s\nauto %s\n%s", kept, bridge, added->str);
}
