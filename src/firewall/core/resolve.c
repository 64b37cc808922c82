#include "firewall/core/resolve.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/core/names.h"

enum { NICS_MAX = 32, INTERFACE_NAME_MAX = 127 /* of an alternative name */ };

typedef struct {
    const FwScope *scope;
    const char *const *words;
    FwResolvedRule *rule;
    FwField *field;
    GError **error;
} Resolver;

/* @format has at most one %s, for an excerpt of the field's value. Returns: false */
static bool
refuse(const Resolver *resolver, FwField field, const char *format)
{
    g_autofree char *shown =
        q_text_excerpt(resolver->words[field] != NULL ? resolver->words[field] : "");

    *resolver->field = field;
    return q_set_error(resolver->error, Q_ERROR_INVALID, format, shown);
}

const char *
fw_direction_name(FwDirection direction)
{
    return direction == FW_IN ? "in" : direction == FW_OUT ? "out" : "forward";
}

int
fw_nic_index(const char *name)
{
    int64_t index;

    return g_ascii_strncasecmp(name, "net", 3) == 0
                   && fw_number_parse(name + 3, NICS_MAX - 1, &index)
               ? (int)index
               : -1;
}

/* ------------------------------------------------------------------ addresses */

bool
fw_address_list_parse(const char *text, GArray *prefixes, QCidr *first, GError **error)
{
    for (const char *at = text;; at++) {
        char word[Q_IP_TEXT_MAX + 1] = "";
        size_t length = strcspn(at, ",");
        QCidr prefix;

        memcpy(word, at, MIN(length, sizeof word - 1));
        if (!q_cidr_parse(word, &prefix) || length >= sizeof word) {
            g_autofree char *shown = g_utf8_make_valid(word, -1);
            return q_set_error(error, Q_ERROR_INVALID, "invalid address '%s': %s", shown,
                               strchr(text, ',') != NULL
                                   ? "a list can hold only addresses and networks"
                                   : "expected an address, network, range, alias or +IPSET");
        }
        prefix = q_cidr_network(&prefix);
        if (at == text) {
            *first = prefix;
        } else if (prefix.address.family != first->address.family) {
            return q_set_error(error, Q_ERROR_INVALID, "the list mixes IPv4 and IPv6 addresses");
        }
        if (prefixes != NULL) {
            g_array_append_val(prefixes, prefix);
        }
        at += length;
        if (*at == '\0') {
            return true;
        }
    }
}

static bool
resolve_operand(const Resolver *resolver, FwField field, FwOperand *operand)
{
    const char *text = resolver->words[field];
    FwRef alias;

    *resolver->field = field;
    if (text == NULL) {
        return true;
    }
    bool is_list = strchr(text, ',') != NULL;
    if (text[0] == '+' && !is_list) {
        operand->kind = FW_ADDRESS_SET;
        return fw_scope_find(resolver->scope, FW_REF_SET, text + 1, &operand->set, resolver->error);
    }
    operand->kind = FW_ADDRESS_PREFIX;
    if (!is_list && fw_looks_like_name(text)) {
        if (!fw_scope_find(resolver->scope, FW_REF_ALIAS, text, &alias, resolver->error)) {
            return false;
        }
        operand->prefix = alias.prefix;
    } else if (!is_list && strchr(text, '-') != NULL) {
        operand->kind = FW_ADDRESS_RANGE;
        if (!fw_range_parse(text, &operand->prefix.address, &operand->last)) {
            return refuse(resolver, field,
                          "invalid range '%s': expected LOW-HIGH, two addresses of one IP version");
        }
    } else if (!fw_address_list_parse(text, NULL, &operand->prefix, resolver->error)) {
        return false;
    }
    operand->list = is_list ? text : NULL;
    operand->family = operand->prefix.address.family;
    return true;
}

/* ------------------------------------------------------------------ protocols and ports */

static bool
resolve_icmp(const Resolver *resolver, FwService *service)
{
    const char *const *words = resolver->words;
    /* Old files have the type in -dport. */
    FwField field = words[FW_FIELD_ICMP_TYPE] != NULL ? FW_FIELD_ICMP_TYPE : FW_FIELD_DPORT;

    if (words[FW_FIELD_SPORT] != NULL) {
        return refuse(resolver, FW_FIELD_SPORT, "ICMP has no ports");
    }
    if (words[FW_FIELD_ICMP_TYPE] != NULL && words[FW_FIELD_DPORT] != NULL) {
        return refuse(resolver, FW_FIELD_DPORT, "ICMP has no ports");
    }
    return words[field] == NULL || fw_icmp_parse(service->family, words[field], &service->icmp)
           || refuse(resolver, field,
                     service->family == 4 ? "unknown ICMP type '%s'" : "unknown ICMPv6 type '%s'");
}

/* What the rule's own options say, given its @protocol. */
static bool
resolve_service(const Resolver *resolver, uint8_t protocol, FwService *service)
{
    const char *const *words = resolver->words;

    *service = (FwService){ .family = fw_protocol_family(protocol), .protocol = protocol };
    if (service->family != 0) {
        return resolve_icmp(resolver, service);
    }
    if (words[FW_FIELD_ICMP_TYPE] != NULL) {
        return refuse(resolver, FW_FIELD_ICMP_TYPE,
                      "an ICMP type needs the protocol icmp or icmpv6");
    }
    for (FwField field = FW_FIELD_DPORT; field <= FW_FIELD_SPORT; field++) {
        if (words[field] == NULL) {
            continue;
        }
        if (!fw_protocol_has_ports(protocol)) {
            return refuse(resolver, field,
                          "a port needs the protocol tcp, udp, udplite, dccp or sctp");
        }
        *resolver->field = field;
        if (!fw_ports_parse(resolver->scope->inputs->names, words[field], NULL, resolver->error)) {
            return false;
        }
    }
    service->dport = words[FW_FIELD_DPORT];
    service->sport = words[FW_FIELD_SPORT];
    return true;
}

/* Sets @own to the ports of a macro. Returns: false if the rule has other ports. */
static bool
merge_ports(const FwNames *names, const char *of_macro, const char **own)
{
    if (of_macro == NULL || *own == NULL) {
        *own = *own != NULL ? *own : of_macro;
        return true;
    }
    g_autoptr(GArray) a = g_array_new(FALSE, FALSE, sizeof(FwPorts));
    g_autoptr(GArray) b = g_array_new(FALSE, FALSE, sizeof(FwPorts));
    bool same = fw_ports_parse(names, of_macro, a, NULL) && fw_ports_parse(names, *own, b, NULL)
                && a->len == b->len;

    for (guint i = 0; same && i < a->len; i++) {
        same = g_array_index(a, FwPorts, i).first == g_array_index(b, FwPorts, i).first
               && g_array_index(a, FwPorts, i).last == g_array_index(b, FwPorts, i).last;
    }
    return same;
}

static bool
merge_macro(const Resolver *resolver, const FwMacroMatch *match, FwService *service)
{
    const FwNames *names = resolver->scope->inputs->names;

    if (fw_protocol_family(service->protocol) != 0) {
        FwIcmp own = service->icmp;
        fw_icmp_parse(service->family, match->dport, &service->icmp);
        return !own.has_type || memcmp(&own, &service->icmp, sizeof own) == 0
               || refuse(resolver,
                         resolver->words[FW_FIELD_DPORT] ? FW_FIELD_DPORT : FW_FIELD_ICMP_TYPE,
                         "ICMP type '%s' contradicts the macro");
    }
    if (!merge_ports(names, match->dport, &service->dport)) {
        return refuse(resolver, FW_FIELD_DPORT, "destination port '%s' contradicts the macro");
    }
    return merge_ports(names, match->sport, &service->sport)
           || refuse(resolver, FW_FIELD_SPORT, "source port '%s' contradicts the macro");
}

/* @family and @protocol are the rule's own, or 0. */
static bool
resolve_macro(const Resolver *resolver, uint8_t family, uint8_t protocol)
{
    const FwMacro *macro = fw_macro_find(resolver->words[FW_FIELD_MACRO]);
    FwResolvedRule *rule = resolver->rule;

    if (macro == NULL) {
        return refuse(resolver, FW_FIELD_MACRO, "unknown macro '%s'");
    }
    for (size_t i = 0; i < FW_MACRO_MATCHES_MAX && macro->matches[i].protocol != NULL; i++) {
        const FwMacroMatch *match = &macro->matches[i];
        FwService *service = &rule->services[rule->service_count];
        uint8_t wanted = 0;

        fw_protocol_parse(resolver->scope->inputs->names, match->protocol, &wanted);
        uint8_t limit = match->family != 0 ? match->family : fw_protocol_family(wanted);
        if (limit != 0 && family != 0 && limit != family) {
            continue;
        }
        if (protocol != 0 && protocol != wanted) {
            return refuse(resolver, FW_FIELD_PROTO, "protocol '%s' contradicts the macro");
        }
        if (!resolve_service(resolver, wanted, service) || !merge_macro(resolver, match, service)) {
            return false;
        }
        service->family = limit != 0 ? limit : family;
        rule->service_count++;
    }
    return rule->service_count > 0
           || refuse(resolver, FW_FIELD_MACRO, "macro '%s' is for the other IP version");
}

static bool
resolve_services(const Resolver *resolver)
{
    FwResolvedRule *rule = resolver->rule;
    const char *name = resolver->words[FW_FIELD_PROTO];
    uint8_t family = rule->source.family != 0 ? rule->source.family : rule->dest.family;
    uint8_t protocol = 0;

    if (rule->dest.family != 0 && rule->dest.family != family) {
        return refuse(resolver, FW_FIELD_DEST,
                      "the source and the destination '%s' are of different IP versions");
    }
    if (name != NULL && !fw_protocol_parse(resolver->scope->inputs->names, name, &protocol)) {
        return refuse(resolver, FW_FIELD_PROTO,
                      "unknown protocol '%s': expected a number or a name from /etc/protocols");
    }
    if (fw_protocol_family(protocol) != 0) {
        if (family != 0 && family != fw_protocol_family(protocol)) {
            return refuse(resolver, FW_FIELD_PROTO,
                          "protocol '%s' and the rule's addresses are of different IP versions");
        }
        family = fw_protocol_family(protocol);
    }
    if (resolver->words[FW_FIELD_MACRO] != NULL) {
        return resolve_macro(resolver, family, protocol);
    }
    rule->service_count = 1;
    if (!resolve_service(resolver, protocol, &rule->services[0])) {
        return false;
    }
    rule->services[0].family = family;
    return true;
}

/* ------------------------------------------------------------------ the rule */

static bool
is_interface_name(const char *name)
{
    size_t length = strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-.:");

    return g_ascii_isalpha(name[0]) && name[length] == '\0' && length <= INTERFACE_NAME_MAX;
}

static bool
resolve_interface(const Resolver *resolver, bool in_group)
{
    const char *name = resolver->words[FW_FIELD_IFACE];
    FwFileKind kind = resolver->scope->file->kind;

    resolver->rule->interface = name;
    if (name == NULL) {
        return true;
    }
    if (in_group || kind == FW_FILE_VNET) {
        return refuse(resolver, FW_FIELD_IFACE,
                      in_group ? "a rule in a security group cannot name an interface"
                               : "a rule of a vnet cannot name an interface");
    }
    if (kind == FW_FILE_GUEST) {
        return fw_nic_index(name) >= 0
               || refuse(resolver, FW_FIELD_IFACE,
                         "invalid interface '%s': expected net0 to net31");
    }
    return is_interface_name(name)
           || refuse(resolver, FW_FIELD_IFACE,
                     "invalid interface name '%s': expected at most 127 letters, digits, '_', '-' "
                     "or '.'");
}

static bool
resolve_group(const Resolver *resolver, bool in_group)
{
    FwRef ref;

    if (in_group) {
        return refuse(resolver, FW_FIELD_TYPE, "a security group cannot contain another group");
    }
    for (FwField field = FW_FIELD_MACRO; field < FW_FIELDS; field++) {
        const char *word = resolver->words[field];
        bool harmless = field == FW_FIELD_IFACE
                        || (field == FW_FIELD_LOG && word && fw_log_level_parse(word) == FW_NOLOG);

        if (word != NULL && !harmless) {
            return refuse(resolver, field, "a GROUP rule takes only an interface, not '%s'");
        }
    }
    *resolver->field = FW_FIELD_ACTION;
    if (!fw_scope_find(resolver->scope, FW_REF_GROUP, resolver->words[FW_FIELD_ACTION], &ref,
                       resolver->error)) {
        return false;
    }
    resolver->rule->group = ref.section;
    return true;
}

static bool
resolve_verdict(const Resolver *resolver)
{
    FwResolvedRule *rule = resolver->rule;
    FwFileKind kind = resolver->scope->file->kind;
    const char *type = resolver->words[FW_FIELD_TYPE];

    rule->direction = strcmp(type, "in") == 0    ? FW_IN
                      : strcmp(type, "out") == 0 ? FW_OUT
                                                 : FW_FORWARD;
    if (kind == FW_FILE_GUEST && rule->direction == FW_FORWARD) {
        return refuse(resolver, FW_FIELD_TYPE, "a VM has only IN and OUT rules");
    }
    if (kind == FW_FILE_VNET && rule->direction != FW_FORWARD) {
        return refuse(resolver, FW_FIELD_TYPE, "a vnet has only FORWARD rules");
    }
    while (strcmp(resolver->words[FW_FIELD_ACTION], fw_verdict_name(rule->verdict)) != 0) {
        if (rule->verdict++ == FW_REJECT) {
            return refuse(resolver, FW_FIELD_ACTION,
                          "unknown action '%s': expected ACCEPT, DROP or REJECT, in upper case");
        }
    }
    return rule->verdict != FW_REJECT || rule->direction != FW_FORWARD
           || refuse(resolver, FW_FIELD_ACTION, "a FORWARD rule cannot REJECT: use DROP");
}

bool
fw_rule_resolve(const FwScope *scope, const FwRuleWords *words, bool in_group, FwResolvedRule *rule,
                FwField *field, GError **error)
{
    const Resolver resolver = { scope, words->fields, rule, field, error };
    const char *level = words->fields[FW_FIELD_LOG];

    *rule = (FwResolvedRule){ .log_level = level != NULL ? fw_log_level_parse(level) : FW_NOLOG };
    if (!resolve_interface(&resolver, in_group)) {
        return false;
    }
    if (strcmp(words->fields[FW_FIELD_TYPE], "group") == 0) {
        return resolve_group(&resolver, in_group);
    }
    if (rule->log_level < 0) {
        return refuse(&resolver, FW_FIELD_LOG,
                      "unknown log level '%s': expected one of " FW_LOG_LEVELS);
    }
    return resolve_verdict(&resolver) && resolve_operand(&resolver, FW_FIELD_SOURCE, &rule->source)
           && resolve_operand(&resolver, FW_FIELD_DEST, &rule->dest) && resolve_services(&resolver);
}
