#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "api/nodes/methods.h"
#include "api/sdn/methods.h"
#include "base/property_string.h"
#include "base/round_trip.h"
#include "ops/network/apply.h"
#include "sys/file.h"
#include "sys/process.h"

enum { PREFIX_MAX = 32 };

typedef struct {
    char *node, *iface, *type;
    GHashTable *options;
    char **delete;
} NetArgs;

/* ------------------------------------------------------------------ options of an interface */

/* clang-format off */
#define OPTION(NAME, KIND, ...) { .field = NAME, .kind = KIND, .optional = true, __VA_ARGS__ }
#define OVS ": not supported, Quorate uses Linux bridges."
static const ApiParam options[] = {
    OPTION("address", API_STRING, .requires = "netmask", .doc = "IPv4 address."),
    OPTION("address6", API_STRING, .requires = "netmask6", .doc = "IPv6 address."),
    OPTION("autostart", API_BOOLEAN, .doc = "Bring the interface up at boot."),
    OPTION("bond-primary", API_STRING, .format = "pve-iface", .doc = "Preferred link of an active-backup bond."),
    OPTION("bond_mode", API_ENUM, API_VALUES("balance-rr", "active-backup", "balance-xor", "broadcast", "802.3ad", "balance-tlb", "balance-alb", "balance-slb", "lacp-balance-slb", "lacp-balance-tcp"), .doc = "Bonding mode."),
    OPTION("bond_xmit_hash_policy", API_ENUM, API_VALUES("layer2", "layer2+3", "layer3+4"), .doc = "Transmit hash policy of a bond."),
    OPTION("bridge_ports", API_STRING, .doc = "Interfaces in the bridge."),
    OPTION("bridge_vids", API_STRING, .doc = "VLANs that may pass: \"2-4094\"."),
    OPTION("bridge_vlan_aware", API_BOOLEAN, .doc = "The bridge is VLAN-aware."),
    OPTION("cidr", API_STRING, .format = "CIDR", .doc = "IPv4 address with prefix: 10.0.0.1/24."),
    OPTION("cidr6", API_STRING, .format = "CIDR", .doc = "IPv6 address with prefix."),
    OPTION("comments", API_STRING, .doc = "Free-form description."),
    OPTION("comments6", API_STRING, .doc = "Comment on the IPv6 configuration."),
    OPTION("gateway", API_STRING, .doc = "IPv4 gateway."),
    OPTION("gateway6", API_STRING, .doc = "IPv6 gateway."),
    OPTION("mtu", API_INTEGER, API_MIN(1280), API_MAX(65520), .doc = "MTU."),
    OPTION("netmask", API_STRING, .requires = "address", .doc = "IPv4 netmask: 24 or 255.255.255.0."),
    OPTION("netmask6", API_INTEGER, API_MIN(0), API_MAX(128), .requires = "address6", .doc = "IPv6 prefix length."),
    OPTION("ovs_bonds", API_STRING, .doc = "Open vSwitch" OVS),
    OPTION("ovs_bridge", API_STRING, .doc = "Open vSwitch" OVS),
    OPTION("ovs_options", API_STRING, .max_length = 1024, .doc = "Open vSwitch" OVS),
    OPTION("ovs_ports", API_STRING, .doc = "Open vSwitch" OVS),
    OPTION("ovs_tag", API_INTEGER, API_MIN(1), API_MAX(4094), .doc = "Open vSwitch" OVS),
    OPTION("slaves", API_STRING, .doc = "Interfaces in the bond."),
    OPTION("vlan-id", API_INTEGER, API_MIN(1), API_MAX(4094), .doc = "VLAN tag of a VLAN interface."),
    OPTION("vlan-raw-device", API_STRING, .format = "pve-iface", .doc = "Interface that carries the VLAN."),
};

/* Which line of the file says it. */
static const struct { const char *name, *key; InterfacesFamily family; } lines[] = {
    { "bond-primary", "bond-primary" },       { "bond_mode", "bond-mode" },
    { "bond_xmit_hash_policy", "bond-xmit-hash-policy" },
    { "bridge_ports", "bridge-ports" },       { "bridge_vids", "bridge-vids" },
    { "bridge_vlan_aware", "bridge-vlan-aware" },
    { "gateway", "gateway" },                 { "gateway6", "gateway", INTERFACES_IPV6 },
    { "mtu", "mtu" },                         { "slaves", "bond-slaves" },
    { "vlan-id", "vlan-id" },                 { "vlan-raw-device", "vlan-raw-device" },
};
/* clang-format on */

static bool
describe_option(size_t n, ApiParam *param)
{
    if (n >= G_N_ELEMENTS(options)) {
        return false;
    }
    *param = options[n];
    return true;
}

static bool
check_option(const char *name, const char *value, GError **error)
{
    unsigned char address[sizeof(struct in6_addr)];
    bool six = g_str_has_suffix(name, "6");

    if (g_str_has_prefix(name, "ovs")) {
        return q_set_error(error, Q_ERROR_INVALID, "Open vSwitch is not supported: use a bridge");
    }
    if ((g_str_has_prefix(name, "address") || g_str_has_prefix(name, "gateway")) && *value != '\0'
        && inet_pton(six ? AF_INET6 : AF_INET, value, address) != 1) {
        return q_set_error(error, Q_ERROR_INVALID, "'%s' is not an IPv%d address", value,
                           six ? 6 : 4);
    }
    /* A line of its own in the file: ifupdown would run what it says. */
    if (strpbrk(value, g_str_has_prefix(name, "comments") ? "\r" : "\r\n") != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "must be one line");
    }
    g_autofree char *words = g_strstrip(g_strdup(value));
    if (!g_str_has_prefix(name, "comments") && !q_line_round_trips(NULL, words, error)) {
        return false;
    }
    return g_str_has_prefix(name, "comments") || strchr(value, '\\') == NULL
           || q_set_error(error, Q_ERROR_INVALID,
                          "must not contain a backslash, which would join the next line");
}

static const ApiSplice option_splice = { .describe = describe_option, .check = check_option };

/* ------------------------------------------------------------------ the files */

static bool
write_plan(const Interfaces *file, GError **error)
{
    g_autofree char *text = interfaces_text(file);
    g_autoptr(Interfaces) read = interfaces_parse(text);
    g_autoptr(GPtrArray) names = interfaces_names(file);

    /* The round-trip guard. */
    g_ptr_array_extend_and_steal(names, interfaces_names(read));
    for (guint i = 0; i < names->len; i++) {
        if (!interfaces_same(file, read, names->pdata[i])) {
            return q_round_trip_refuse(error, names->pdata[i], NULL);
        }
    }
    return q_file_write_atomic(INTERFACES_PLANNED, text, strlen(text), 0644, error);
}

/* ------------------------------------------------------------------ telling */

static bool
exists(const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", name, NULL);

    return access(path, F_OK) == 0;
}

static const char *
get4(const Interfaces *file, const char *name, const char *key)
{
    return interfaces_get(file, name, INTERFACES_IPV4, key);
}

static const char *
type_of(const Interfaces *file, const char *name)
{
    g_autofree char *bridge = g_build_filename("/sys/class/net", name, "bridge", NULL);
    g_autofree char *bond = g_build_filename("/sys/class/net", name, "bonding", NULL);

    if (strcmp(name, "lo") == 0) {
        return "unknown";
    }
    return get4(file, name, "bridge-ports") != NULL || access(bridge, F_OK) == 0 ? "bridge"
           : get4(file, name, "bond-slaves") != NULL || access(bond, F_OK) == 0  ? "bond"
           : strchr(name, ':') != NULL                                           ? "alias"
           : strchr(name, '.') != NULL || g_str_has_prefix(name, "vlan")
                   || get4(file, name, "vlan-raw-device") != NULL
               ? "vlan"
               : "eth";
}

/* "255.255.255.0" → 24, "24" → 24; -1: neither. */
static int
prefix_of(const char *mask)
{
    struct in_addr bits;

    if (strchr(mask, '.') == NULL) {
        return (int)g_ascii_strtoll(mask, NULL, 10);
    }
    if (inet_pton(AF_INET, mask, &bits) != 1) {
        return -1;
    }
    int prefix = __builtin_popcount(bits.s_addr);
    return prefix == 0 || ntohl(bits.s_addr) == 0xffffffffU << (PREFIX_MAX - prefix) ? prefix : -1;
}

static void
put_address(JsonObject *row, const Interfaces *file, const char *name, InterfacesFamily family)
{
    bool six = family == INTERFACES_IPV6;
    const char *value = interfaces_get(file, name, family, "address");
    const char *mask = interfaces_get(file, name, family, "netmask");

    if (value == NULL) {
        return;
    }
    g_auto(GStrv) parts = g_strsplit(value, "/", 2);
    mask = parts[1] != NULL ? parts[1] : mask;
    json_object_set_string_member(row, six ? "address6" : "address", parts[0]);
    if (mask != NULL) {
        g_autofree char *prefix = g_strdup_printf("%d", prefix_of(mask));
        g_autofree char *cidr = g_strdup_printf("%s/%s", parts[0], prefix);
        json_object_set_string_member(row, six ? "netmask6" : "netmask", prefix);
        json_object_set_string_member(row, six ? "cidr6" : "cidr", cidr);
    }
}

/* "eth0.99" and "vlan99" say what they are without a line of their own. */
static void
put_vlan(JsonObject *row, const char *name)
{
    const char *dot = strrchr(name, '.');
    const char *id = dot != NULL ? dot + 1 : name + strcspn(name, "0123456789");

    if (*id != '\0' && strspn(id, "0123456789") == strlen(id)) {
        json_object_set_string_member(row, "vlan-id", id);
    }
    if (dot != NULL) {
        g_autofree char *carrier = g_strndup(name, (gsize)(dot - name));
        json_object_set_string_member(row, "vlan-raw-device", carrier);
    }
}

/* Numbers too are told as the file has them, as text: clients insist. */
static void
put_lines(JsonObject *row, const Interfaces *file, const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        const char *value = interfaces_get(file, name, lines[i].family, lines[i].key);
        if (value == NULL) {
            continue;
        }
        if (strcmp(lines[i].name, "bridge_vlan_aware") == 0) {
            bool on;
            json_object_set_int_member(row, lines[i].name, q_parse_bool(value, &on) && on);
        } else {
            json_object_set_string_member(row, lines[i].name,
                                          strcmp(value, "none") == 0 ? "" : value);
        }
    }
}

/* @priority: the place of the interface in the file, from 1; 0 if it is not there */
static JsonObject *
describe(const Interfaces *file, const char *name, guint priority)
{
    JsonObject *row = json_object_new();
    JsonArray *families = json_array_new();
    const char *method = interfaces_method(file, name, INTERFACES_IPV4),
               *method6 = interfaces_method(file, name, INTERFACES_IPV6);
    g_autofree char *comments = interfaces_comment(file, name, INTERFACES_IPV4);
    g_autofree char *comments6 = interfaces_comment(file, name, INTERFACES_IPV6);

    json_object_set_string_member(row, "iface", name);
    json_object_set_string_member(row, "type", type_of(file, name));
    json_object_set_string_member(row, "method", method != NULL ? method : "manual");
    json_object_set_string_member(row, "method6", method6 != NULL ? method6 : "manual");
    if (method != NULL || method6 == NULL) {
        json_array_add_string_element(families, "inet");
    }
    if (method6 != NULL) {
        json_array_add_string_element(families, "inet6");
    }
    json_object_set_array_member(row, "families", families);
    if (interfaces_is_auto(file, name)) {
        json_object_set_int_member(row, "autostart", 1);
    }
    if (priority > 0) {
        json_object_set_int_member(row, "priority", priority);
    }
    if (exists(name)) {
        json_object_set_int_member(row, "exists", 1);
    }
    if (nodes_network_is_up(name)) {
        json_object_set_int_member(row, "active", 1);
    }
    put_address(row, file, name, INTERFACES_IPV4);
    put_address(row, file, name, INTERFACES_IPV6);
    if (strcmp(q_json_string(row, "type", ""), "vlan") == 0) {
        put_vlan(row, name);
    }
    put_lines(row, file, name);
    q_json_set_optional(row, "comments", comments);
    q_json_set_optional(row, "comments6", comments6);
    return row;
}

/* Those of the file, and real links that it does not name; not those of guests. */
static GPtrArray *
all_names(const Interfaces *file)
{
    static const char *const others[] = { "tap",   "veth", "fwbr",
                                          "fwpr",  "fwln", "bonding_masters",
                                          "dummy", NULL };
    g_autoptr(GPtrArray) known = interfaces_names(file);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GDir) dir = g_dir_open("/sys/class/net", 0, NULL);
    const char *name;

    for (guint i = 0; i < known->len; i++) {
        g_ptr_array_add(names, g_strdup(known->pdata[i]));
    }
    while (dir != NULL && (name = g_dir_read_name(dir)) != NULL) {
        bool ours = !interfaces_has(file, name);
        for (int i = 0; others[i] != NULL; i++) {
            ours = ours && !g_str_has_prefix(name, others[i]);
        }
        if (ours) {
            g_ptr_array_add(names, g_strdup(name));
        }
    }
    return names;
}

/* ------------------------------------------------------------------ rows that look */

/* clang-format off */
#define PARAM_NODE API_PARAM(NetArgs, node, API_NODE, .doc = "Name of the node.")
#define PARAM_IFACE API_PARAM(NetArgs, iface, API_STRING, .format = "pve-iface", .min_length = 2, .max_length = 20, .doc = "Name of the interface.")
#define PARAM_OPTIONS API_PARAM(NetArgs, options, API_SPLICE, .optional = true, .splice = &option_splice, .doc = "Type of the interface.")
#define TYPES "bridge", "bond", "eth", "alias", "vlan", "fabric", "OVSBridge", "OVSBond", "OVSPort", "OVSIntPort", "vnet"
static const ApiParam list_params[] = {
    PARAM_NODE,
    API_PARAM(NetArgs, type, API_ENUM, .optional = true, API_VALUES(TYPES, "any_bridge", "any_local_bridge", "include_sdn"), .doc = "Only of this type."),
    { 0 },
};
static const ApiColumn columns[] = {
    { "iface",     API_STRING,  .doc = "Name." },
    { "type",      API_STRING,  .doc = "bridge, bond, eth, alias, vlan or vnet." },
    { "method",    API_STRING,  .optional = true, .doc = "IPv4 configuration method." },
    { "method6",   API_STRING,  .optional = true, .doc = "IPv6 configuration method." },
    { "priority",  API_INTEGER, .optional = true, .doc = "Position in the file; absent if it is not configured." },
    { "active",    API_BOOLEAN, .optional = true, .doc = "The interface is up." },
    { "exists",    API_BOOLEAN, .optional = true, .doc = "The interface exists." },
    { "autostart", API_BOOLEAN, .optional = true, .doc = "It is brought up at boot." },
    { "cidr",      API_STRING,  .optional = true, .doc = "IPv4 address with prefix." },
    { "cidr6",     API_STRING,  .optional = true, .doc = "IPv6 address with prefix." },
    { "gateway",   API_STRING,  .optional = true, .doc = "IPv4 gateway." },
    { 0 },
};
/* clang-format on */

static bool
is_wanted(const char *type, const char *wanted)
{
    return wanted == NULL || strcmp(wanted, "include_sdn") == 0 || strcmp(type, wanted) == 0
           || (g_str_has_prefix(wanted, "any_") && strcmp(type, "bridge") == 0);
}

static void
warn_about_lines(ApiCall *call, const Interfaces *file)
{
    const GPtrArray *warnings = interfaces_warnings(file);
    const char *path = access(INTERFACES_PLANNED, F_OK) == 0 ? INTERFACES_PLANNED : INTERFACES_FILE;

    for (guint i = 0; i < warnings->len; i++) {
        api_warn(call, "%s: %s", path, (char *)warnings->pdata[i]);
    }
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const NetArgs *args = data;
    g_autoptr(Interfaces) file = nodes_network_plan();
    g_autoptr(GPtrArray) names = all_names(file);
    JsonArray *rows = json_array_new();

    warn_about_lines(call, file);
    for (guint i = 0; i < names->len; i++) {
        const char *name = names->pdata[i];

        if (strcmp(name, "lo") != 0 && is_wanted(type_of(file, name), args->type)) {
            json_array_add_object_element(
                rows, describe(file, name, interfaces_has(file, name) ? i + 1 : 0));
        }
    }
    if (args->type != NULL && q_is_word_of("any_bridge include_sdn vnet", args->type)) {
        api_sdn_add_vnets(call, rows);
    }
    if (access(INTERFACES_PLANNED, F_OK) == 0) {
        const char *argv[] = { "diff", "-b", "-U5", INTERFACES_FILE, INTERFACES_PLANNED, NULL };
        g_autofree char *changes = NULL;
        if (q_run(argv, &(QRunOptions){ .timeout_ms = 5000 }, &changes, NULL, NULL) >= 0) {
            api_set_changes(call, changes);
        }
    }
    return q_json_node_array(rows);
}

const ApiMethod api_nodes_network = {
    .verb = API_GET,
    .path = "/nodes/{node}/network",
    .doc = "Network interfaces, including pending changes. `changes`, beside `data`, is the diff "
           "that is not applied yet.",
    .params = list_params,
    .returns = API_ROWS,
    .columns = columns,
    .access = "all",
    .on_node = "node",
    .run = list_run,
};

static const ApiParam one_params[] = { PARAM_NODE, PARAM_IFACE, { 0 } };

static bool
check_there(const Interfaces *file, const char *name, GError **error)
{
    return interfaces_has(file, name)
           || api_blame(error, "iface", "interface does not exist: '%s'", name);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const NetArgs *args = data;
    g_autoptr(Interfaces) file = nodes_network_plan();
    g_autoptr(GPtrArray) names = interfaces_names(file);
    guint place;

    warn_about_lines(call, file);
    if (!exists(args->iface) && !check_there(file, args->iface, error)) {
        return NULL;
    }
    bool listed = g_ptr_array_find_with_equal_func(names, args->iface, g_str_equal, &place);
    return q_json_node_object(describe(file, args->iface, listed ? place + 1 : 0));
}

const ApiMethod api_nodes_network_read = {
    .verb = API_GET,
    .path = "/nodes/{node}/network/{iface}",
    .doc = "One network interface.",
    .params = one_params,
    .returns = API_OBJECT,
    .columns = columns,
    .access = "perm(/nodes/{node}, Sys.Audit)",
    .on_node = "node",
    .run = read_run,
};

/* ------------------------------------------------------------------ changing the plan */

static const char *
given(const NetArgs *args, const char *name)
{
    return args->options != NULL ? g_hash_table_lookup(args->options, name) : NULL;
}

/* Address and prefix, from `cidr` or from `address` with `netmask`. */
static bool
set_address(Interfaces *file, const NetArgs *args, InterfacesFamily family, GError **error)
{
    bool six = family == INTERFACES_IPV6;
    const char *cidr = given(args, six ? "cidr6" : "cidr"),
               *address = given(args, six ? "address6" : "address"),
               *mask = given(args, six ? "netmask6" : "netmask");
    g_autofree char *text = g_strdup(cidr);

    if (cidr == NULL && address != NULL && mask != NULL) {
        int prefix = prefix_of(mask);
        if (prefix < 0) {
            return api_blame(error, six ? "netmask6" : "netmask", "'%s' is not a netmask", mask);
        }
        text = g_strdup_printf("%s/%d", address, prefix);
    }
    if (text != NULL) {
        interfaces_set_method(file, args->iface, family, "static");
        interfaces_set(file, args->iface, family, "netmask", NULL);
        interfaces_set(file, args->iface, family, "address", text);
    }
    return true;
}

static void
set_lines(Interfaces *file, const NetArgs *args)
{
    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        const char *value = given(args, lines[i].name);
        if (value == NULL) {
            continue;
        }
        if (interfaces_method(file, args->iface, lines[i].family) == NULL) {
            interfaces_set_method(file, args->iface, lines[i].family, "manual");
        }
        if (strcmp(lines[i].name, "bridge_vlan_aware") == 0) {
            value = strcmp(value, "1") == 0 ? "yes" : NULL;
        } else if (*value == '\0') {
            value = strcmp(lines[i].name, "bridge_ports") == 0 ? "none" : NULL;
        }
        interfaces_set(file, args->iface, lines[i].family, lines[i].key, value);
    }
    if (given(args, "autostart") != NULL) {
        interfaces_set_auto(file, args->iface, strcmp(given(args, "autostart"), "1") == 0);
    }
    if (given(args, "comments") != NULL) {
        interfaces_set_comment(file, args->iface, INTERFACES_IPV4, given(args, "comments"));
    }
    if (given(args, "comments6") != NULL
        && interfaces_method(file, args->iface, INTERFACES_IPV6) != NULL) {
        interfaces_set_comment(file, args->iface, INTERFACES_IPV6, given(args, "comments6"));
    }
}

/* What ifupdown needs besides. */
static void
set_defaults(Interfaces *file, const char *name, const char *type)
{
    static const struct {
        const char *type, *key, *value;
    } defaults[] = {
        { "bridge", "bridge-ports", "none" },  { "bridge", "bridge-stp", "off" },
        { "bridge", "bridge-fd", "0" },        { "bond", "bond-miimon", "100" },
        { "bond", "bond-mode", "balance-rr" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(defaults); i++) {
        if (strcmp(defaults[i].type, type) == 0 && get4(file, name, defaults[i].key) == NULL) {
            interfaces_set(file, name, INTERFACES_IPV4, defaults[i].key, defaults[i].value);
        }
    }
    if (get4(file, name, "bridge-vlan-aware") != NULL && get4(file, name, "bridge-vids") == NULL) {
        interfaces_set(file, name, INTERFACES_IPV4, "bridge-vids", "2-4094");
    }
}

/* Ports that are nowhere, a second default route: what would fail when it is too late. */
static bool
check_plan(const Interfaces *file, const NetArgs *args, GError **error)
{
    static const char *const lists[] = { "bridge_ports", "slaves" };
    g_autoptr(GPtrArray) names = interfaces_names(file);

    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        const char *value = given(args, lists[i]);
        g_auto(GStrv) ports = g_strsplit_set(value != NULL ? value : "", " ,;", -1);
        for (char **port = ports; *port != NULL; port++) {
            if (**port != '\0' && strcmp(*port, "none") != 0 && !exists(*port)
                && !g_ptr_array_find_with_equal_func(names, *port, g_str_equal, NULL)) {
                return api_blame(error, lists[i], "there is no interface '%s' on this node", *port);
            }
        }
    }
    for (guint i = 0; i < names->len && given(args, "gateway") != NULL; i++) {
        if (strcmp(names->pdata[i], args->iface) != 0
            && get4(file, names->pdata[i], "gateway") != NULL) {
            return api_blame(error, "gateway", "Default gateway already exists on interface '%s'.",
                             (char *)names->pdata[i]);
        }
    }
    return true;
}

static bool
apply_options(Interfaces *file, const NetArgs *args, GError **error)
{
    if (!check_plan(file, args, error) || !set_address(file, args, INTERFACES_IPV4, error)
        || !set_address(file, args, INTERFACES_IPV6, error)) {
        return false;
    }
    set_lines(file, args);
    set_defaults(file, args->iface, args->type);
    return write_plan(file, error);
}

static bool
check_type(const char *type, GError **error)
{
    static const char *const known[] = { "bridge", "bond", "eth", "alias", "vlan", NULL };

    return g_strv_contains(known, type)
           || api_blame(error, "type", "'%s' is not supported: bridge, bond, eth, alias or vlan",
                        type);
}

/* clang-format off */
#define PARAM_TYPE API_PARAM(NetArgs, type, API_ENUM, API_VALUES(TYPES, "unknown"), .doc = "bridge, bond, eth, alias or vlan.")
static const ApiParam create_params[] = { PARAM_NODE, PARAM_IFACE, PARAM_TYPE, PARAM_OPTIONS, { 0 } };
static const ApiParam update_params[] = {
    PARAM_NODE, PARAM_IFACE, PARAM_TYPE, PARAM_OPTIONS,
    API_PARAM(NetArgs, delete, API_LIST, .optional = true, .format = "pve-configid-list", .doc = "Options to unset."),
    { 0 },
};
/* clang-format on */

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const NetArgs *args = data;
    g_autoptr(QFileLock) lock = network_lock_plan(error);
    g_autoptr(Interfaces) file = nodes_network_plan();
    g_autoptr(GPtrArray) names = interfaces_names(file);

    if (lock == NULL || !check_type(args->type, error)) {
        return NULL;
    }
    if (g_ptr_array_find_with_equal_func(names, args->iface, g_str_equal, NULL)) {
        api_blame(error, "iface", "interface '%s' already exists", args->iface);
        return NULL;
    }
    interfaces_set_method(file, args->iface, INTERFACES_IPV4, "manual");
    return apply_options(file, args, error) ? q_json_node_null() : NULL;
}

#define ROW(VERB, PATH, PARAMS, RUN, DOC)                                                          \
    {                                                                                              \
        .verb = (VERB), .path = (PATH), .doc = DOC, .params = (PARAMS),                            \
        .access = "perm(/nodes/{node}, Sys.Modify)", .on_node = "node", .as_root = true,           \
        .run = (RUN)                                                                               \
    }
const ApiMethod api_nodes_network_create =
    ROW(API_POST, "/nodes/{node}/network", create_params, create_run,
        "Create a network interface as a pending change; PUT on the list applies it.");

static void
unset(Interfaces *file, const char *name, const char *option)
{
    if (strcmp(option, "comments") == 0) {
        interfaces_set_comment(file, name, INTERFACES_IPV4, NULL);
    } else if (strcmp(option, "autostart") == 0) {
        interfaces_set_auto(file, name, false);
    } else if (strcmp(option, "cidr") == 0 || strcmp(option, "address") == 0) {
        interfaces_set(file, name, INTERFACES_IPV4, "address", NULL);
        interfaces_set(file, name, INTERFACES_IPV4, "netmask", NULL);
        interfaces_set_method(file, name, INTERFACES_IPV4, "manual");
    } else if (strcmp(option, "cidr6") == 0 || strcmp(option, "address6") == 0) {
        interfaces_set_method(file, name, INTERFACES_IPV6, NULL);
    }
    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        if (strcmp(lines[i].name, option) == 0
            && interfaces_method(file, name, lines[i].family) != NULL) {
            interfaces_set(file, name, lines[i].family, lines[i].key, NULL);
        }
    }
}

/* A second stanza, with our defaults such as "bridge-ports none", would damage the interface. */
static bool
check_not_included(const Interfaces *file, const char *name, GError **error)
{
    g_autoptr(GDir) dir =
        interfaces_has(file, name) ? NULL : g_dir_open(INTERFACES_FILE ".d", 0, NULL);
    const char *entry;

    while (dir != NULL && (entry = g_dir_read_name(dir)) != NULL) {
        g_autofree char *path = g_build_filename(INTERFACES_FILE ".d", entry, NULL);
        g_autofree char *text = q_file_read(path, INTERFACES_MAX_BYTES, NULL, NULL);
        g_autoptr(Interfaces) included = interfaces_parse(text);

        if (interfaces_has(included, name)) {
            return api_blame(error, "iface", "interface '%s' is configured in %s: change it there",
                             name, path);
        }
    }
    return true;
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const NetArgs *args = data;
    g_autoptr(QFileLock) lock = network_lock_plan(error);
    g_autoptr(Interfaces) file = nodes_network_plan();

    if (lock == NULL || !check_type(args->type, error)
        || !check_not_included(file, args->iface, error)
        || (!exists(args->iface) && !check_there(file, args->iface, error))) {
        return NULL;
    }
    if (interfaces_method(file, args->iface, INTERFACES_IPV4) == NULL) {
        interfaces_set_method(file, args->iface, INTERFACES_IPV4, "manual");
    }
    for (int i = 0; args->delete != NULL && args->delete[i] != NULL; i++) {
        if (given(args, args->delete[i]) != NULL) {
            api_blame(error, "delete", "cannot set and delete '%s' at the same time",
                      args->delete[i]);
            return NULL;
        }
        unset(file, args->iface, args->delete[i]);
    }
    return apply_options(file, args, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_network_update =
    ROW(API_PUT, "/nodes/{node}/network/{iface}", update_params, update_run,
        "Change a network interface, as a pending change.");

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const NetArgs *args = data;
    g_autoptr(QFileLock) lock = network_lock_plan(error);
    g_autoptr(Interfaces) file = nodes_network_plan();

    if (lock == NULL || !check_there(file, args->iface, error)) {
        return NULL;
    }
    interfaces_remove(file, args->iface);
    return write_plan(file, error) ? q_json_node_null() : NULL;
}

const ApiMethod api_nodes_network_delete =
    ROW(API_DELETE, "/nodes/{node}/network/{iface}", one_params, delete_run,
        "Delete a network interface, as a pending change.");

/* ------------------------------------------------------------------ throwing it away */

static const ApiParam node_params[] = { PARAM_NODE, { 0 } };

static JsonNode *
revert_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(QFileLock) lock = network_lock_plan(error);

    if (lock == NULL) {
        return NULL;
    }
    unlink(INTERFACES_PLANNED);
    return q_json_node_null();
}

const ApiMethod api_nodes_network_revert = ROW(API_DELETE, "/nodes/{node}/network", node_params,
                                               revert_run, "Discard the pending network changes.");
