/* VMs, and the files that they refer to. */
#include "validate/validate_priv.h"
#include <string.h>
#include "guest/core/config_lines.h"
#include "guest/core/line_faults.h"
#include "guest/core/mapping.h"
#include "guest/core/node_config.h"
#include "guest/core/references.h"
#include "storage/core/storage_cfg.h"
#include "storage/core/storage_fault.h"
#include "storage/core/volume_id.h"

#define CUSTOM_CPU "custom-"

static void
check_volume(Validation *check, int line, const char *volume)
{
    g_autoptr(VolumeId) id = volume_id_parse(volume, NULL);

    if (id != NULL) {
        validate_reference(check, line, "storage", volume_id_storage(id));
    }
}

static void
check_option_references(Validation *check, int line, const char *key, const char *value)
{
    const GuestKey *row = guest_key_find(key, NULL);
    const GuestMappingKind *type = NULL;
    g_autofree char *mapping = guest_mapping_named(key, value, &type);

    if (mapping != NULL) {
        g_autofree char *kind = g_strconcat(type->name, " mapping", NULL);
        validate_reference(check, line, kind, mapping);
    } else if (strcmp(key, "hookscript") == 0) {
        check_volume(check, line, value);
    } else if (strcmp(key, "vmstatestorage") == 0) {
        validate_reference(check, line, "storage", value);
    } else if (q_is_word_of("cpu cicustom", key) && row->properties != NULL) {
        g_autoptr(QPropertyString) parts =
            q_property_string_parse(row->properties, value, Q_PROPERTY_LENIENT, NULL);

        for (const QPropertyRow *part = row->properties; part->name != NULL; part++) {
            const char *name = q_property_get(parts, part->name, "");

            if (strcmp(key, "cicustom") == 0) {
                check_volume(check, line, name);
            } else if (part->is_default && g_str_has_prefix(name, CUSTOM_CPU)) {
                validate_reference(check, line, "CPU model", name + strlen(CUSTOM_CPU));
            }
        }
    }
}

static void
check_option(int line, const char *key, const char *value, bool in_snapshot, gpointer data)
{
    Validation *check = data;
    const GuestKey *row = guest_key_find(key, NULL);
    g_autofree char *option = g_strconcat(key, ": ", value, NULL);
    g_autoptr(GPtrArray) volumes = guest_references(option, NULL);
    g_autoptr(GError) error = NULL;

    if (volumes->len > 0) {
        check_volume(check, line, ((VolumeReference *)volumes->pdata[0])->volume);
    }
    if (in_snapshot) {
        return; /* no command can change its options */
    }
    if (row == NULL) {
        problem_add(check, line, CONFIG_UNKNOWN, "unknown option '%s'", key);
        return;
    }
    check_option_references(check, line, key, value);
    /* Operations set values that a user cannot. */
    if (strcmp(key, "lock") == 0 || row->apply == GUEST_APPLY_INTERNAL
        || g_hash_table_contains(check->tree->valid_options, option)) {
        return;
    }
    g_free(guest_key_check(row, value, Q_PROPERTY_STRICT, &error));
    if (error != NULL) {
        problem_add(check, line, CONFIG_INVALID, "%s: %s", key, error->message);
    } else {
        g_hash_table_add(check->tree->valid_options, g_steal_pointer(&option));
    }
}

static void
report_hidden_volume(Validation *check, const GuestConfig *config)
{
    const GuestLineFault *fault = guest_config_fault(config);

    if (fault != NULL) {
        problem_replace(check, fault->line, "the line %s, so the VM cannot be %s", fault->cause,
                        fault->is_attached ? "started, replicated, backed up or migrated"
                                           : "migrated, cloned or destroyed");
    } else if (guest_section_is_empty(guest_config_main(config))) {
        problem_add(check, 0, CONFIG_INVALID, "the file is empty, so the VM cannot be started");
    }
}

void
validate_vm(Validation *check)
{
    g_auto(GStrv) parts = g_strsplit(check->path, "/", -1);

    if (!q_matches("[1-9][0-9]*\\.conf", parts[3])) {
        problem_add(check, 0, CONFIG_UNKNOWN, "the file is ignored: its name is not VMID.conf");
        return;
    }
    g_autoptr(GuestConfig) config = guest_config_parse_lines(check->text, check_option, check);
    problem_add_warnings(check, guest_config_warnings(config));
    report_hidden_volume(check, config);
    validate_reference(check, 0, "node", parts[1]);
}

void
validate_node(Validation *check)
{
    g_autoptr(GPtrArray) problems = node_config_problems(check->text);

    problem_add_warnings(check, problems);
}

static void
check_mapping_line(int line, const char *node, const char *problem, gpointer check)
{
    if (problem != NULL) {
        problem_add_warning(check, line, problem);
    } else {
        validate_reference(check, line, "node", node);
    }
}

void
validate_mapping(Validation *check)
{
    guest_mapping_visit(check->path, check->text, check_mapping_line, check);
}

static void
check_cpu_model(Validation *check, const QSection *model)
{
    g_autoptr(GPtrArray) keys = q_section_keys(model);

    for (guint i = 0; i < keys->len; i++) {
        g_autofree char *part =
            g_strconcat(keys->pdata[i], "=", q_section_get(model, keys->pdata[i], ""), NULL);
        g_autoptr(GError) error = NULL;

        q_property_string_free(
            q_property_string_parse(guest_cpu_rows, part, Q_PROPERTY_STRICT, &error));
        if (error != NULL) {
            problem_add_warning(check, q_section_line_number(model, keys->pdata[i], NULL),
                                error->message);
        }
    }
}

void
validate_cpu_models(Validation *check)
{
    validate_sections(check, NULL, check_cpu_model);
}

static void
parse_storage(const QSectionConfig *file, const QSection *section, GPtrArray *warnings)
{
    g_autofree char *text = q_section_config_text(file);
    g_autoptr(StorageConfig) config = storage_config_parse(text);
    const GPtrArray *found = storage_config_warnings(config);

    for (guint i = 0; i < found->len; i++) {
        g_ptr_array_add(warnings, g_strdup(found->pdata[i]));
    }
}

static void
check_storage(Validation *check, const QSection *storage)
{
    validate_inactive(check, storage, storage_fault_find(storage), "the storage is inactive");
    validate_reference_list(check, storage, "nodes", "node");
    check_volume(check, q_section_line_number(storage, "base", NULL),
                 q_section_get(storage, "base", ""));
}

void
validate_storages(Validation *check)
{
    validate_sections(check, parse_storage, check_storage);
}
