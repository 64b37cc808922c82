/* The rules of the cluster, a security group, a node, a VM or a vnet. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "base/json_write.h"
#include "base/property_string.h"
#include "firewall/core/names.h"
#include "firewall/core/resolve.h"

static const FwSection *
find_rules(const FirewallFile *file, GError **error)
{
    const char *group = file->args->group;
    const FwSection *rules =
        group != NULL ? g_hash_table_lookup(file->file->group_names, group) : file->file->rules;

    if (rules == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such security group '%s'", group);
    }
    return rules;
}

/* @file: (nullable). Also checks the caller's digest. */
static const FwSection *
open_rules(const FirewallFile *file, GError **error)
{
    const FwSection *rules = file != NULL ? find_rules(file, error) : NULL;
    g_autofree char *digest = rules != NULL ? firewall_digest(file->file, rules) : NULL;

    return digest != NULL && firewall_check_digest(file, digest, error) ? rules : NULL;
}

/* @rules: (nullable) */
static const FwItem *
find_rule(const FwSection *rules, int64_t position, GError **error)
{
    if (rules != NULL && position >= rules->items->len) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no rule at position %" G_GINT64_FORMAT, position);
        return NULL;
    }
    return rules != NULL ? fw_section_item(rules, position) : NULL;
}

/* ------------------------------------------------------------------ reading */

static void
add_resolved(JsonObject *row, const FwResolvedRule *rule, const FwItem *item)
{
    const char *macro = item->words->fields[FW_FIELD_MACRO];
    const char *level = item->words->fields[FW_FIELD_LOG];

    if (rule->group != NULL) {
        json_object_set_string_member(row, "action", rule->group->name);
    }
    if (macro != NULL) {
        json_object_set_string_member(row, "macro", fw_macro_find(macro)->name);
    }
    if (level != NULL) {
        g_autofree char *lower = g_ascii_strdown(level, -1);
        json_object_set_string_member(row, "log", lower);
    }
    uint8_t family = rule->services[0].family;
    for (size_t i = 1; i < rule->service_count; i++) {
        family = rule->services[i].family == family ? family : 0;
    }
    q_json_set_nonzero(row, "ipversion", family);
}

static JsonObject *
rule_row(const FirewallFile *file, const FwSection *rules, guint position, const char *digest)
{
    const FwItem *item = fw_section_item(rules, position);
    JsonObject *row = firewall_row(file, item, digest);
    FwResolvedRule resolved;
    FwField field;

    json_object_set_int_member(row, "pos", position);
    json_object_set_int_member(row, "enable", !item->negated);
    for (field = 0; field < FW_FIELDS; field++) {
        const char *word = item->words->fields[field];
        if (word != NULL || field <= FW_FIELD_ACTION) {
            json_object_set_string_member(row, fw_field_name(field), word != NULL ? word : "");
        }
    }
    if (item->error == NULL
        && fw_rule_resolve(&file->scope, item->words, rules->kind == FW_SECTION_GROUP, &resolved,
                           &field, NULL)) {
        add_resolved(row, &resolved, item);
    } else {
        json_object_set_string_member(row, "text", item->name);
    }
    return row;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwSection *rules = file != NULL ? find_rules(file, error) : NULL;

    if (rules == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, rules);
    JsonArray *rows = json_array_new();
    for (guint i = 0; i < rules->items->len; i++) {
        json_array_add_object_element(rows, rule_row(file, rules, i, digest));
    }
    if (args->counters) {
        firewall_add_counters(file, rules, rows);
    }
    return q_json_node_array(rows);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwSection *rules = file != NULL ? find_rules(file, error) : NULL;

    if (rules == NULL || find_rule(rules, args->pos, error) == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, rules);
    return q_json_node_object(rule_row(file, rules, args->pos, digest));
}

/* ------------------------------------------------------------------ changing */

typedef struct {
    FwRuleWords words;
    bool disabled;
    const char *comment;
    char *owned[FW_FIELDS];
} Draft;

static void
draft_clear(Draft *draft)
{
    for (FwField field = 0; field < FW_FIELDS; field++) {
        g_free(draft->owned[field]);
    }
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Draft, draft_clear)

/* "80, 443" is "80,443". */
static char *
without_list_blanks(const char *value)
{
    g_auto(GStrv) parts = g_strsplit(value, ",", -1);

    for (char **part = parts; *part != NULL; part++) {
        g_strstrip(*part);
    }
    return g_strjoinv(",", parts);
}

/* An empty value clears its field. Returns: whether any was given */
static bool
apply_arguments(const ApiCall *call, const FirewallArgs *args, Draft *draft)
{
    const char *const given[FW_FIELDS] = {
        [FW_FIELD_TYPE] = args->type,           [FW_FIELD_ACTION] = args->action,
        [FW_FIELD_MACRO] = args->macro,         [FW_FIELD_IFACE] = args->iface,
        [FW_FIELD_SOURCE] = args->source,       [FW_FIELD_DEST] = args->dest,
        [FW_FIELD_PROTO] = args->proto,         [FW_FIELD_DPORT] = args->dport,
        [FW_FIELD_SPORT] = args->sport,         [FW_FIELD_LOG] = args->log,
        [FW_FIELD_ICMP_TYPE] = args->icmp_type,
    };
    bool any = args->comment != NULL || api_given(call, "enable");

    for (FwField field = 0; field < FW_FIELDS; field++) {
        if (given[field] != NULL) {
            draft->owned[field] = without_list_blanks(given[field]);
            draft->words.fields[field] = *draft->owned[field] != '\0' ? draft->owned[field] : NULL;
            any = true;
        }
    }
    draft->comment = args->comment != NULL ? args->comment : draft->comment;
    draft->disabled = api_given(call, "enable") ? args->enable == 0 : draft->disabled;
    return any;
}

static bool
apply_deletions(char **names, Draft *draft, GError **error)
{
    for (char **name = names; name != NULL && *name != NULL; name++) {
        FwField field = FW_FIELD_MACRO;

        while (field < FW_FIELDS && strcmp(*name, fw_field_name(field)) != 0) {
            field++;
        }
        if (field < FW_FIELDS) {
            draft->words.fields[field] = NULL;
        } else if (strcmp(*name, "comment") == 0) {
            draft->comment = NULL;
        } else if (strcmp(*name, "enable") == 0) {
            draft->disabled = true;
        } else {
            return api_blame(error, "delete", "'%s' is not an optional field of a rule", *name);
        }
    }
    return true;
}

/* Every word is checked in full, so none can hold a blank or a "#". Returns: (transfer full) */
static char *
checked_line(const FirewallFile *file, const FwSection *rules, Draft *draft, GError **error)
{
    const char **fields = draft->words.fields;
    g_autoptr(GError) cause = NULL;
    FwResolvedRule resolved;
    FwField field = fields[FW_FIELD_TYPE] == NULL ? FW_FIELD_TYPE : FW_FIELD_ACTION;

    if (fields[field] == NULL) {
        api_blame(error, fw_field_name(field), "property is missing and it is not optional");
        return NULL;
    }
    if (!fw_rule_resolve(&file->scope, &draft->words, rules->kind == FW_SECTION_GROUP, &resolved,
                         &field, &cause)) {
        api_blame(error, fw_field_name(field), "%s", cause->message);
        return NULL;
    }
    if (resolved.group != NULL) {
        fields[FW_FIELD_ACTION] = resolved.group->name;
        fields[FW_FIELD_LOG] = NULL;
    }
    if (fields[FW_FIELD_MACRO] != NULL) {
        fields[FW_FIELD_MACRO] = fw_macro_find(fields[FW_FIELD_MACRO])->name;
    }
    return fw_rule_line(&draft->words, draft->disabled, draft->comment);
}

/* Before the rule that is now at @position, or last. */
static void
insert_rule(const FirewallFile *file, const FwSection *rules, int64_t position, const char *line)
{
    if (position < rules->items->len) {
        fw_edit_insert_before(file->edit, fw_section_item(rules, position)->line, line);
    } else {
        fw_edit_append(file->edit, rules, line);
    }
}

/* A group that grows can take a file that uses it over the limit of rules. */
static JsonNode *
commit_rules(FirewallFile *file, GError **error)
{
    return file->args->group == NULL || firewall_load_all(file, error)
               ? firewall_commit(file, error)
               : NULL;
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwSection *rules = open_rules(file, error);
    g_auto(Draft) draft = { .disabled = true };

    apply_arguments(call, args, &draft);
    g_autofree char *line = rules != NULL ? checked_line(file, rules, &draft, error) : NULL;
    if (line == NULL) {
        return NULL;
    }
    insert_rule(file, rules, args->pos, line);
    return commit_rules(file, error);
}

static char *
updated_line(const FirewallFile *file, const FwSection *rules, const FwItem *item, GError **error)
{
    const FirewallArgs *args = file->args;
    /* What can be read of a line with a syntax error may match far more than was meant. */
    g_auto(Draft) draft = { .disabled = item->negated, .comment = item->comment };
    if (item->error == NULL) {
        draft.words = *item->words;
    }
    if (!apply_arguments(file->call, args, &draft) && args->delete == NULL) {
        return g_strchomp(g_strdup(fw_file_line(file->file, item->line)));
    }
    if (item->error != NULL && (args->type == NULL || args->action == NULL)) {
        api_blame(error, args->type == NULL ? "type" : "action",
                  "the rule cannot be read (%s): give all of its fields, or delete it",
                  item->error);
        return NULL;
    }
    return apply_deletions(args->delete, &draft, error) ? checked_line(file, rules, &draft, error)
                                                        : NULL;
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwSection *rules = open_rules(file, error);
    const FwItem *item = find_rule(rules, args->pos, error);
    g_autofree char *line = item != NULL ? updated_line(file, rules, item, error) : NULL;

    if (line == NULL) {
        return NULL;
    }
    fw_edit_remove(file->edit, item->line);
    insert_rule(file, rules, api_given(call, "moveto") ? args->moveto : args->pos, line);
    return commit_rules(file, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwItem *item = find_rule(open_rules(file, error), args->pos, error);

    if (item == NULL) {
        return NULL;
    }
    fw_edit_remove(file->edit, item->line);
    return firewall_commit(file, error);
}

/* clang-format off */
static const ApiColumn rule_columns[] = {
    { "pos", API_INTEGER, false, "Position, from 0. A string if one rule is read." },
    { "enable", API_INTEGER, true, "0 if the rule is disabled." },
    { "type", API_STRING, false, "in, out, forward or group." },
    { "action", API_STRING, false, "ACCEPT, DROP, REJECT, or the name of a security group." },
    { "macro", API_STRING, true, "Macro." },
    { "iface", API_STRING, true, "Interface." },
    { "source", API_STRING, true, "Source address." },
    { "dest", API_STRING, true, "Destination address." },
    { "proto", API_STRING, true, "IP protocol." },
    { "dport", API_STRING, true, "Destination ports." },
    { "sport", API_STRING, true, "Source ports." },
    { "icmp-type", API_STRING, true, "ICMP type." },
    { "log", API_STRING, true, "Log level." },
    { "ipversion", API_INTEGER, true, "4 or 6, if the rule applies to one IP version." },
    COMMENT_COLUMN,
    { "packets", API_INTEGER, true, "With counters=1: packets that the rule has matched." },
    { "bytes", API_INTEGER, true, "With counters=1: their size." },
    { "text", API_STRING, true, "Of a broken rule: its text." },
    ERRORS_COLUMN,
    DIGEST_COLUMN,
    { 0 },
};

#define OPTIONAL_TEXT(field, ...) API_PARAM(FirewallArgs, field, API_STRING, .optional = true, __VA_ARGS__),
#define POSITION(field, text) API_PARAM(FirewallArgs, field, API_INTEGER, .optional = true, API_MIN(0), .doc = (text)),
#define ADDRESS_HELP "an address, a network, a range A-B, a comma list, an alias or +IPSET."
#define PORT_HELP "a comma list of numbers, ranges A:B and service names."

#define RULE_PARAMS                                                                                \
    API_PARAM(FirewallArgs, type, API_ENUM, .optional = true, API_VALUES("in", "out", "forward", "group"), \
              .doc = "Direction, or group for a security group."),                                 \
    NAME_PARAM(action, 20, .optional = true, .doc = "ACCEPT, DROP, REJECT, or the name of a security group.") \
    API_PARAM(FirewallArgs, enable, API_INTEGER, .optional = true, API_MIN(0),                     \
              .doc = "1 enables the rule. A new rule is disabled without it."),                    \
    OPTIONAL_TEXT(macro, .max_length = 128, .doc = "Macro: the protocols and ports of a service.") \
    OPTIONAL_TEXT(iface, .min_length = 2, .max_length = 20, .format = "pve-iface",                 \
                  .doc = "Interface of a node, or netN of a VM.")                                  \
    OPTIONAL_TEXT(source, .max_length = 512, .doc = "Source: " ADDRESS_HELP)                       \
    OPTIONAL_TEXT(dest, .max_length = 512, .doc = "Destination: " ADDRESS_HELP)                    \
    OPTIONAL_TEXT(proto, .doc = "IP protocol: a number or a name from /etc/protocols.")            \
    OPTIONAL_TEXT(dport, .doc = "Destination ports: " PORT_HELP)                                   \
    OPTIONAL_TEXT(sport, .doc = "Source ports: " PORT_HELP)                                        \
    OPTIONAL_TEXT(icmp_type, API_NAME("icmp-type"), .doc = "ICMP type, such as echo-request.")     \
    OPTIONAL_TEXT(log, .words = FW_LOG_LEVELS, .doc = "Log level of the packets that the rule matches.") \
    COMMENT_PARAM DIGEST_PARAM

#define RULE_POSITION POSITION(pos, "Position of the rule, from 0.")

#define RULE_METHODS(PLACE, list, ...)                                                             \
    READ_METHOD(PLACE, list, "List the rules.", API_ROWS, rule_columns, list_run, __VA_ARGS__      \
                API_PARAM(FirewallArgs, counters, API_BOOLEAN, .optional = true,                   \
                          .doc = "Add the packets and bytes that each rule has matched."),),       \
    WRITE_METHOD(PLACE, API_POST, list, "Add a rule.", create_run, __VA_ARGS__ RULE_PARAMS         \
                 POSITION(pos, "Position of the new rule. Without it, the rule comes first.")),                                             \
    READ_METHOD(PLACE, list "/{pos}", "Read a rule.", API_OBJECT, rule_columns, read_run,          \
                __VA_ARGS__ RULE_POSITION),                                                        \
    WRITE_METHOD(PLACE, API_PUT, list "/{pos}", "Change or move a rule.", update_run,              \
                 __VA_ARGS__ RULE_POSITION RULE_PARAMS                                             \
                 POSITION(moveto, "Put the rule before the one now at this position, or last.")    \
                 API_PARAM(FirewallArgs, delete, API_LIST, .optional = true, .doc = "Fields to clear."),), \
    WRITE_METHOD(PLACE, API_DELETE, list "/{pos}", "Delete a rule.", delete_run,                   \
                 __VA_ARGS__ RULE_POSITION DIGEST_PARAM)

const ApiMethod *const api_firewall_rule_methods[] = {
    RULE_METHODS(CLUSTER, "/rules", ),
    RULE_METHODS(CLUSTER, "/groups/{group}", NAME_PARAM(group, FW_GROUP_NAME_MAX, .doc = "Name of the security group.")),
    RULE_METHODS(HOST, "/rules", ),
    RULE_METHODS(GUEST, "/rules", ),
    RULE_METHODS(VNET, "/rules", ),
    NULL,
};
/* clang-format on */
