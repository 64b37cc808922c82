#include "firewall/core/scope.h"
#include <string.h>
#include "base/text_lines.h"
#include "firewall/core/names.h"

#define IPAM_SET_PREFIX "guest-ipam-"

FwScope
fw_scope(const FwInputs *inputs, const FwFile *file, const FwFile *cluster)
{
    return (FwScope){ inputs, file,
                      file != NULL && file->kind == FW_FILE_CLUSTER ? file : cluster };
}

const char *
fw_level_name(FwLevel level)
{
    return level == FW_LEVEL_GUEST ? "guest" : level == FW_LEVEL_DC ? "dc" : "sdn";
}

bool
fw_looks_like_name(const char *text)
{
    return g_ascii_isalpha(text[0]) && strchr(text, ':') == NULL;
}

const GArray *
fw_scope_sdn_set(const FwScope *scope, const char *name)
{
    g_autofree char *lower = g_ascii_strdown(name, -1);

    return g_hash_table_lookup(scope->inputs->sdn_sets, lower);
}

/* The set of a VM exists, empty, even if the VM has no address. */
static bool
has_sdn_set(const FwScope *scope, const char *name)
{
    int64_t vmid;

    /* Leading zeros could make a name that is too long for nftables. */
    return fw_scope_sdn_set(scope, name) != NULL
           || (g_ascii_strncasecmp(name, IPAM_SET_PREFIX, strlen(IPAM_SET_PREFIX)) == 0
               && name[strlen(IPAM_SET_PREFIX)] != '0'
               && fw_number_parse(name + strlen(IPAM_SET_PREFIX), UINT32_MAX, &vmid));
}

static bool
find_in_file(const FwFile *file, FwRef *ref)
{
    if (file == NULL) {
        return false;
    }
    if (ref->kind == FW_REF_ALIAS) {
        const FwItem *alias = g_hash_table_lookup(file->alias_names, ref->name);
        if (alias != NULL) {
            ref->prefix = alias->prefix;
        }
        return alias != NULL;
    }
    ref->section = g_hash_table_lookup(
        ref->kind == FW_REF_SET ? file->set_names : file->group_names, ref->name);
    return ref->section != NULL;
}

static bool
find_at_level(const FwScope *scope, FwRef *ref)
{
    if (ref->level == FW_LEVEL_GUEST) {
        return scope->file != NULL && scope->file->kind == FW_FILE_GUEST
               && find_in_file(scope->file, ref);
    }
    if (ref->level == FW_LEVEL_SDN) {
        return ref->kind == FW_REF_SET && has_sdn_set(scope, ref->name);
    }
    if (find_in_file(scope->cluster, ref)) {
        return true;
    }
    if (ref->kind == FW_REF_ALIAS && g_ascii_strcasecmp(ref->name, FW_LOCAL_NETWORK) == 0) {
        ref->prefix = fw_inputs_connected_network(scope->inputs);
        return true;
    }
    return ref->kind == FW_REF_SET && g_ascii_strcasecmp(ref->name, FW_MANAGEMENT) == 0;
}

bool
fw_scope_find(const FwScope *scope, FwRefKind kind, const char *text, FwRef *ref, GError **error)
{
    const char *slash = kind != FW_REF_GROUP ? strchr(text, '/') : NULL;

    for (FwLevel level = FW_LEVEL_GUEST; level <= FW_LEVEL_SDN; level++) {
        const char *word = fw_level_name(level);

        if (slash != NULL
            && (slash != text + strlen(word)
                || g_ascii_strncasecmp(text, word, strlen(word)) != 0)) {
            continue;
        }
        *ref = (FwRef){ kind, level, slash != NULL, slash != NULL ? slash + 1 : text };
        if (find_at_level(scope, ref)) {
            return true;
        }
    }
    g_autofree char *shown = q_text_excerpt(text);
    return q_set_error(error, Q_ERROR_INVALID, "no such %s '%s'",
                       kind == FW_REF_ALIAS ? "alias"
                       : kind == FW_REF_SET ? "IP set"
                                            : "security group",
                       shown);
}

bool
fw_scope_entry(const FwScope *scope, const FwItem *entry, QCidr *prefix, GError **error)
{
    FwRef ref;

    if (entry->error != NULL) {
        return q_set_error(error, Q_ERROR_INVALID, "%s", entry->error);
    }
    if (entry->prefix.address.family != 0) {
        *prefix = entry->prefix;
        return true;
    }
    if (!fw_looks_like_name(entry->name)) {
        g_autofree char *shown = q_text_excerpt(entry->name);
        return q_set_error(error, Q_ERROR_INVALID,
                           "invalid entry '%s': expected one address, network or alias", shown);
    }
    if (!fw_scope_find(scope, FW_REF_ALIAS, entry->name, &ref, error)) {
        return false;
    }
    *prefix = ref.prefix;
    return true;
}
