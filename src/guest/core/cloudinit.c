#include "guest/core/cloudinit.h"
#include <string.h>
#include "base/json.h"
#include "guest/core/machine.h"

#define NETS 32

/* ------------------------------------------------------------------ small things */

/* Any text as a value in YAML: JSON's strings are. */
static char *
quote(const char *text)
{
    g_autoptr(JsonNode) node = q_json_node_string(text);

    return q_json_text(node, Q_JSON_COMPACT);
}

static void
add_line(GString *out, const char *before, const char *text)
{
    g_autofree char *quoted = quote(text);

    g_string_append_printf(out, "%s%s\n", before, quoted);
}

static const char *
type_of(const GuestSection *section)
{
    const char *type = guest_get(section, "citype");

    return type != NULL                                              ? type
           : guest_windows_version(guest_get(section, "ostype")) > 0 ? "configdrive2"
                                                                     : "nocloud";
}

const char *
guest_cloudinit_label(const GuestSection *section)
{
    const char *type = type_of(section);

    return strcmp(type, "configdrive2") == 0 ? "config-2"
           : strcmp(type, "opennebula") == 0 ? "CONTEXT"
                                             : "cidata";
}

static char *
host_name(uint32_t vmid, const GuestSection *section, char **fqdn)
{
    const char *name = guest_get(section, "name");
    const char *domain = guest_get(section, "searchdomain");
    char *host = name != NULL ? g_strndup(name, strcspn(name, ".")) : g_strdup_printf("VM%u", vmid);

    *fqdn = name != NULL && strchr(name, '.') != NULL ? g_strdup(name)
            : domain != NULL ? g_strdup_printf("%s.%.*s", host, (int)strcspn(domain, " ,;"), domain)
                             : g_strdup(host);
    return host;
}

/* ------------------------------------------------------------------ user */

static char *
user_data(uint32_t vmid, const GuestSection *section)
{
    g_autofree char *fqdn = NULL;
    g_autofree char *host = host_name(vmid, section, &fqdn);
    const char *user = guest_get(section, "ciuser"), *password = guest_get(section, "cipassword");
    const char *keys = guest_get(section, "sshkeys");
    g_autofree char *plain = keys != NULL ? g_uri_unescape_string(keys, NULL) : NULL;
    g_auto(GStrv) lines = g_strsplit(plain != NULL ? plain : "", "\n", -1);
    GString *out = g_string_new("#cloud-config\n");
    bool any = false;

    add_line(out, "hostname: ", host);
    g_string_append(out, "manage_etc_hosts: true\n");
    add_line(out, "fqdn: ", fqdn);
    if (user != NULL) {
        add_line(out, "user: ", user);
        if (strcmp(user, "root") == 0) {
            g_string_append(out, "disable_root: False\n");
        }
    }
    if (password != NULL) {
        add_line(out, "password: ", password);
    }
    for (int i = 0; lines[i] != NULL; i++) {
        if (*g_strstrip(lines[i]) != '\0') {
            g_string_append(out, any ? "" : "ssh_authorized_keys:\n");
            add_line(out, "  - ", lines[i]);
            any = true;
        }
    }
    g_string_append(out, "chpasswd:\n  expire: False\n");
    if (user == NULL || strcmp(user, "root") != 0) {
        g_string_append(out, "users:\n  - default\n");
    }
    g_string_append_printf(out, "package_upgrade: %s\n",
                           guest_get_bool(section, "ciupgrade", true) ? "true" : "false");
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ addresses */

typedef struct {
    char *device; /* "eth0" */
    char *mac;
    char *ip, *mask, *gateway; /* "dhcp" as ip; NULL: none */
    char *ip6, *gateway6;      /* "auto", "dhcp" or CIDR */
    int prefix;
} Card;

static void
card_free(gpointer data)
{
    Card *card = data;

    g_free(card->device);
    g_free(card->mac);
    g_free(card->ip);
    g_free(card->mask);
    g_free(card->gateway);
    g_free(card->ip6);
    g_free(card->gateway6);
    g_free(card);
}

static bool
set_address(Card *card, const char *text, GError **error)
{
    const char *slash = strchr(text, '/');
    guint64 prefix = 0;

    if (strcmp(text, "dhcp") == 0) {
        card->ip = g_strdup(text);
        return true;
    }
    if (slash == NULL || !g_ascii_string_to_unsigned(slash + 1, 10, 0, 32, &prefix, NULL)) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is neither dhcp nor ADDRESS/PREFIX", text);
    }
    guint32 mask = prefix == 0 ? 0 : 0xffffffffu << (32 - prefix);
    card->prefix = prefix;
    card->ip = g_strndup(text, slash - text);
    card->mask =
        g_strdup_printf("%u.%u.%u.%u", mask >> 24, mask >> 16 & 255, mask >> 8 & 255, mask & 255);
    return true;
}

/* Cards without an `ipconfigN` are none of cloud-init's business. */
static GPtrArray *
read_cards(const GuestSection *section, GError **error)
{
    g_autoptr(GPtrArray) cards = g_ptr_array_new_with_free_func(card_free);

    for (int n = 0; n < NETS; n++) {
        g_autofree char *net_key = g_strdup_printf("net%d", n);
        g_autofree char *ip_key = g_strdup_printf("ipconfig%d", n);
        g_autoptr(QPropertyString) net = guest_get_properties(section, net_key, NULL);
        g_autoptr(QPropertyString) ip = guest_get_properties(section, ip_key, NULL);

        if (net == NULL || ip == NULL) {
            continue;
        }
        Card *card = g_new0(Card, 1);
        g_ptr_array_add(cards, card);
        card->device = g_strdup_printf("eth%d", n);
        card->mac = g_ascii_strdown(q_property_get(net, "macaddr", ""), -1);
        card->gateway = g_strdup(q_property_get(ip, "gw", NULL));
        card->ip6 = g_strdup(q_property_get(ip, "ip6", NULL));
        card->gateway6 = g_strdup(q_property_get(ip, "gw6", NULL));
        const char *address = q_property_get(ip, "ip", NULL);
        if (address != NULL && !set_address(card, address, error)) {
            q_prefix_error(error, "%s: ", ip_key);
            return NULL;
        }
    }
    return g_steal_pointer(&cards);
}

static char **
name_servers(const GuestSection *section, const GuestCloudHost *host)
{
    const char *given = guest_get(section, "nameserver");

    return g_strsplit_set(given != NULL               ? given
                          : host->nameservers != NULL ? host->nameservers
                                                      : "",
                          " ,;", -1);
}

static const char *
search_domain(const GuestSection *section, const GuestCloudHost *host)
{
    const char *given = guest_get(section, "searchdomain");

    return given != NULL ? given : host->searchdomain;
}

/* ------------------------------------------------------------------ network, version 1 */

static void
add_subnets(const Card *card, GString *out)
{
    if (card->ip != NULL && strcmp(card->ip, "dhcp") == 0) {
        g_string_append(out, "      - type: dhcp4\n");
    } else if (card->ip != NULL) {
        g_string_append(out, "      - type: static\n");
        add_line(out, "        address: ", card->ip);
        add_line(out, "        netmask: ", card->mask);
        if (card->gateway != NULL) {
            add_line(out, "        gateway: ", card->gateway);
        }
    }
    if (card->ip6 == NULL) {
        return;
    }
    if (strcmp(card->ip6, "auto") == 0) {
        g_string_append(out, "      - type: ipv6_slaac\n");
    } else if (strcmp(card->ip6, "dhcp") == 0) {
        g_string_append(out, "      - type: dhcp6\n");
    } else {
        g_string_append(out, "      - type: static6\n");
        add_line(out, "        address: ", card->ip6);
        if (card->gateway6 != NULL) {
            add_line(out, "        gateway: ", card->gateway6);
        }
    }
}

static char *
network_v1(const GuestSection *section, const GuestCloudHost *host, GPtrArray *cards)
{
    g_auto(GStrv) servers = name_servers(section, host);
    const char *search = search_domain(section, host);
    GString *out = g_string_new("version: 1\nconfig:\n");

    for (guint i = 0; i < cards->len; i++) {
        const Card *card = cards->pdata[i];

        g_string_append_printf(out, "    - type: physical\n      name: %s\n", card->device);
        add_line(out, "      mac_address: ", card->mac);
        g_string_append(out, "      subnets:\n");
        add_subnets(card, out);
    }
    if ((servers[0] != NULL && *servers[0] != '\0') || search != NULL) {
        g_string_append(out, "    - type: nameserver\n      address:\n");
        for (int i = 0; servers[i] != NULL; i++) {
            if (*servers[i] != '\0') {
                add_line(out, "      - ", servers[i]);
            }
        }
        if (search != NULL) {
            g_string_append(out, "      search:\n");
            add_line(out, "      - ", search);
        }
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ network, for config drives */

/* As Debian's /etc/network/interfaces: interfaces(5). */
static char *
network_interfaces(const GuestSection *section, const GuestCloudHost *host, GPtrArray *cards)
{
    g_auto(GStrv) servers = name_servers(section, host);
    g_autofree char *list = g_strjoinv(" ", servers);
    const char *search = search_domain(section, host);
    GString *out = g_string_new("auto lo\niface lo inet loopback\n\n");

    for (guint i = 0; i < cards->len; i++) {
        const Card *card = cards->pdata[i];

        g_string_append_printf(out, "auto %s\n", card->device);
        if (card->ip != NULL && strcmp(card->ip, "dhcp") == 0) {
            g_string_append_printf(out, "iface %s inet dhcp\n", card->device);
        } else if (card->ip != NULL) {
            g_string_append_printf(out,
                                   "iface %s inet static\n        address %s\n        netmask %s\n",
                                   card->device, card->ip, card->mask);
            if (card->gateway != NULL) {
                g_string_append_printf(out, "        gateway %s\n", card->gateway);
            }
        }
        if (card->ip6 != NULL && q_is_word_of("auto dhcp", card->ip6)) {
            g_string_append_printf(out, "iface %s inet6 %s\n", card->device, card->ip6);
        } else if (card->ip6 != NULL) {
            g_string_append_printf(out, "iface %s inet6 static\n        address %s\n", card->device,
                                   card->ip6);
            if (card->gateway6 != NULL) {
                g_string_append_printf(out, "        gateway %s\n", card->gateway6);
            }
        }
    }
    if (*list != '\0') {
        g_string_append_printf(out, "        dns-nameservers %s\n", list);
    }
    if (search != NULL) {
        g_string_append_printf(out, "        dns-search %s\n", search);
    }
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ OpenNebula */

static void
add_variable(GString *out, const char *name, const char *value)
{
    g_auto(GStrv) parts = g_strsplit(value, "'", -1);
    g_autofree char *safe = g_strjoinv("'\\''", parts);

    g_string_append_printf(out, "%s='%s'\n", name, safe);
}

static char *
context(uint32_t vmid, const GuestSection *section, const GuestCloudHost *host, GPtrArray *cards)
{
    g_autofree char *fqdn = NULL, *name = host_name(vmid, section, &fqdn);
    const char *keys = guest_get(section, "sshkeys");
    g_autofree char *plain = keys != NULL ? g_uri_unescape_string(keys, NULL) : NULL;
    g_auto(GStrv) servers = name_servers(section, host);
    g_autofree char *list = g_strjoinv(" ", servers);
    GString *out = g_string_new(NULL);

    add_variable(out, "SET_HOSTNAME", name);
    if (guest_get(section, "ciuser") != NULL) {
        add_variable(out, "USERNAME", guest_get(section, "ciuser"));
    }
    if (guest_get(section, "cipassword") != NULL) {
        add_variable(out, "CRYPTED_PASSWORD", guest_get(section, "cipassword"));
    }
    if (plain != NULL) {
        add_variable(out, "SSH_PUBLIC_KEY", g_strchomp(plain));
    }
    for (guint i = 0; i < cards->len; i++) {
        const Card *card = cards->pdata[i];
        const char *const values[][2] = { { "MAC", card->mac },   { "IP", card->ip },
                                          { "MASK", card->mask }, { "GATEWAY", card->gateway },
                                          { "IP6", card->ip6 },   { "GATEWAY6", card->gateway6 } };

        for (size_t v = 0; v < G_N_ELEMENTS(values); v++) {
            g_autofree char *variable = g_strdup_printf("ETH%s_%s", card->device + 3, values[v][0]);
            if (values[v][1] != NULL) {
                add_variable(out, variable, values[v][1]);
            }
        }
    }
    if (*list != '\0') {
        add_variable(out, "DNS", list);
    }
    g_string_append(out, "NETWORK='YES'\n");
    return g_string_free(out, FALSE);
}

/* ------------------------------------------------------------------ the files */

static void
file_free(gpointer data)
{
    GuestCloudFile *file = data;

    g_free(file->path);
    g_free(file->text);
    g_free(file);
}

static void
add_file(GPtrArray *files, const char *path, const char *text)
{
    GuestCloudFile *file = g_new0(GuestCloudFile, 1);

    file->path = g_strdup(path);
    file->text = g_strdup(text);
    g_ptr_array_add(files, file);
}

/* A guest runs its first boot again when what it was told has changed. */
static char *
instance_id(const char *user, const char *network)
{
    g_autofree char *both = g_strconcat(user, network, NULL);

    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, both, -1);
}

char *
guest_cloudinit_text(uint32_t vmid, const GuestSection *section, const GuestCloudHost *host,
                     const char *type, GError **error)
{
    g_autoptr(GPtrArray) cards = read_cards(section, error);
    bool drive = strcmp(type_of(section), "configdrive2") == 0;

    if (cards == NULL) {
        return NULL;
    }
    g_autofree char *user = g_strdup(host->user);
    g_autofree char *network = g_strdup(host->network);
    if (user == NULL) {
        user = user_data(vmid, section);
    }
    if (network == NULL) {
        network =
            drive ? network_interfaces(section, host, cards) : network_v1(section, host, cards);
    }
    if (strcmp(type, "user") == 0) {
        return g_steal_pointer(&user);
    }
    if (strcmp(type, "network") == 0) {
        return g_steal_pointer(&network);
    }
    g_autofree char *id = instance_id(user, network);
    return host->meta != NULL ? g_strdup(host->meta)
           : drive ? g_strdup_printf("{\"network_config\":{\"content_path\":\"/content/0000\"},"
                                     "\"uuid\":\"%s\"}\n",
                                     id)
                   : g_strdup_printf("instance-id: %s\n", id);
}

GPtrArray *
guest_cloudinit_files(uint32_t vmid, const GuestSection *section, const GuestCloudHost *host,
                      GError **error)
{
    g_autoptr(GPtrArray) files = g_ptr_array_new_with_free_func(file_free);
    const char *vendor = host->vendor != NULL ? host->vendor : "";

    if (strcmp(type_of(section), "opennebula") == 0) {
        g_autoptr(GPtrArray) cards = read_cards(section, error);
        if (cards == NULL) {
            return NULL;
        }
        g_autofree char *text = context(vmid, section, host, cards);
        add_file(files, "context.sh", text);
        return g_steal_pointer(&files);
    }
    g_autofree char *user = guest_cloudinit_text(vmid, section, host, "user", error);
    g_autofree char *network =
        user != NULL ? guest_cloudinit_text(vmid, section, host, "network", error) : NULL;
    g_autofree char *meta =
        network != NULL ? guest_cloudinit_text(vmid, section, host, "meta", error) : NULL;
    if (meta == NULL) {
        return NULL;
    }
    bool drive = strcmp(type_of(section), "configdrive2") == 0;
    add_file(files, drive ? "openstack/latest/user_data" : "user-data", user);
    add_file(files, drive ? "openstack/content/0000" : "network-config", network);
    add_file(files, drive ? "openstack/latest/meta_data.json" : "meta-data", meta);
    add_file(files, drive ? "openstack/latest/vendor_data.json" : "vendor-data",
             drive && *vendor == '\0' ? "{}" : vendor);
    return g_steal_pointer(&files);
}

/* ------------------------------------------------------------------ what the image says */

bool
guest_cloudinit_uses(const char *key)
{
    return q_matches("ci[a-z]+|ipconfig\\d+|nameserver|searchdomain|sshkeys|name", key);
}

static bool
is_added(const GuestSection *image, const char *key)
{
    const char *added = guest_get(image, "added");
    g_auto(GStrv) keys = g_strsplit(added != NULL ? added : "", ",", -1);

    return g_strv_contains((const char *const *)keys, key);
}

void
guest_cloudinit_changed(GuestConfig *config, const char *key, const char *before)
{
    GuestSection *image = guest_cloudinit_uses(key) ? guest_config_cloudinit(config, true) : NULL;

    if (image == NULL || guest_get(image, key) != NULL || is_added(image, key)) {
        return; /* it keeps what the image says, not what was in between */
    }
    if (before != NULL) {
        guest_set(image, key, before);
        return;
    }
    const char *added = guest_get(image, "added");
    g_autofree char *list = added != NULL ? g_strdup_printf("%s,%s", added, key) : g_strdup(key);
    guest_set(image, "added", list);
}

void
guest_cloudinit_written(GuestConfig *config)
{
    GuestSection *image = guest_config_cloudinit(config, false);

    if (image != NULL) {
        g_autoptr(GPtrArray) keys = guest_section_keys(image);

        for (guint i = 0; i < keys->len; i++) {
            g_autofree char *key = g_strdup(keys->pdata[i]);
            guest_set(image, key, NULL);
        }
    }
}

bool
guest_cloudinit_is_due(GuestConfig *config)
{
    const GuestSection *image = guest_config_cloudinit(config, false);
    const char *hotplug = guest_get(guest_config_main(config), "hotplug");

    return image != NULL && !guest_section_is_empty(image) && hotplug != NULL
           && q_matches("(.*,)?cloudinit(,.*)?", hotplug);
}

void
guest_cloudinit_as_written(GuestConfig *config)
{
    const GuestSection *image = guest_config_cloudinit(config, false);
    GuestSection *main = guest_config_main(config);
    g_autoptr(GPtrArray) keys = image != NULL ? guest_section_keys(image) : g_ptr_array_new();
    const char *added = image != NULL ? guest_get(image, "added") : NULL;
    g_auto(GStrv) absent = g_strsplit(added != NULL ? added : "", ",", -1);

    for (guint i = 0; i < keys->len; i++) {
        if (strcmp(keys->pdata[i], "added") != 0) {
            guest_set(main, keys->pdata[i], guest_get(image, keys->pdata[i]));
        }
    }
    for (int i = 0; absent[i] != NULL; i++) {
        guest_set(main, absent[i], NULL);
    }
}
