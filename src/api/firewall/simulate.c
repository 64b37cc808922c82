/* Would this packet pass, and which rule decides? */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "firewall/core/names.h"
#include "firewall/core/simulate.h"
#include "netd/firewall_client.h"
#include "netdev/link.h"

typedef struct {
    char *node, *from, *to, *protocol, *source, *dest, *dir;
    int64_t sport, dport;
    bool verbose;
} SimulateArgs;

typedef struct {
    FwEnd from, to;
    FwPacket packet;
} Query;

static bool
parse_end(const char *name, const char *text, FwEnd *end, GError **error)
{
    g_autoptr(GError) cause = NULL;

    return fw_end_parse(text, end, &cause) || api_blame(error, name, "%s", cause->message);
}

static bool
parse_address(const char *name, const char *text, QIp *address, GError **error)
{
    return text == NULL || q_ip_parse(text, address)
           || api_blame(error, name, "'%s' is not an IPv4 or IPv6 address", text);
}

static bool
parse_query(const SimulateArgs *args, Query *query, GError **error)
{
    query->packet = (FwPacket){
        .protocol = strcmp(args->protocol, "tcp") == 0   ? FW_PROTO_TCP
                    : strcmp(args->protocol, "udp") == 0 ? FW_PROTO_UDP
                                                         : FW_PROTO_ICMP,
        .sport = (uint16_t)args->sport,
        .dport = (uint16_t)args->dport,
    };
    return parse_end("from", args->from, &query->from, error)
           && parse_end("to", args->to, &query->to, error)
           && parse_address("source", args->source, &query->packet.source, error)
           && parse_address("dest", args->dest, &query->packet.dest, error);
}

/* ------------------------------------------------------------------ permissions */

static bool
require(ApiCall *call, const char *path, const char *privilege, GError **error)
{
    return call->method->path == NULL || api_may(call, path, privilege)
           || q_set_error(error, Q_ERROR_DENIED, "Permission check failed (%s, %s)", path,
                          privilege);
}

static bool
may_see_host(ApiCall *call, GError **error)
{
    g_autofree char *path = g_strconcat("/nodes/", call->node, NULL);

    return require(call, path, "Sys.Audit", error);
}

static bool
may_see_end(ApiCall *call, const FwEnd *end, const FwEnd *other, GError **error)
{
    g_autofree char *path = g_strdup_printf("/vms/%u", end->vmid);

    if (end->kind == FW_END_VM) {
        return require(call, path, "VM.Audit", error);
    }
    return (end->kind == FW_END_OUTSIDE && other->kind == FW_END_VM) || may_see_host(call, error);
}

/* Whether the caller may read the file that @place, "PATH" or "PATH:LINE", is in. */
static bool
may_read(ApiCall *call, const char *place)
{
    g_autofree char *path = g_strndup(place, strcspn(place, ":"));
    g_autofree char *owner = NULL;
    FwFileKind kind = FW_FILE_CLUSTER;

    if (call->method->path == NULL) {
        return true;
    }
    fw_path_parse(path, &kind, &owner);
    g_autofree char *object = g_strconcat(kind == FW_FILE_HOST ? "/nodes/" : "/vms/", owner, NULL);
    return kind == FW_FILE_VNET ? firewall_may_use_vnet(call, owner, false, NULL)
                                : api_may(call, kind == FW_FILE_CLUSTER ? "/" : object,
                                          kind == FW_FILE_GUEST ? "VM.Audit" : "Sys.Audit");
}

/* ------------------------------------------------------------------ the response */

static JsonObject *
packet_object(const ApiCall *call, const SimulateArgs *args, const FwPacket *packet)
{
    JsonObject *object = json_object_new();
    char text[Q_IP_TEXT_MAX];

    json_object_set_string_member(object, "from", args->from);
    json_object_set_string_member(object, "to", args->to);
    json_object_set_string_member(object, "proto", args->protocol);
    if (packet->source.family != 0) {
        json_object_set_string_member(object, "source", q_ip_text(&packet->source, text));
    }
    if (packet->dest.family != 0) {
        json_object_set_string_member(object, "dest", q_ip_text(&packet->dest, text));
    }
    if (fw_protocol_has_ports(packet->protocol)) {
        if (api_given(call, "dport")) {
            json_object_set_int_member(object, "dport", packet->dport);
        }
        json_object_set_int_member(object, "sport", packet->sport);
    }
    return object;
}

static void
set_decision(ApiCall *call, JsonObject *object, const FwDecision *decision)
{
    json_object_set_string_member(object, "action", fw_verdict_name(decision->verdict));
    json_object_set_string_member(object, "reason", decision->origin);
    q_json_set_optional(object, "via", decision->via);
    if (decision->text != NULL && may_read(call, decision->origin)) {
        json_object_set_string_member(object, "rule", decision->text);
    }
}

static JsonObject *
step_object(ApiCall *call, const FwStep *step, bool verbose)
{
    JsonObject *object = json_object_new();

    json_object_set_string_member(object, "where", step->where);
    json_object_set_string_member(object, "direction", step->direction);
    set_decision(call, object, &step->decision);
    if (verbose) {
        JsonArray *tried = json_array_new();

        for (guint i = 0; i < step->tried->len; i++) {
            const FwRule *rule = step->tried->pdata[i];
            g_autofree char *line = g_strconcat(rule->origin, " ", rule->text, NULL);
            json_array_add_string_element(tried,
                                          may_read(call, rule->origin) ? line : rule->origin);
        }
        json_object_set_array_member(object, "tried", tried);
    }
    return object;
}

static JsonNode *
respond(ApiCall *call, const SimulateArgs *args, const Query *query, const FwRuleset *ruleset,
        const GArray *steps)
{
    JsonObject *response = json_object_new();
    JsonArray *rows = json_array_new();
    g_autoptr(GArray) errors = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    FwDecision last = fw_judge(NULL, &query->packet);

    for (guint i = 0; i < steps->len; i++) {
        const FwStep *step = &g_array_index(steps, FwStep, i);
        json_array_add_object_element(rows, step_object(call, step, args->verbose));
        last = step->decision;
    }
    for (guint i = 0; i < ruleset->errors->len; i++) {
        const FwProblem *problem = &g_array_index(ruleset->errors, FwProblem, i);
        if (may_read(call, problem->path)) {
            g_array_append_vals(errors, problem, 1);
        }
    }
    set_decision(call, response, &last);
    json_object_set_object_member(response, "packet", packet_object(call, args, &query->packet));
    json_object_set_array_member(response, "steps", rows);
    json_object_set_array_member(response, "errors", firewall_problems(errors));
    return q_json_node_object(response);
}

/* ------------------------------------------------------------------ the methods */

static bool
load_end(FwInputs *inputs, CfsClient *cfs, const FwEnd *end, GError **error)
{
    return end->kind != FW_END_VM || fw_load_guest(inputs, cfs, end->vmid, error);
}

/* The rules of a vnet can be tried before it is applied. */
static void
add_pending_vnet(ApiCall *call, FwInputs *inputs, const FwEnd *end)
{
    const FwNicConfig *nic = fw_inputs_nic(inputs, end->vmid, end->index);
    const char *name = nic != NULL ? nic->bridge : end->bridge;
    g_autofree char *path = fw_vnet_path(name);

    if (fw_inputs_source(inputs, path) != NULL && !g_hash_table_contains(inputs->vnets, name)
        && !netdev_link_get(name, &(NetdevLink){ 0 })) {
        g_autofree char *caution =
            g_strdup_printf("vnet '%s' is not applied yet, so its rules are not enforced", name);

        fw_inputs_add_vnet(inputs, name);
        api_caution(call, caution);
    }
}

static FwInputs *
load_inputs(ApiCall *call, const SimulateArgs *args, const Query *query, GError **error)
{
    if (args->dir != NULL) {
        return fw_load_directory(api_cfs(call, NULL), args->dir, error);
    }
    CfsClient *cfs = api_cfs(call, error);
    g_autoptr(FwInputs) inputs = cfs != NULL ? fw_load_base(cfs, error) : NULL;

    if (inputs == NULL || !fw_load_files(inputs, cfs, error)
        || !load_end(inputs, cfs, &query->from, error)
        || !load_end(inputs, cfs, &query->to, error)) {
        return NULL;
    }
    add_pending_vnet(call, inputs, &query->from);
    add_pending_vnet(call, inputs, &query->to);
    g_autoptr(JsonObject) row = netd_firewall_row(cfs, call->node);
    if (row != NULL && strcmp(q_json_string(row, "status", ""), "stopped") == 0) {
        api_caution(call, "the firewall is stopped on this node, so these rules are not enforced");
    }
    return g_steal_pointer(&inputs);
}

/* The NICs of other VMs would only be compiled in vain. */
static void
keep_ends(FwInputs *inputs, const Query *query)
{
    for (guint i = inputs->nics->len; i-- > 0;) {
        uint32_t vmid = g_array_index(inputs->nics, FwNicConfig, i).vmid;

        if (vmid != query->from.vmid && vmid != query->to.vmid) {
            g_array_remove_index(inputs->nics, i);
        }
    }
}

static JsonNode *
simulate_run(ApiCall *call, const void *data, GError **error)
{
    const SimulateArgs *args = data;
    g_autoptr(GError) cause = NULL;
    Query query;

    if (!parse_query(args, &query, error) || !may_see_end(call, &query.from, &query.to, error)
        || !may_see_end(call, &query.to, &query.from, error)) {
        return NULL;
    }
    g_autoptr(FwInputs) inputs = load_inputs(call, args, &query, error);
    if (inputs == NULL) {
        return NULL;
    }
    if (!fw_simulate_packet(inputs, &query.from, &query.to, &query.packet, &cause)) {
        api_blame(error, "dest", "%s", cause->message);
        return NULL;
    }
    keep_ends(inputs, &query);
    g_autoptr(FwRuleset) ruleset = fw_compile(inputs);
    g_autoptr(GArray) steps =
        fw_simulate(inputs, ruleset, &query.from, &query.to, &query.packet, error);
    return steps != NULL ? respond(call, args, &query, ruleset, steps) : NULL;
}

/* clang-format off */
#define END_HELP "host, outside, vmID, vmIDiN or BRIDGE/PORT."
#define ADDRESS_HELP "Without it: the node's for host, else one that no rule names."
#define QUERY_PARAMS                                                                               \
    API_PARAM(SimulateArgs, from, API_STRING, .optional = true, .def = "outside", .doc = "Sender: " END_HELP), \
    API_PARAM(SimulateArgs, to, API_STRING, .optional = true, .def = "host", .doc = "Receiver: " END_HELP), \
    API_PARAM(SimulateArgs, protocol, API_ENUM, .optional = true, .def = "tcp",                    \
              API_VALUES("tcp", "udp", "icmp"), .doc = "Protocol; icmp is an echo request."),      \
    API_PARAM(SimulateArgs, source, API_STRING, .optional = true, .max_length = 64,                \
              .doc = "Source address. " ADDRESS_HELP),                                             \
    API_PARAM(SimulateArgs, dest, API_STRING, .optional = true, .max_length = 64,                  \
              .doc = "Destination address. " ADDRESS_HELP),                                        \
    API_PARAM(SimulateArgs, sport, API_INTEGER, .optional = true, .def = "40000", API_MIN(0),      \
              API_MAX(65535), .doc = "Source port."),                                              \
    API_PARAM(SimulateArgs, dport, API_INTEGER, .optional = true, API_MIN(0), API_MAX(65535),      \
              .doc = "Destination port."),                                                         \
    API_PARAM(SimulateArgs, verbose, API_BOOLEAN, .optional = true,                                \
              .doc = "Also list the rules that the packet reaches.")

static const ApiColumn simulate_columns[] = {
    { "action", API_STRING, false, "ACCEPT, DROP or REJECT." },
    { "reason", API_STRING, false, "FILE:LINE, policy:OPTION, builtin:STEP or disabled." },
    { "via", API_STRING, true, "FILE:LINE of the GROUP rule that led to the deciding rule." },
    { "rule", API_STRING, true, "Text of the deciding rule, if the caller may read it." },
    { "packet", API_OBJECT, false, "The packet that was judged." },
    { "steps", API_ARRAY, false, "Each filter that it reached: where, direction, action, reason, via, rule." },
    { "errors", API_ARRAY, false, "The errors in the firewall's files: file, line, reason." },
    { 0 },
};

static const ApiMethod simulate = {
    .verb = API_GET, .path = HOST_PATH "/simulate",
    .doc = "Judge the first packet of a connection. Needs VM.Audit on each VM that it names, and "
           "Sys.Audit on the node unless it passes only between VMs and the outside.",
    .params = (const ApiParam[]){
        API_PARAM(SimulateArgs, node, API_NODE, .doc = "Name of the node."), QUERY_PARAMS, { 0 } },
    .returns = API_OBJECT, .columns = simulate_columns, .access = "all+", .on_node = "node",
    .as_root = true, .run = simulate_run,
};

const ApiMethod api_firewall_local_simulate = {
    .name = "firewall_simulate", .doc = "Judge the first packet of a connection, as seen from this node.",
    .params = (const ApiParam[]){
        QUERY_PARAMS, API_PARAM(SimulateArgs, dir, API_STRING, .optional = true, .doc = DIRECTORY_HELP), { 0 } },
    .returns = API_OBJECT, .columns = simulate_columns, .access = "root", .run = simulate_run,
};
/* clang-format on */

const ApiMethod *const api_firewall_simulate_methods[] = {
    &simulate,
    &api_firewall_local_simulate,
    NULL,
};
