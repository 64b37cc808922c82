#include "firewall/core/options.h"
#include <string.h>
#include "base/property_string.h"
#include "base/text_lines.h"
#include "firewall/core/file.h"
#include "firewall/core/names.h"

#define INTEGER_MAX G_GINT64_CONSTANT(999999999999)
#define ETHER_TYPES_MAX 50 /* they go into one nftables rule, which holds 128 expressions */

/* clang-format off */
static const FwOption options[] = {
    { FW_FILE_CLUSTER, "enable", FW_OPTION_INTEGER, "0",
      "Turn the firewall on in the whole cluster. A value above 1 turns it on for 60 seconds.",
      0, INTEGER_MAX },
    { FW_FILE_CLUSTER, "policy_in", FW_OPTION_POLICY, "DROP",
      "Verdict for packets to a host that no rule matches." },
    { FW_FILE_CLUSTER, "policy_out", FW_OPTION_POLICY, "ACCEPT",
      "Verdict for packets from a host that no rule matches." },
    { FW_FILE_CLUSTER, "policy_forward", FW_OPTION_FORWARD_POLICY, "ACCEPT",
      "Verdict for packets routed by a host that no rule matches." },
    { FW_FILE_CLUSTER, "ebtables", FW_OPTION_BOOLEAN, "1",
      "Check the ARP packets and Ethernet types that VMs send." },
    { FW_FILE_CLUSTER, "log_ratelimit", FW_OPTION_RATE_LIMIT, "enable=1,rate=1/second,burst=5",
      "Limit of log lines for each rule." },

    { FW_FILE_HOST, "enable", FW_OPTION_BOOLEAN, "1", "Filter the traffic of this host." },
    { FW_FILE_HOST, "ndp", FW_OPTION_BOOLEAN, "1", "Accept IPv6 neighbor discovery." },
    { FW_FILE_HOST, "nosmurfs", FW_OPTION_BOOLEAN, "1",
      "Drop packets with a broadcast or multicast source address." },
    { FW_FILE_HOST, "tcpflags", FW_OPTION_BOOLEAN, "0",
      "Drop packets with an illegal combination of TCP flags." },
    { FW_FILE_HOST, "log_level_in", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of incoming packets that the policy or the blacklist refuses." },
    { FW_FILE_HOST, "log_level_out", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of outgoing packets that the policy refuses." },
    { FW_FILE_HOST, "log_level_forward", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of routed packets that the policy refuses." },
    { FW_FILE_HOST, "smurf_log_level", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of packets that nosmurfs drops." },
    { FW_FILE_HOST, "tcp_flags_log_level", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of packets that tcpflags drops." },
    { FW_FILE_HOST, "log_nf_conntrack", FW_OPTION_BOOLEAN, "0",
      "Log the start and the end of each tracked connection." },
    { FW_FILE_HOST, "nf_conntrack_allow_invalid", FW_OPTION_BOOLEAN, "0",
      "Apply the rules to invalid forwarded and VM packets instead of dropping them." },
    { FW_FILE_HOST, "nf_conntrack_max", FW_OPTION_INTEGER, "262144",
      "Maximum number of tracked connections.", 32768, G_MAXINT32 },
    { FW_FILE_HOST, "nf_conntrack_tcp_timeout_established", FW_OPTION_INTEGER, "432000",
      "Seconds for which an idle TCP connection stays tracked.", 7875, G_MAXINT32 },
    { FW_FILE_HOST, "nf_conntrack_tcp_timeout_syn_recv", FW_OPTION_INTEGER, "60",
      "Seconds for which a half-open TCP connection stays tracked.", 30, 60 },
    { FW_FILE_HOST, "nf_conntrack_helpers", FW_OPTION_HELPERS, "",
      "Connection tracking helpers: amanda, ftp, irc, netbios-ns, pptp, sane, sip, snmp, tftp." },
    { FW_FILE_HOST, "protection_synflood", FW_OPTION_BOOLEAN, "0",
      "Limit the TCP SYNs from each source address." },
    { FW_FILE_HOST, "protection_synflood_rate", FW_OPTION_INTEGER, "200",
      "SYNs a second that one source may send.", 1, G_MAXINT32 },
    { FW_FILE_HOST, "protection_synflood_burst", FW_OPTION_INTEGER, "1000",
      "SYNs that one source may send at once.", 1, G_MAXINT32 },
    { FW_FILE_HOST, "nftables", FW_OPTION_BOOLEAN, "0",
      "Stored without effect: the firewall always uses nftables." },
    { FW_FILE_HOST, "protection_limit", FW_OPTION_TEXT, "" },

    { FW_FILE_GUEST, "enable", FW_OPTION_BOOLEAN, "0",
      "Apply the rules to the NICs that have firewall=1." },
    { FW_FILE_GUEST, "policy_in", FW_OPTION_POLICY, "DROP",
      "Verdict for packets to the VM that no rule matches." },
    { FW_FILE_GUEST, "policy_out", FW_OPTION_POLICY, "ACCEPT",
      "Verdict for packets from the VM that no rule matches." },
    { FW_FILE_GUEST, "dhcp", FW_OPTION_BOOLEAN, "1", "Accept the VM's DHCP client traffic." },
    { FW_FILE_GUEST, "ndp", FW_OPTION_BOOLEAN, "1", "Accept IPv6 neighbor discovery." },
    { FW_FILE_GUEST, "radv", FW_OPTION_BOOLEAN, "0", "Let the VM send router advertisements." },
    { FW_FILE_GUEST, "macfilter", FW_OPTION_BOOLEAN, "1",
      "Drop frames that the VM sends from another MAC address than its NIC's." },
    { FW_FILE_GUEST, "ipfilter", FW_OPTION_BOOLEAN, "0",
      "Filter source addresses even on NICs without an IP set ipfilter-netN." },
    { FW_FILE_GUEST, "log_level_in", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of incoming packets that the policy refuses." },
    { FW_FILE_GUEST, "log_level_out", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of outgoing packets that the policy refuses." },
    { FW_FILE_GUEST, "layer2_protocols", FW_OPTION_ETHER_TYPES, "" },
    { FW_FILE_GUEST, "ips", FW_OPTION_BOOLEAN, "0" },
    { FW_FILE_GUEST, "ips_queues", FW_OPTION_TEXT, "" },

    { FW_FILE_VNET, "enable", FW_OPTION_BOOLEAN, "0", "Apply the rules to the vnet's traffic." },
    { FW_FILE_VNET, "policy_forward", FW_OPTION_FORWARD_POLICY, "ACCEPT",
      "Verdict for packets that no rule matches." },
    { FW_FILE_VNET, "log_level_forward", FW_OPTION_LOG_LEVEL, "nolog",
      "Log level of packets that the policy refuses." },
};

static const QPropertyRow rate_limit_rows[] = {
    { .name = "enable", .type = Q_PROPERTY_BOOL, .is_default = true },
    { .name = "rate", .pattern = "[1-9][0-9]{0,8}/(second|minute|hour|day)" },
    { .name = "burst", .type = Q_PROPERTY_INT, .max = G_MAXINT32 },
    { 0 },
};
/* clang-format on */

const FwOption *
fw_option_find(FwFileKind file, const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(options); i++) {
        if (options[i].file == file && g_ascii_strcasecmp(options[i].name, name) == 0) {
            return &options[i];
        }
    }
    return NULL;
}

const FwOption *
fw_option_at(size_t n)
{
    return n < G_N_ELEMENTS(options) ? &options[n] : NULL;
}

char **
fw_option_list(const char *value)
{
    g_autoptr(GStrvBuilder) words = g_strv_builder_new();
    g_auto(GStrv) parts = g_strsplit_set(value, ",; \t", -1);

    for (char **part = parts; *part != NULL; part++) {
        if (**part != '\0') {
            g_strv_builder_add(words, *part);
        }
    }
    return g_strv_builder_end(words);
}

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

static QPropertyString *
parse_rate_limit(const char *value, GError **error)
{
    g_autofree char *lower = g_ascii_strdown(value, -1);

    return q_property_string_parse(rate_limit_rows, lower, Q_PROPERTY_STRICT, error);
}

static bool
list_is_valid(FwOptionType type, const char *value)
{
    g_auto(GStrv) words = fw_option_list(value);
    uint16_t number;

    for (char **word = words; *word != NULL; word++) {
        if (type == FW_OPTION_HELPERS ? fw_helper_find(*word) == NULL
                                      : !fw_ether_type_parse(*word, &number)) {
            return false;
        }
    }
    return type == FW_OPTION_HELPERS || g_strv_length(words) <= ETHER_TYPES_MAX;
}

/* Returns: (nullable): what was expected instead of @value */
static const char *
expected_value(FwOptionType type, const char *value)
{
    int64_t number;
    FwVerdict verdict;

    switch (type) {
    case FW_OPTION_BOOLEAN:
        return fw_number_parse(value, 1, &number) ? NULL : "0 or 1";
    case FW_OPTION_INTEGER:
        return fw_number_parse(value, INTEGER_MAX, &number) ? NULL : "a number";
    case FW_OPTION_POLICY:
        return parse_policy(value, &verdict) ? NULL : "ACCEPT, DROP or REJECT";
    case FW_OPTION_FORWARD_POLICY:
        return parse_policy(value, &verdict) && verdict != FW_REJECT ? NULL : "ACCEPT or DROP";
    case FW_OPTION_LOG_LEVEL:
        return fw_log_level_parse(value) >= 0 ? NULL : "one of " FW_LOG_LEVELS;
    case FW_OPTION_HELPERS:
        return list_is_valid(type, value)
                   ? NULL
                   : "a list of amanda, ftp, irc, netbios-ns, pptp, sane, sip, snmp and tftp";
    case FW_OPTION_ETHER_TYPES:
        return list_is_valid(type, value)
                   ? NULL
                   : "a list of at most 50 Ethernet types such as ARP or 0x88cc";
    default:
        return NULL;
    }
}

bool
fw_option_check(const FwOption *option, const char *value, GError **error)
{
    if (option->type == FW_OPTION_RATE_LIMIT) {
        g_autoptr(QPropertyString) limit = parse_rate_limit(value, error);
        return limit != NULL || q_prefix_error(error, "invalid value of %s: ", option->name);
    }
    const char *expected = expected_value(option->type, value);
    if (expected == NULL) {
        return true;
    }
    g_autofree char *shown = q_text_excerpt(value);
    return q_set_error(error, Q_ERROR_INVALID, "invalid value '%s' of %s: expected %s", shown,
                       option->name, expected);
}

static const FwOption *
known_option(FwFileKind kind, const char *name)
{
    const FwOption *option = fw_option_find(kind, name);

    g_assert(option != NULL);
    return option;
}

const char *
fw_option_text(const FwFile *file, FwFileKind kind, const char *name)
{
    const FwItem *item = file != NULL ? g_hash_table_lookup(file->option_names, name) : NULL;

    return item != NULL ? item->value : known_option(kind, name)->fallback;
}

int64_t
fw_option_int(const FwFile *file, FwFileKind kind, const char *name)
{
    const FwOption *option = known_option(kind, name);
    int64_t number = g_ascii_strtoll(fw_option_text(file, kind, name), NULL, 10);

    return option->type == FW_OPTION_INTEGER ? CLAMP(number, option->min, option->max) : number;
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
        fw_option_list(fw_option_text(host, FW_FILE_HOST, "nf_conntrack_helpers"));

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
