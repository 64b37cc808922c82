#include "firewall/core/check.h"
#include "firewall/load_sdn.h"
#include "import/check.h"
#include "sdn/core/validate.h"
#include "sys/file.h"

enum { NAMES_MAX_BYTES = 1024 * 1024 };

static void
report_firewall_file(const ImportCheck *check, const char *path, const FwSelected *file)
{
    for (guint i = 0; i < file->errors->len; i++) {
        const FwLineError *error = &g_array_index(file->errors, FwLineError, i);

        import_report_add(check->report, IMPORT_STOPS, path, "line %d: %s", error->line,
                          error->reason);
    }
    if (file->errors->len > 0 && g_str_equal(path, FW_CLUSTER_PATH)) {
        import_report_add(check->report, IMPORT_CHANGES, path,
                          "its other lines are in force from the import on, also for this node");
    } else if (file->errors->len == 0 && g_str_equal(path, FW_CLUSTER_PATH)) {
        import_report_add(check->report, IMPORT_WORKS, path,
                          "in force from the import on, also for this node");
    }
}

static void
check_firewall(const ImportCheck *check)
{
    g_autofree char *protocols = q_file_read("/etc/protocols", NAMES_MAX_BYTES, NULL, NULL);
    g_autofree char *services = q_file_read("/etc/services", NAMES_MAX_BYTES, NULL, NULL);
    g_autoptr(FwInputs) inputs = fw_inputs_new(check->node, protocols, services);
    g_autoptr(GPtrArray) paths = import_source_match(check->source, "*.fw");
    g_autofree char *running = import_source_text(check->source, SDN_RUNNING_PATH);
    g_autofree char *ipam = import_source_text(check->source, SDN_IPAM_PATH);

    fw_load_sdn_texts(inputs, running, ipam);
    for (guint i = 0; i < paths->len; i++) {
        g_autofree char *text = import_source_text(check->source, paths->pdata[i]);

        if (fw_path_parse(paths->pdata[i], NULL, NULL)) {
            fw_inputs_set_text(inputs, paths->pdata[i], text);
        }
    }
    g_autoptr(FwSelection) selection = fw_select(inputs);
    for (guint i = 0; i < paths->len; i++) {
        const FwSelected *file = fw_selection_get(selection, paths->pdata[i]);

        if (file != NULL) {
            report_firewall_file(check, paths->pdata[i], file);
        }
    }
}

static SdnConfig *
read_pending_sdn(const ImportCheck *check)
{
    char *texts[SDN_KINDS];

    for (int kind = 0; kind < SDN_KINDS; kind++) {
        texts[kind] = import_source_text(check->source, sdn_schema(kind)->path);
    }
    SdnConfig *config = sdn_config_from_texts((const char *const *)texts);
    for (int kind = 0; kind < SDN_KINDS; kind++) {
        g_free(texts[kind]);
    }
    return config;
}

static void
report_sdn_faults(const ImportCheck *check, const SdnConfig *config)
{
    g_autoptr(GPtrArray) faults = sdn_validate(config);

    for (guint i = 0; i < faults->len; i++) {
        const SdnFault *fault = faults->pdata[i];
        bool stops = fault->level == SDN_FAULT_INVALID || fault->level == SDN_FAULT_UNSUPPORTED;

        import_report_add(check->report, stops ? IMPORT_STOPS : IMPORT_CHANGES,
                          fault->item != NULL ? sdn_schema(fault->item->kind)->path : "sdn", "%s",
                          fault->text);
    }
}

static void
check_sdn(const ImportCheck *check)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = import_source_text(check->source, SDN_RUNNING_PATH);
    g_autoptr(SdnConfig) running = sdn_config_parse_running(text, &error);
    g_autoptr(SdnConfig) pending = read_pending_sdn(check);

    report_sdn_faults(check, pending);
    if (running == NULL) {
        import_report_add(check->report, IMPORT_STOPS, SDN_RUNNING_PATH, "%s", error->message);
    } else if (text != NULL) {
        import_report_add(check->report, IMPORT_WORKS, SDN_RUNNING_PATH,
                          "its networks and gateway addresses are created from the import on");
    }
    if (running == NULL || !sdn_config_equal(running, pending)) {
        import_report_add(check->report, IMPORT_CHANGES, "sdn",
                          "has pending changes; apply them with 'pvesh set /cluster/sdn'");
    }
}

void
import_check_network(const ImportCheck *check)
{
    check_firewall(check);
    check_sdn(check);
}
