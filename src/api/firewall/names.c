/* Aliases, IP sets and security groups: the names that rules refer to. */
#include "api/firewall/firewall_priv.h"
#include <string.h>
#include "base/json_write.h"
#include "base/sorted.h"
#include "firewall/core/macros.h"
#include "firewall/core/references.h"

enum { USERS_SHOWN_MAX = 20 };

static const char *const kind_words[] = {
    [FW_REF_ALIAS] = "alias", [FW_REF_SET] = "IPSet", [FW_REF_GROUP] = "security group"
};

static FwName
name_in(const FirewallFile *file, FwRefKind kind, const char *name)
{
    return (FwName){ kind, file->file->kind == FW_FILE_GUEST ? FW_LEVEL_GUEST : FW_LEVEL_DC, name };
}

static bool
is_built_in(const FwName *name)
{
    return name->level == FW_LEVEL_DC && name->kind != FW_REF_GROUP
           && g_ascii_strcasecmp(name->name,
                                 name->kind == FW_REF_SET ? FW_MANAGEMENT : FW_LOCAL_NETWORK)
                  == 0;
}

static bool
check_unused(FirewallFile *file, FwRefKind kind, const char *text, GError **error)
{
    FwName name = name_in(file, kind, text);

    if (!firewall_load_all(file, error)) {
        return false;
    }
    g_autoptr(GPtrArray) users = name.level == FW_LEVEL_DC ? fw_users_of(file->inputs, &name)
                                                           : g_ptr_array_new_with_free_func(g_free);
    if (name.level == FW_LEVEL_GUEST) {
        fw_references_find(&file->scope, file->path, &name, users);
    }
    if (users->len == 0 || is_built_in(&name)) {
        return true;
    }
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = 0; i < MIN(users->len, USERS_SHOWN_MAX); i++) {
        g_string_append_printf(list, "%s%s", i > 0 ? ", " : "", (const char *)users->pdata[i]);
    }
    if (users->len > USERS_SHOWN_MAX) {
        g_string_append_printf(list, " and %u more", users->len - USERS_SHOWN_MAX);
    }
    return q_set_error(error, Q_ERROR_BUSY, "cannot delete %s '%s': it is used by %s",
                       kind_words[kind], text, list->str);
}

static bool
rename_references(FirewallFile *file, FwRefKind kind, const char *old, const char *new,
                  GError **error)
{
    FwName name = name_in(file, kind, old);

    if (g_ascii_strcasecmp(old, new) == 0) {
        return true;
    }
    if (!firewall_load_all(file, error)) {
        return false;
    }
    fw_references_rename(&file->scope, &name, new, file->edit);

    g_autofree FwSource **sources = q_sorted_values(file->inputs->sources);
    for (FwSource **source = sources; file->has_all_files && *source != NULL; source++) {
        FwScope scope = fw_scope(file->inputs, fw_source_text(*source), file->file);

        if (scope.file == NULL || (*source)->kind == FW_FILE_CLUSTER) {
            continue;
        }
        g_autoptr(FwEdit) edit = fw_edit_new(scope.file);
        fw_references_rename(&scope, &name, new, edit);
        if (!fw_edit_is_empty(edit)) {
            g_hash_table_insert(file->other_texts, g_strdup((*source)->path), fw_edit_text(edit));
        }
    }
    return true;
}

/* ------------------------------------------------------------------ aliases */

/* Broken lines count too, and come first, so that they can be repaired. */
static const FwItem *
alias_named(const FwFile *file, const char *name)
{
    const FwItem *found = NULL;

    for (guint i = 0; i < file->aliases->items->len; i++) {
        const FwItem *item = fw_section_item(file->aliases, i);
        if (g_ascii_strcasecmp(item->name, name) == 0 && (found == NULL || item->error != NULL)) {
            found = item;
        }
    }
    return found;
}

/* @file: (nullable). Also checks the caller's digest. */
static const FwItem *
open_alias(const FirewallFile *file, GError **error)
{
    g_autofree char *digest =
        file != NULL ? firewall_digest(file->file, file->file->aliases) : NULL;

    if (digest == NULL || !firewall_check_digest(file, digest, error)) {
        return NULL;
    }
    const FwItem *alias = alias_named(file->file, file->args->name);
    if (alias == NULL) {
        api_blame(error, "name", "no such alias '%s'", file->args->name);
        q_error_add_reason(error, Q_REASON_MISSING_OBJECT);
    }
    return alias;
}

static JsonObject *
alias_row(const FirewallFile *file, const FwItem *alias, const char *digest)
{
    JsonObject *row = firewall_row(file, alias, digest);

    json_object_set_string_member(row, "name", alias->name);
    json_object_set_string_member(row, "cidr", alias->value);
    q_json_set_nonzero(row, "ipversion", alias->prefix.address.family);
    return row;
}

static JsonNode *
alias_list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    if (file == NULL) {
        return NULL;
    }
    const FwSection *aliases = file->file->aliases;
    g_autofree char *digest = firewall_digest(file->file, aliases);
    JsonArray *rows = json_array_new();

    for (guint i = 0; i < aliases->items->len; i++) {
        json_array_add_object_element(rows, alias_row(file, fw_section_item(aliases, i), digest));
    }
    return q_json_node_array(rows);
}

static JsonNode *
alias_read_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwItem *alias = open_alias(file, error);

    if (alias == NULL) {
        return NULL;
    }
    g_autofree char *digest = firewall_digest(file->file, file->file->aliases);
    return q_json_node_object(alias_row(file, alias, digest));
}

static bool
check_network(const char *name, const char *value, GError **error)
{
    return q_cidr_parse(value, &(QCidr){ 0 })
           || q_set_error(error, Q_ERROR_INVALID, "'%s' is not an IP address or network", value);
}

static char *
alias_line(const char *name, const FirewallArgs *args)
{
    g_autofree char *text = g_strconcat(name, " ", args->cidr, NULL);

    return fw_line_with_comment(text, args->comment);
}

static JsonNode *
alias_create_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);

    if (file == NULL) {
        return NULL;
    }
    if (alias_named(file->file, args->name) != NULL) {
        api_blame(error, "name", "alias '%s' already exists", args->name);
        return NULL;
    }
    g_autofree char *line = alias_line(args->name, args);
    fw_edit_append(file->edit, file->file->aliases, line);
    return firewall_commit(file, error);
}

static JsonNode *
alias_update_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    const FwItem *alias = open_alias(file, error);

    if (alias == NULL) {
        return NULL;
    }
    const char *name = args->rename != NULL ? args->rename : alias->name;
    const FwItem *other = alias_named(file->file, name);
    if (other != NULL && other != alias) {
        api_blame(error, "rename", "alias '%s' already exists", name);
        return NULL;
    }
    g_autofree char *line = alias_line(name, args);
    fw_edit_replace(file->edit, alias->line, line);
    /* An address of the other IP version can break the rules of any file. */
    return firewall_load_all(file, error)
                   && (alias->error != NULL
                       || rename_references(file, FW_REF_ALIAS, alias->name, name, error))
               ? firewall_commit(file, error)
               : NULL;
}

static JsonNode *
alias_delete_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    const FwItem *alias = open_alias(file, error);

    if (alias == NULL
        || (alias->error == NULL && !check_unused(file, FW_REF_ALIAS, alias->name, error))) {
        return NULL;
    }
    fw_edit_remove(file->edit, alias->line);
    return firewall_commit(file, error);
}

/* ------------------------------------------------------------------ sets and groups */

static FwRefKind
kind_of(const ApiCall *call)
{
    return strstr(call->method->path, "/firewall/groups") != NULL ? FW_REF_GROUP : FW_REF_SET;
}

static const char *
key_of(FwRefKind kind)
{
    return kind == FW_REF_GROUP ? "group" : "name";
}

static const FwSection *
section_named(const FwFile *file, FwRefKind kind, const char *name)
{
    return g_hash_table_lookup(kind == FW_REF_GROUP ? file->group_names : file->set_names, name);
}

static char *
sections_digest(const FwFile *file, FwRefKind kind)
{
    const GPtrArray *sections = kind == FW_REF_GROUP ? file->groups : file->sets;
    g_autoptr(GString) headers = g_string_new(NULL);

    for (guint i = 0; i < sections->len; i++) {
        const FwSection *section = sections->pdata[i];
        g_string_append_printf(headers, "%s %s\n", section->name,
                               section->comment != NULL ? section->comment : "");
    }
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, headers->str, -1);
}

static JsonNode *
section_list_run(ApiCall *call, const void *data, GError **error)
{
    g_autoptr(FirewallFile) file = firewall_open(call, data, error);
    if (file == NULL) {
        return NULL;
    }
    FwRefKind kind = kind_of(call);
    g_autofree char *digest = sections_digest(file->file, kind);
    g_autofree const FwSection **sections =
        q_sorted_values(kind == FW_REF_GROUP ? file->file->group_names : file->file->set_names);
    JsonArray *rows = json_array_new();

    for (const FwSection **section = sections; *section != NULL; section++) {
        JsonObject *row = firewall_row(file, &(FwItem){ .comment = (*section)->comment }, digest);

        json_object_set_string_member(row, key_of(kind), (*section)->name);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

static JsonNode *
section_create_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    FwRefKind kind = kind_of(call);
    g_autofree char *name = g_ascii_strdown(kind == FW_REF_GROUP ? args->group : args->name, -1);
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    g_autofree char *digest = file != NULL ? sections_digest(file->file, kind) : NULL;

    if (digest == NULL || !firewall_check_digest(file, digest, error)) {
        return NULL;
    }
    const FwSection *old =
        args->rename != NULL ? section_named(file->file, kind, args->rename) : NULL;
    const FwSection *existing = section_named(file->file, kind, name);
    if (args->rename != NULL && old == NULL) {
        api_blame(error, "rename", "no such %s '%s'", kind_words[kind], args->rename);
        return NULL;
    }
    if (existing != NULL && existing != old) {
        api_blame(error, key_of(kind), "%s '%s' already exists", kind_words[kind], name);
        return NULL;
    }
    if (old == NULL) {
        fw_edit_add_section(file->edit, kind == FW_REF_GROUP ? FW_SECTION_GROUP : FW_SECTION_IPSET,
                            name, args->comment);
        return firewall_commit(file, error);
    }
    fw_edit_rename_section(file->edit, old, name, args->comment ? args->comment : old->comment);
    return rename_references(file, kind, old->name, name, error) ? firewall_commit(file, error)
                                                                 : NULL;
}

static JsonNode *
section_delete_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    FwRefKind kind = kind_of(call);
    const char *name = kind == FW_REF_GROUP ? args->group : args->name;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);

    if (file == NULL) {
        return NULL;
    }
    const FwSection *section = section_named(file->file, kind, name);
    if (section == NULL) {
        q_set_error(error, Q_ERROR_NOT_FOUND, "no such %s '%s'", kind_words[kind], name);
        return NULL;
    }
    if (!check_unused(file, kind, section->name, error)) {
        return NULL;
    }
    if (section->items->len > 0 && !args->force) {
        q_set_error(error, Q_ERROR_BUSY, "%s '%s' is not empty: %s", kind_words[kind], name,
                    kind == FW_REF_GROUP ? "delete its rules first"
                                         : "delete its entries first, or give force=1");
        return NULL;
    }
    fw_edit_remove_section(file->edit, section);
    return firewall_commit(file, error);
}

/* ------------------------------------------------------------------ references and macros */

static void
add_reference(JsonArray *rows, const char *wanted, FwName name, const char *comment)
{
    const char *type = name.kind == FW_REF_SET ? "ipset" : "alias";

    if (wanted != NULL && strcmp(wanted, type) != 0) {
        return;
    }
    g_autofree char *reference = g_strconcat(name.kind == FW_REF_SET ? "+" : "", name.name, NULL);
    JsonObject *row = json_object_new();
    json_object_set_string_member(row, "type", type);
    json_object_set_string_member(row, "name", name.name);
    json_object_set_string_member(row, "ref", reference);
    json_object_set_string_member(row, "scope", fw_level_name(name.level));
    q_json_set_optional(row, "comment", comment);
    json_array_add_object_element(rows, row);
}

static void
add_references(JsonArray *rows, const char *wanted, const FwFile *file, FwLevel level)
{
    for (guint i = 0; file != NULL && i < file->sets->len; i++) {
        const FwSection *set = file->sets->pdata[i];
        add_reference(rows, wanted, (FwName){ FW_REF_SET, level, set->name }, set->comment);
    }
    for (guint i = 0; file != NULL && i < file->aliases->items->len; i++) {
        const FwItem *alias = fw_section_item(file->aliases, i);
        if (alias->error == NULL) {
            add_reference(rows, wanted, (FwName){ FW_REF_ALIAS, level, alias->name },
                          alias->comment);
        }
    }
}

static JsonNode *
references_run(ApiCall *call, const void *data, GError **error)
{
    const FirewallArgs *args = data;
    g_autoptr(FirewallFile) file = firewall_open(call, args, error);
    if (file == NULL) {
        return NULL;
    }
    g_autoptr(GPtrArray) of_sdn = q_sorted_keys(file->inputs->sdn_sets);
    g_autofree char *own = g_strdup_printf("guest-ipam-%u", args->vmid);
    bool sees_sdn = of_sdn->len > 0 && api_may(call, "/sdn", "SDN.Audit");
    JsonArray *rows = json_array_new();

    add_references(rows, args->type, args->vmid != 0 ? file->file : NULL, FW_LEVEL_GUEST);
    add_references(rows, args->type, file->scope.cluster, FW_LEVEL_DC);
    for (guint i = 0; i < of_sdn->len; i++) {
        if (sees_sdn || strcmp(of_sdn->pdata[i], own) == 0) {
            add_reference(rows, args->type, (FwName){ FW_REF_SET, FW_LEVEL_SDN, of_sdn->pdata[i] },
                          NULL);
        }
    }
    return q_json_node_array(rows);
}

static JsonNode *
macros_run(ApiCall *call, const void *data, GError **error)
{
    JsonArray *rows = json_array_new();
    const FwMacro *macro;

    for (size_t n = 0; (macro = fw_macro_at(n)) != NULL; n++) {
        JsonObject *row = json_object_new();

        json_object_set_string_member(row, "macro", macro->name);
        json_object_set_string_member(row, "descr", macro->description);
        json_array_add_object_element(rows, row);
    }
    return q_json_node_array(rows);
}

/* clang-format off */
static const ApiColumn alias_columns[] = {
    { "name", API_STRING, false, "Name of the alias." },
    { "cidr", API_STRING, false, "Address or network." },
    { "ipversion", API_INTEGER, true, "4 or 6." },
    COMMENT_COLUMN, ERRORS_COLUMN, DIGEST_COLUMN, { 0 },
};
static const ApiColumn set_columns[] = {
    { "name", API_STRING, false, "Name of the IP set." }, COMMENT_COLUMN, DIGEST_COLUMN, { 0 },
};
static const ApiColumn group_columns[] = {
    { "group", API_STRING, false, "Name of the security group." }, COMMENT_COLUMN, DIGEST_COLUMN, { 0 },
};
static const ApiColumn reference_columns[] = {
    { "type", API_STRING, false, "alias or ipset." },
    { "name", API_STRING, false, "Name." },
    { "ref", API_STRING, false, "The name as a rule writes it." },
    { "scope", API_STRING, false, "guest, dc or sdn." },
    COMMENT_COLUMN, { 0 },
};
static const ApiColumn macro_columns[] = {
    { "macro", API_STRING, false, "Name of the macro." },
    { "descr", API_STRING, false, "The service that it stands for." },
    { 0 },
};

#define ALIAS_NAME NAME_PARAM(name, FW_NAME_MAX, .doc = "Name of the alias.")
#define SET_NAME NAME_PARAM(name, FW_NAME_MAX, .doc = "Name of the IP set.")
#define GROUP_NAME NAME_PARAM(group, FW_GROUP_NAME_MAX, .doc = "Name of the security group.")
#define ALIAS_CIDR API_PARAM(FirewallArgs, cidr, API_STRING, .check = check_network, .doc = "Address or network."),
#define RENAME(length) NAME_PARAM(rename, length, .optional = true,                                \
    .doc = "Present name of one to rename, with all references to it, or whose comment to change.")

#define NAME_METHODS(PLACE)                                                                        \
    READ_METHOD(PLACE, "/aliases", "List the aliases.", API_ROWS, alias_columns, alias_list_run, ), \
    WRITE_METHOD(PLACE, API_POST, "/aliases", "Create an alias.", alias_create_run,                \
                 ALIAS_NAME ALIAS_CIDR COMMENT_PARAM),                                             \
    READ_METHOD(PLACE, "/aliases/{name}", "Read an alias.", API_OBJECT, alias_columns,             \
                alias_read_run, ALIAS_NAME),                                                       \
    WRITE_METHOD(PLACE, API_PUT, "/aliases/{name}", "Replace the address and comment of an alias, or rename it.", \
                 alias_update_run, ALIAS_NAME ALIAS_CIDR COMMENT_PARAM DIGEST_PARAM                \
                 NAME_PARAM(rename, FW_NAME_MAX, .optional = true, .doc = "New name. All references follow.")), \
    WRITE_METHOD(PLACE, API_DELETE, "/aliases/{name}", "Delete an alias that is not in use.",      \
                 alias_delete_run, ALIAS_NAME DIGEST_PARAM),                                       \
    READ_METHOD(PLACE, "/ipset", "List the IP sets.", API_ROWS, set_columns, section_list_run, ),  \
    WRITE_METHOD(PLACE, API_POST, "/ipset", "Create or rename an IP set.", section_create_run,     \
                 SET_NAME COMMENT_PARAM DIGEST_PARAM RENAME(FW_NAME_MAX)),                         \
    WRITE_METHOD(PLACE, API_DELETE, "/ipset/{name}", "Delete an IP set that is not in use.",       \
                 section_delete_run, SET_NAME                                                      \
                 API_PARAM(FirewallArgs, force, API_BOOLEAN, .optional = true, .doc = "Delete its entries too."),), \
    READ_METHOD(PLACE, "/refs", "List the aliases and IP sets that a rule can use.", API_ROWS,     \
                reference_columns, references_run,                                                 \
                API_PARAM(FirewallArgs, type, API_ENUM, .optional = true, API_VALUES("alias", "ipset"), \
                          .doc = "Only names of this type."),)

const ApiMethod *const api_firewall_name_methods[] = {
    NAME_METHODS(CLUSTER),
    NAME_METHODS(GUEST),
    &(const ApiMethod){
        .verb = API_GET, .path = CLUSTER_PATH "/groups", .doc = "List the security groups.",
        .params = (const ApiParam[]){ END_OF_PARAMS },
        .returns = API_ROWS, .columns = group_columns, .access = "all", .as_root = true, .run = section_list_run },
    WRITE_METHOD(CLUSTER, API_POST, "/groups", "Create or rename a security group.", section_create_run,
                 GROUP_NAME COMMENT_PARAM DIGEST_PARAM RENAME(FW_GROUP_NAME_MAX)),
    WRITE_METHOD(CLUSTER, API_DELETE, "/groups/{group}", "Delete a security group that is empty and not in use.",
                 section_delete_run, GROUP_NAME),
    &(const ApiMethod){
        .verb = API_GET, .path = CLUSTER_PATH "/macros", .doc = "List the macros.",
        .returns = API_ROWS, .columns = macro_columns, .access = "all", .run = macros_run },
    NULL,
};
/* clang-format on */
