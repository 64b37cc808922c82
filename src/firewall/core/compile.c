#include "firewall/core/compile_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/options.h"
#include "firewall/core/size.h"

enum { TRIAL_S = 60, ERRORS_PER_FILE_MAX = 100 };

static FwRuleset *
ruleset_new(void)
{
    FwRuleset *ruleset = g_new0(FwRuleset, 1);

    ruleset->sets = g_ptr_array_new_with_free_func(fw_set_free);
    ruleset->chains = g_ptr_array_new_with_free_func(fw_chain_free);
    ruleset->nics = g_array_new(FALSE, FALSE, sizeof(FwNic));
    ruleset->vnets = g_array_new(FALSE, FALSE, sizeof(FwVnet));
    ruleset->settings.helpers = g_array_new(FALSE, FALSE, sizeof(FwHelper));
    ruleset->files = g_array_new(FALSE, FALSE, sizeof(FwFileState));
    ruleset->errors = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    ruleset->warnings = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    ruleset->strings = g_string_chunk_new(16384);
    return ruleset;
}

static void
report_file(FwCompiler *compiler, const FwSelected *selected)
{
    FwRuleset *ruleset = compiler->ruleset;
    const GArray *errors = selected->errors;
    FwFileState state = { g_string_chunk_insert(ruleset->strings, selected->source->path),
                          selected->used };

    g_array_append_val(ruleset->files, state);
    for (guint i = 0; i < errors->len && i <= ERRORS_PER_FILE_MAX; i++) {
        const FwLineError *error = &g_array_index(errors, FwLineError, i);
        FwProblem problem = {
            state.path,
            error->line,
            i < ERRORS_PER_FILE_MAX
                ? g_string_chunk_insert(ruleset->strings, error->reason)
                : fw_compiler_printf(compiler, "%u more errors from here on", errors->len - i),
        };
        g_array_append_val(ruleset->errors, problem);
    }
    const FwFile *file = selected->in_force;
    if (file != NULL && file->kind == FW_FILE_GUEST && fw_option_int(file, FW_FILE_GUEST, "ips")) {
        const FwItem *item = g_hash_table_lookup(file->option_names, "ips");
        FwProblem warning = { state.path, item->line,
                              "option 'ips' has no effect: no packets are passed to an intrusion "
                              "prevention system" };
        g_array_append_val(ruleset->warnings, warning);
    }
}

/* A value above 1 is the Unix time at which a trial began. */
static void
set_enabled(FwRuleset *ruleset, int64_t enable, int64_t now_s)
{
    ruleset->enabled = enable == 1 || (enable > 1 && now_s < enable + TRIAL_S);
    ruleset->expires_at_s = ruleset->enabled && enable > 1 ? enable + TRIAL_S : 0;
}

static void
add_nics(FwCompiler *compiler, const FwSelection *selection)
{
    const GArray *configs = compiler->inputs->nics;

    for (guint i = 0; i < configs->len; i++) {
        const FwNicConfig *config = &g_array_index(configs, FwNicConfig, i);
        FwNic nic = { .vmid = config->vmid, .index = config->index };

        if (!config->firewall) {
            continue;
        }
        memcpy(nic.mac, config->mac, sizeof nic.mac);
        if (compiler->ruleset->enabled) {
            g_autofree char *path = fw_guest_path(nic.vmid);
            fw_compile_nic(compiler, &nic, path, fw_selection_in_force(selection, path));
        }
        g_array_append_val(compiler->ruleset->nics, nic);
    }
}

/* How often this node's ruleset holds the rules of @file. */
static uint64_t
count_copies(const FwInputs *inputs, const FwSelected *file, const char *host_path)
{
    const FwSource *source = file->source;
    g_autofree char *vmid = NULL;

    if (source->kind == FW_FILE_CLUSTER || source->kind == FW_FILE_HOST) {
        return source->kind == FW_FILE_CLUSTER || strcmp(source->path, host_path) == 0;
    }
    if (!fw_option_int(file->in_force, source->kind, "enable")) {
        return 0;
    }
    fw_path_parse(source->path, NULL, &vmid);
    return source->kind == FW_FILE_VNET
               ? 1
               : fw_inputs_count_filtered(inputs, (uint32_t)g_ascii_strtoull(vmid, NULL, 10));
}

/* Returns: (nullable): FwRuleset.too_large */
static const char *
check_size(FwCompiler *compiler, const FwSelected **files, const char *host_path)
{
    uint64_t total = 0, largest = 0;
    const char *largest_path = "";

    for (const FwSelected **file = files; *file != NULL; file++) {
        uint64_t copies = count_copies(compiler->inputs, *file, host_path);
        uint64_t size = copies > 0 ? copies * (*file)->rules + (*file)->sets : 0;

        total += size;
        if (size > largest) {
            largest = size;
            largest_path = (*file)->source->path;
        }
    }
    return total <= FW_NODE_RULES_MAX
               ? NULL
               : fw_compiler_printf(compiler,
                                    "the files expand to %" G_GUINT64_FORMAT " nftables rules on "
                                    "this node, and the limit is %d: remove rules or NICs, or "
                                    "migrate VMs. The largest is %s with %" G_GUINT64_FORMAT,
                                    total, FW_NODE_RULES_MAX, largest_path, largest);
}

FwRuleset *
fw_compile(FwInputs *inputs)
{
    g_autoptr(FwSelection) selection = fw_select(inputs);
    g_autofree const FwSelected **files = q_sorted_values(selection->files);
    g_autofree char *host_path = fw_host_path(inputs->node);
    g_autoptr(GHashTable) sets = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) named_chains = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GString) scratch = g_string_new(NULL);
    FwRuleset *ruleset = ruleset_new();
    FwCompiler compiler = {
        .inputs = inputs,
        .selection = selection,
        .cluster = selection->cluster,
        .host = fw_selection_in_force(selection, host_path),
        .ruleset = ruleset,
        .sets = sets,
        .named_chains = named_chains,
        .scratch = scratch,
    };

    fw_options_settings(compiler.cluster, compiler.host, &ruleset->settings);
    set_enabled(ruleset, fw_option_int(compiler.cluster, FW_FILE_CLUSTER, "enable"), inputs->now_s);
    if (ruleset->enabled) {
        ruleset->too_large = check_size(&compiler, files, host_path);
        fw_compile_host(&compiler);
    }
    for (const FwSelected **file = files; *file != NULL; file++) {
        report_file(&compiler, *file);
        if (ruleset->enabled && !ruleset->too_large && (*file)->source->kind == FW_FILE_VNET) {
            fw_compile_vnet(&compiler, (*file)->source->path, (*file)->in_force);
        }
    }
    if (ruleset->too_large == NULL) {
        add_nics(&compiler, selection);
    }
    return ruleset;
}
