#include "firewall/core/compile_priv.h"
#include <string.h>
#include "base/sorted.h"
#include "firewall/core/options.h"

enum { TRIAL_S = 60, ERRORS_PER_FILE_MAX = 100 };

static FwRuleset *
ruleset_new(void)
{
    FwRuleset *ruleset = g_new0(FwRuleset, 1);

    ruleset->sets = g_ptr_array_new_with_free_func(fw_set_free);
    ruleset->chains = g_ptr_array_new_with_free_func(fw_chain_free);
    ruleset->nics = g_array_new(FALSE, FALSE, sizeof(FwNic));
    ruleset->vnets = g_array_new(FALSE, FALSE, sizeof(FwVnet));
    ruleset->left_out = g_array_new(FALSE, FALSE, sizeof(FwLeftOut));
    ruleset->settings.helpers = g_array_new(FALSE, FALSE, sizeof(FwHelper));
    ruleset->files = g_array_new(FALSE, FALSE, sizeof(FwFileState));
    ruleset->errors = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    ruleset->warnings = g_array_new(FALSE, FALSE, sizeof(FwProblem));
    ruleset->strings = g_string_chunk_new(16384);
    return ruleset;
}

/* @excess: (nullable): why the file does not fit */
static void
report_file(FwCompiler *compiler, const FwSelected *selected, const char *excess)
{
    FwRuleset *ruleset = compiler->ruleset;
    const GArray *errors = selected->errors;
    FwFileState state = { g_string_chunk_insert(ruleset->strings, selected->source->path),
                          selected->used };

    g_array_append_val(ruleset->files, state);
    if (excess != NULL) {
        FwProblem problem = { state.path, 1, excess };
        g_array_append_val(ruleset->errors, problem);
    }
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

bool
fw_inputs_enabled(FwInputs *inputs)
{
    g_autoptr(FwSelection) selection = fw_select(inputs);
    FwRuleset ruleset = { 0 };

    set_enabled(&ruleset, fw_option_int(selection->cluster, FW_FILE_CLUSTER, "enable"),
                inputs->now_s);
    return ruleset.enabled;
}

static void
add_nics(FwCompiler *compiler, const FwSelection *selection, GHashTable *left_out)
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
            fw_compile_nic(compiler, &nic, path, fw_selection_in_force(selection, path),
                           !g_hash_table_contains(left_out, path));
        }
        g_array_append_val(compiler->ruleset->nics, nic);
    }
}

FwRuleset *
fw_compile(FwInputs *inputs)
{
    g_autoptr(FwSelection) selection = fw_select(inputs);
    g_autofree const FwSelected **files = q_sorted_values(selection->files);
    g_autofree char *host_path = fw_host_path(inputs->node);
    g_autoptr(GHashTable) sets = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) named_chains = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) probes = fw_compile_probe_index(inputs);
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
        .probes = probes,
        .scratch = scratch,
    };

    fw_options_settings(compiler.cluster, compiler.host, &ruleset->settings);
    set_enabled(ruleset, fw_option_int(compiler.cluster, FW_FILE_CLUSTER, "enable"), inputs->now_s);
    g_autoptr(GHashTable) left_out = ruleset->enabled ? fw_compile_budget(&compiler, files)
                                                      : g_hash_table_new(g_str_hash, g_str_equal);
    if (ruleset->enabled) {
        fw_compile_host(&compiler);
    }
    for (const FwSelected **file = files; *file != NULL; file++) {
        const char *path = (*file)->source->path;

        report_file(&compiler, *file, g_hash_table_lookup(left_out, path));
        if (ruleset->enabled && (*file)->source->kind == FW_FILE_VNET) {
            fw_compile_vnet(&compiler, path, (*file)->in_force,
                            !g_hash_table_contains(left_out, path));
        }
    }
    add_nics(&compiler, selection, left_out);
    return ruleset;
}
