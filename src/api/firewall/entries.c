/* The entries of an IP set. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "base/json_write.h"

/* @file: (nullable) */
static const FwSection *
find_set(const FirewallFile *file, GError **error)
{
    const FwSection *set =
        file != NULL ? g_hash_table_lookup(file->file->set_names, file->args->name) : NULL;

    if (file != NULL && set == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such IPSet '%s'", file->args->name);
    }
    return set;
}

/* The entry that is written as @text, or else one that means the same network or alias. */
static const FwItem *
entry_for(const FirewallFile *file, const FwSection *set, const char *text)
{
    const FwItem *same = NULL;
    QCidr prefix = { 0 };
    FwRef wanted, found;
    bool is_alias = !q_cidr_parse(text, &prefix)
                    && fw_scope_find(&file->scope, FW_REF_ALIAS, text, &wanted, NULL);

    prefix = q_cidr_network(&prefix);
    for (guint i = 0; i < set->items->len; i++) {
        const FwItem *item = fw_section_item(set, i);

        if (strcmp(item->name, text) == 0) {
            return item;
        }
        bool equal =
            item->prefix.address.family != 0
                ? q_cidr_compare(&item->prefix, &prefix) == 0
                : is_alias && fw_scope_find(&file->scope, FW_REF_ALIAS, item->name, &found, NULL)
                      && found.level == wanted.level
                      && g_ascii_strcasecmp(found.name, wanted.name) == 0;
        same = same == NULL && equal ? item : same;
    }
    return same;
}

/* @set: (nullable). Also checks the caller's digest. */
static const FwItem *
open_entry(const FirewallFile *file, const FwSection *set, GError **error)
{
    if (set == NULL) {
        return NULL;
    }
    g_autofree char *digest = file->args->digest != NULL ? firewall_digest(file->file, set) : NULL;
    if (digest != NULL && !firewall_check_digest(file, digest, error)) {
        return NULL;
    }
    const FwItem *entry = entry_for(file, set, file->args->cidr);
    if (entry == NULL) {
        api_blame(error, "cidr", "no such IP/Network '%s' in IPSet '%s'", file->args->cidr,
                  set->name);
        q_error_add_reason(error, Q_REASON_MISSING_OBJECT);
    }
    return entry;
}

static JsonObject *
entry_row(const FirewallFile *file, const FwItem *entry, const char *digest)
{
    JsonObject *row = firewall_row(file, entry, digest);

    json_object_set_string_member(row, "cidr", entry->name);
    q_json_set_nonzero(row, "nomatch", entry->negated);
    return row;
}

static JsonNode *
list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwSection *set = find_set(file, error);

    if (set == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, set);
    JsonArray *rows = json_array_sized_new(set->items->len);
    for (guint i = 0; i < set->items->len; i++) {
        json_array_add_object_element(rows, entry_row(file, fw_section_item(set, i), digest));
    }
    return q_json_node_array(rows);
}

static JsonNode *
read_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwSection *set = find_set(file, error);
    const FwItem *entry = open_entry(file, set, error);

    if (entry == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, set);
    return q_json_node_object(entry_row(file, entry, digest));
}

/* Returns: (transfer full) (nullable): the line for the entry @text, if that is valid */
static char *
checked_line(const FirewallFile *file, const char *text, GError **error)
{
    g_autoptr(GError) cause = NULL;
    QCidr prefix;

    if (q_cidr_parse(text, &prefix)) {
        if (prefix.length == 0) {
            api_blame(error, "cidr", "an IP set cannot hold a /0 network");
            return NULL;
        }
    } else if (!fw_scope_entry(&file->scope, &(FwItem){ .name = text }, &prefix, &cause)) {
        api_blame(error, "cidr", "%s", cause->message);
        return NULL;
    }
    return fw_entry_line(text, file->args->nomatch, file->args->comment);
}

static JsonNode *
create_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwSection *set = find_set(file, error);
    g_autofree char *line = set != NULL ? checked_line(file, args->cidr, error) : NULL;

    if (line == NULL) {
        return NULL;
    }
    if (entry_for(file, set, args->cidr) != NULL) {
        api_blame(error, "cidr", "address '%s' already exists", args->cidr);
        return NULL;
    }
    fw_edit_append(file->edit, set, line);
    return firewall_commit(file, error);
}

static JsonNode *
update_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwItem *entry = open_entry(file, find_set(file, error), error);
    g_autofree char *line = entry != NULL ? checked_line(file, entry->name, error) : NULL;

    if (line == NULL) {
        return NULL;
    }
    fw_edit_replace(file->edit, entry->line, line);
    return firewall_commit(file, error);
}

static JsonNode *
delete_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwItem *entry = open_entry(file, find_set(file, error), error);

    if (entry == NULL) {
        return NULL;
    }
    fw_edit_remove(file->edit, entry->line);
    return firewall_commit(file, error);
}

/* clang-format off */
static const ApiColumn entry_columns[] = {
    { "cidr", API_STRING, false, "Address, network or alias." },
    { "nomatch", API_BOOLEAN, true, "The entry excludes its addresses from the set." },
    COMMENT_COLUMN, ERRORS_COLUMN, DIGEST_COLUMN, { 0 },
};

#define SET_NAME NAME_PARAM(name, FW_NAME_MAX, .doc = "Name of the IP set.")
#define ENTRY SET_NAME API_PARAM(FirewallArgs, cidr, API_STRING, .doc = "Address, network or alias."),
#define ENTRY_VALUES COMMENT_PARAM API_PARAM(FirewallArgs, nomatch, API_BOOLEAN, .optional = true, \
                                             .doc = "Exclude these addresses from the set."),

#define ENTRY_METHODS(PLACE)                                                                       \
    READ_METHOD(PLACE, "/ipset/{name}", "List the entries of an IP set.", API_ROWS, entry_columns, \
                list_run, SET_NAME),                                                               \
    WRITE_METHOD(PLACE, API_POST, "/ipset/{name}", "Add an entry to an IP set.", create_run,       \
                 ENTRY ENTRY_VALUES),                                                              \
    READ_METHOD(PLACE, "/ipset/{name}/{cidr}", "Read an entry of an IP set.", API_OBJECT,          \
                entry_columns, read_run, ENTRY),                                                   \
    WRITE_METHOD(PLACE, API_PUT, "/ipset/{name}/{cidr}", "Replace the comment and nomatch of an entry.", \
                 update_run, ENTRY ENTRY_VALUES DIGEST_PARAM),                                     \
    WRITE_METHOD(PLACE, API_DELETE, "/ipset/{name}/{cidr}", "Remove an entry from an IP set.",     \
                 delete_run, ENTRY DIGEST_PARAM)

const ApiMethod *const api_firewall_entry_methods[] = {
    ENTRY_METHODS(CLUSTER),
    ENTRY_METHODS(GUEST),
    NULL,
};
/* clang-format on */
