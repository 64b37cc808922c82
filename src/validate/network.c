/* The firewall and software-defined networks. */
#include "validate/validate_priv.h"
#include <string.h>
#include "firewall/load_sdn.h"
#include "sdn/core/ipam.h"
#include "sdn/core/validate.h"
#include "sys/file.h"

enum { NAMES_MAX_BYTES = 1024 * 1024 };

static void
load_firewall(ConfigTree *tree)
{
    g_autofree char *protocols = q_file_read("/etc/protocols", NAMES_MAX_BYTES, NULL, NULL);
    g_autofree char *services = q_file_read("/etc/services", NAMES_MAX_BYTES, NULL, NULL);
    GHashTableIter iter;
    gpointer path, text;

    tree->firewall = fw_inputs_new(tree->node != NULL ? tree->node : "", protocols, services);
    fw_load_sdn_texts(tree->firewall, config_tree_get(tree, SDN_RUNNING_PATH),
                      config_tree_get(tree, SDN_IPAM_PATH));
    for (g_hash_table_iter_init(&iter, tree->files); g_hash_table_iter_next(&iter, &path, &text);) {
        if (fw_path_parse(path, NULL, NULL)) {
            fw_inputs_set_text(tree->firewall, path, text);
        }
    }
    tree->firewall_files = fw_select(tree->firewall);
}

void
validate_firewall(Validation *check)
{
    g_autofree char *owner = NULL;
    FwFileKind kind;

    if (!fw_path_parse(check->path, &kind, &owner)) {
        problem_add(check, 0, CONFIG_UNKNOWN, "the firewall reads no file of this name");
        return;
    }
    if (check->tree->firewall == NULL) {
        load_firewall(check->tree);
    }
    const FwSelected *file = fw_selection_get(check->tree->firewall_files, check->path);
    for (guint i = 0; file != NULL && i < file->errors->len; i++) {
        const FwLineError *error = &g_array_index(file->errors, FwLineError, i);

        problem_add(check, error->line, CONFIG_INVALID, "%s", error->reason);
    }
    if (kind == FW_FILE_GUEST) {
        validate_reference(check, 0, "VM", owner);
    }
}

static void
check_sdn_nodes(Validation *check, const QSection *section)
{
    validate_reference_list(check, section, "node", "node");
    validate_reference_list(check, section, "nodes", "node");
    validate_reference_list(check, section, "exitnodes", "node");
}

void
validate_sdn(Validation *check)
{
    g_autoptr(QSectionConfig) file = q_section_config_parse(check->text);
    const char *texts[SDN_KINDS];
    bool is_used = false;

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        texts[kind] = config_tree_get(check->tree, sdn_schema(kind)->path);
        is_used = is_used || strcmp(sdn_schema(kind)->path, check->path) == 0;
    }
    if (!is_used) {
        return;
    }
    validate_sections(check, NULL, check_sdn_nodes);
    g_autoptr(SdnConfig) config = sdn_config_from_texts(texts);
    g_autoptr(GPtrArray) faults = sdn_validate(config);
    for (guint i = 0; i < faults->len; i++) {
        const SdnFault *fault = faults->pdata[i];

        if (fault->item != NULL && strcmp(sdn_schema(fault->item->kind)->path, check->path) == 0) {
            const QSection *section = q_section_config_find(file, fault->item->id);

            problem_add(check,
                        section != NULL ? q_section_line_number(section, fault->key, NULL) : 0,
                        fault->level == SDN_FAULT_INVALID ? CONFIG_INVALID : CONFIG_UNKNOWN, "%s",
                        fault->text);
        }
    }
}

void
validate_sdn_running(Validation *check)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(SdnConfig) config = sdn_config_parse_running(check->text, &error);

    if (config == NULL) {
        problem_add_warning(check, 0, error->message);
    }
}

void
validate_sdn_ipam(Validation *check)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(SdnIpam) ipam = sdn_ipam_parse(check->text, &error);

    if (ipam == NULL) {
        problem_add_warning(check, 0, error->message);
    }
}
