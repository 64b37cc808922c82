#include "firewall/core/options.h"
#include <string.h>
#include "base/property_string.h"
#include "base/section_config.h"
#include "base/text_lines.h"
#include "firewall/core/file.h"
#include "firewall/core/names.h"

#define INTEGER_MAX G_GINT64_CONSTANT(999999999999)
#define ETHER_TYPES_MAX 50 /* they go into one nftables rule, which holds 128 expressions */

static bool
parse_policy(const char *text, FwVerdict *verdict)
{
    for (*verdict = FW_ACCEPT; *verdict <= FW_REJECT; (*verdict)++) {
        if (g_ascii_strcasecmp(text, fw_verdict_name(*verdict)) == 0) {
            return true;
        }
    }
    return false;
}

static bool
is_boolean(const char *value)
{
    return fw_number_parse(value, 1, &(int64_t){ 0 });
}

static bool
is_integer(const char *value)
{
    return fw_number_parse(value, INTEGER_MAX, &(int64_t){ 0 });
}

static bool
is_policy(const char *value)
{
    return parse_policy(value, &(FwVerdict){ 0 });
}

static bool
is_forward_policy(const char *value)
{
    FwVerdict verdict;

    return parse_policy(value, &verdict) && verdict != FW_REJECT;
}

static bool
is_log_level(const char *value)
{
    return fw_log_level_parse(value) >= 0;
}

static bool
are_helpers(const char *value)
{
    g_auto(GStrv) words = q_split_list(value);
    char **word = words;

    while (*word != NULL && fw_helper_find(*word) != NULL) {
        word++;
    }
    return *word == NULL;
}

static bool
are_ether_types(const char *value)
{
    g_auto(GStrv) words = q_split_list(value);
    char **word = words;

    while (*word != NULL && fw_ether_type_parse(*word, &(uint16_t){ 0 })) {
        word++;
    }
    return *word == NULL && word - words <= ETHER_TYPES_MAX;
}

/* clang-format off */
#define VALUE(KIND, test, text) KIND, .is_valid = (test), .expected = (text)
#define BOOLEAN VALUE(Q_KEY_BOOL, is_boolean, "0 or 1")
#define INTEGER VALUE(Q_KEY_INT, is_integer, "a number")
#define POLICY VALUE(Q_KEY_STRING, is_policy, "ACCEPT, DROP or REJECT"), .words = "ACCEPT REJECT DROP"
#define FORWARD_POLICY VALUE(Q_KEY_STRING, is_forward_policy, "ACCEPT or DROP"), .words = "ACCEPT DROP"
#define LOG_LEVEL VALUE(Q_KEY_STRING, is_log_level, "one of " FW_LOG_LEVELS), .words = FW_LOG_LEVELS
#define HELPERS VALUE(Q_KEY_STRING, are_helpers, "a list of amanda, ftp, irc, netbios-ns, pptp, sane, sip, snmp and tftp")
#define ETHER_TYPES VALUE(Q_KEY_STRING, are_ether_types, "a list of at most 50 Ethernet types such as ARP or 0x88cc")

const QKey fw_cluster_options[] = {
    { "enable", INTEGER, .standard = "0", Q_MIN(0),
      .doc = "Turn the firewall on in the whole cluster. A value above 1 turns it on for 60 seconds." },
    { "policy_in", POLICY, .standard = "DROP",
      .doc = "Verdict for packets to a host that no rule matches." },
    { "policy_out", POLICY, .standard = "ACCEPT",
      .doc = "Verdict for packets from a host that no rule matches." },
    { "policy_forward", FORWARD_POLICY, .standard = "ACCEPT",
      .doc = "Verdict for packets routed by a host that no rule matches." },
    { "ebtables", BOOLEAN, .standard = "1",
      .doc = "Check the ARP packets and Ethernet types that VMs send." },
    { "log_ratelimit", Q_KEY_STRING, .standard = "enable=1,rate=1/second,burst=5",
      .doc = "Limit of log lines for each rule." },
    { 0 },
};

const QKey fw_host_options[] = {
    { "enable", BOOLEAN, .standard = "1", .doc = "Filter the traffic of this host." },
    { "ndp", BOOLEAN, .standard = "1", .doc = "Accept IPv6 neighbor discovery." },
    { "nosmurfs", BOOLEAN, .standard = "1",
      .doc = "Drop packets with a broadcast or multicast source address." },
    { "tcpflags", BOOLEAN, .standard = "0",
      .doc = "Drop packets with an illegal combination of TCP flags." },
    { "log_level_in", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of incoming packets that the policy or the blacklist refuses." },
    { "log_level_out", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of outgoing packets that the policy refuses." },
    { "log_level_forward", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of routed packets that the policy refuses." },
    { "smurf_log_level", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of packets that nosmurfs drops." },
    { "tcp_flags_log_level", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of packets that tcpflags drops." },
    { "log_nf_conntrack", BOOLEAN, .standard = "0",
      .doc = "Log the start and the end of each tracked connection." },
    { "nf_conntrack_allow_invalid", BOOLEAN, .standard = "0",
      .doc = "Apply the rules to invalid forwarded and VM packets instead of dropping them." },
    { "nf_conntrack_max", INTEGER, .standard = "262144", Q_MIN(32768), .max = G_MAXINT32,
      .doc = "Maximum number of tracked connections." },
    { "nf_conntrack_tcp_timeout_established", INTEGER, .standard = "432000", Q_MIN(7875), .max = G_MAXINT32,
      .doc = "Seconds for which an idle TCP connection stays tracked." },
    { "nf_conntrack_tcp_timeout_syn_recv", INTEGER, .standard = "60", Q_MIN(30), .max = 60,
      .doc = "Seconds for which a half-open TCP connection stays tracked." },
    { "nf_conntrack_helpers", HELPERS, .standard = "",
      .doc = "Connection tracking helpers: amanda, ftp, irc, netbios-ns, pptp, sane, sip, snmp, tftp." },
    { "protection_synflood", BOOLEAN, .standard = "0",
      .doc = "Limit the TCP SYNs from each source address." },
    { "protection_synflood_rate", INTEGER, .standard = "200", Q_MIN(1), .max = G_MAXINT32,
      .doc = "SYNs a second that one source may send." },
    { "protection_synflood_burst", INTEGER, .standard = "1000", Q_MIN(1), .max = G_MAXINT32,
      .doc = "SYNs that one source may send at once." },
    { "nftables", BOOLEAN, .standard = "0",
      .doc = "Stored without effect: the firewall always uses nftables." },
    { "protection_limit", Q_KEY_STRING, .standard = "" },
    { 0 },
};

const QKey fw_guest_options[] = {
    { "enable", BOOLEAN, .standard = "0",
      .doc = "Apply the rules to the NICs that have firewall=1." },
    { "policy_in", POLICY, .standard = "DROP",
      .doc = "Verdict for packets to the VM that no rule matches." },
    { "policy_out", POLICY, .standard = "ACCEPT",
      .doc = "Verdict for packets from the VM that no rule matches." },
    { "dhcp", BOOLEAN, .standard = "1", .doc = "Accept the VM's DHCP client traffic." },
    { "ndp", BOOLEAN, .standard = "1", .doc = "Accept IPv6 neighbor discovery." },
    { "radv", BOOLEAN, .standard = "0", .doc = "Let the VM send router advertisements." },
    { "macfilter", BOOLEAN, .standard = "1",
      .doc = "Drop frames that the VM sends from another MAC address than its NIC's." },
    { "ipfilter", BOOLEAN, .standard = "0",
      .doc = "Filter source addresses even on NICs without an IP set ipfilter-netN." },
    { "log_level_in", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of incoming packets that the policy refuses." },
    { "log_level_out", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of outgoing packets that the policy refuses." },
    { "layer2_protocols", ETHER_TYPES, .standard = "" },
    { "ips", BOOLEAN, .standard = "0" },
    { "ips_queues", Q_KEY_STRING, .standard = "" },
    { 0 },
};

const QKey fw_vnet_options[] = {
    { "enable", BOOLEAN, .standard = "0", .doc = "Apply the rules to the vnet's traffic." },
    { "policy_forward", FORWARD_POLICY, .standard = "ACCEPT",
      .doc = "Verdict for packets that no rule matches." },
    { "log_level_forward", LOG_LEVEL, .standard = "nolog",
      .doc = "Log level of packets that the policy refuses." },
    { 0 },
};

static const QPropertyRow rate_limit_rows[] = {
    { .name = "enable", .type = Q_PROPERTY_BOOL, .is_default = true },
    { .name = "rate", .pattern = "[1-9][0-9]{0,8}/(second|minute|hour|day)" },
    { .name = "burst", .type = Q_PROPERTY_INT, .max = G_MAXINT32 },
    { 0 },
};
/* clang-format on */

const QKey *
fw_option_find(FwFileKind file, const char *name)
{
    static const QKey *const tables[] = {
        [FW_FILE_CLUSTER] = fw_cluster_options,
        [FW_FILE_HOST] = fw_host_options,
        [FW_FILE_GUEST] = fw_guest_options,
        [FW_FILE_VNET] = fw_vnet_options,
    };
    g_autofree char *lower = g_ascii_strdown(name, -1);

    return q_key_find(tables[file], NULL, lower);
}

static QPropertyString *
parse_rate_limit(const char *value, GError **error)
{
    g_autofree char *lower = g_ascii_strdown(value, -1);

    return q_property_string_parse(rate_limit_rows, lower, Q_PROPERTY_STRICT, error);
}

bool
fw_option_check(const QKey *option, const char *value, GError **error)
{
    if (strcmp(option->name, "log_ratelimit") == 0) {
        g_autoptr(QPropertyString) limit = parse_rate_limit(value, error);
        return limit != NULL || q_prefix_error(error, "invalid value of %s: ", option->name);
    }
    if (option->is_valid == NULL || option->is_valid(value)) {
        return true;
    }
    g_autofree char *shown = q_text_excerpt(value);
    return q_set_error(error, Q_ERROR_INVALID, "invalid value '%s' of %s: expected %s", shown,
                       option->name, option->expected);
}

static const QKey *
known_option(FwFileKind kind, const char *name)
{
    const QKey *option = fw_option_find(kind, name);

    g_assert(option != NULL);
    return option;
}

const char *
fw_option_text(const FwFile *file, FwFileKind kind, const char *name)
{
    const FwItem *item = file != NULL ? g_hash_table_lookup(file->option_names, name) : NULL;

    return item != NULL ? item->value : known_option(kind, name)->standard;
}

int64_t
fw_option_int(const FwFile *file, FwFileKind kind, const char *name)
{
    const QKey *option = known_option(kind, name);
    int64_t number = g_ascii_strtoll(fw_option_text(file, kind, name), NULL, 10);

    return option->max != 0 ? CLAMP(number, (int64_t)option->min, (int64_t)option->max) : number;
}

FwVerdict
fw_option_policy(const FwFile *file, FwFileKind kind, const char *name)
{
    FwVerdict verdict;

    return parse_policy(fw_option_text(file, kind, name), &verdict) ? verdict : FW_DROP;
}

int
fw_option_log_level(const FwFile *file, FwFileKind kind, const char *name)
{
    return fw_log_level_parse(fw_option_text(file, kind, name));
}

static void
set_rate_limit(const char *value, FwSettings *settings)
{
    static const char *const units[] = { "second", "minute", "hour", "day" };
    g_autoptr(QPropertyString) limit = parse_rate_limit(value, NULL);
    const char *rate = q_property_get(limit, "rate", "1/second");

    settings->log_limited = q_property_bool(limit, "enable", true);
    settings->log_burst = q_property_int(limit, "burst", 5);
    settings->log_rate = g_ascii_strtoll(rate, NULL, 10);
    for (size_t i = 0; i < G_N_ELEMENTS(units); i++) {
        if (g_str_has_suffix(rate, units[i])) {
            settings->log_unit = units[i];
        }
    }
}

static void
add_helper(GArray *helpers, const FwHelper *helper)
{
    for (guint i = 0; i < helpers->len; i++) {
        if (g_array_index(helpers, FwHelper, i).name == helper->name) {
            return;
        }
    }
    g_array_append_vals(helpers, helper, 1);
}

void
fw_options_settings(const FwFile *cluster, const FwFile *host, FwSettings *settings)
{
    g_auto(GStrv) helpers =
        q_split_list(fw_option_text(host, FW_FILE_HOST, "nf_conntrack_helpers"));

    for (char **name = helpers; *name != NULL; name++) {
        add_helper(settings->helpers, fw_helper_find(*name));
    }
    settings->log_conntrack = fw_option_int(host, FW_FILE_HOST, "log_nf_conntrack");
    settings->conntrack_max = fw_option_int(host, FW_FILE_HOST, "nf_conntrack_max");
    settings->tcp_timeout_established_s =
        fw_option_int(host, FW_FILE_HOST, "nf_conntrack_tcp_timeout_established");
    settings->tcp_timeout_syn_recv_s =
        fw_option_int(host, FW_FILE_HOST, "nf_conntrack_tcp_timeout_syn_recv");
    settings->synflood = fw_option_int(host, FW_FILE_HOST, "protection_synflood");
    settings->synflood_rate = fw_option_int(host, FW_FILE_HOST, "protection_synflood_rate");
    settings->synflood_burst = fw_option_int(host, FW_FILE_HOST, "protection_synflood_burst");
    set_rate_limit(fw_option_text(cluster, FW_FILE_CLUSTER, "log_ratelimit"), settings);
}
