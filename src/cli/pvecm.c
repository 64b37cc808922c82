#include "cli/pvecm.h"
#include <stdio.h>
#include "api/activity/methods.h"
#include "api/backup/config.h"
#include "api/cluster/config.h"
#include "api/cluster/cpu.h"
#include "api/cluster/keys.h"
#include "api/cluster/metrics.h"
#include "api/cluster/rolling_update.h"
#include "api/cluster/setup.h"
#include "api/cluster/shutdown.h"
#include "api/cluster/verdict.h"
#include "api/nodes/report.h"
#include "api/preflight/preflight.h"
#include "api/revisions/methods.h"
#include "cli/node_lines.h"
#include "cli/preflight.h"
#include "cli/activity.h"
#include "cli/revisions.h"
#include "cli/rolling_update.h"
#include "cli/shutdown.h"
#include "cli/verdict.h"

enum { EXIT_NOT_QUORATE = 2 };

static int
show_status(const CliCall *call, JsonNode *answer)
{
    JsonObject *status = json_node_get_object(answer);

    fputs(q_json_string(status, "text", ""), stdout);
    return q_json_bool(status, "quorate", false) ? 0 : EXIT_NOT_QUORATE;
}

static int
show_text(const CliCall *call, JsonNode *answer)
{
    fputs(json_node_get_string(answer), stdout);
    return 0;
}

static void
show_node_cpu(JsonObject *row)
{
    const char *name = q_json_string(row, "node", "");
    const char *lacking = q_json_string(row, "lacking", "");

    if (!json_object_has_member(row, "vendor")) {
        printf("%s: not counted: it is offline, or runs a version that does not publish its CPU\n",
               name);
    } else if (!q_json_bool(row, "counted", false)) {
        printf("%s: not counted: it has no KVM\n", name);
    } else {
        printf("%s: %s%s, up to %s%s%s\n", name, q_json_string(row, "vendor", ""),
               q_json_bool(row, "kvm", false) ? "" : " (emulation)",
               q_json_string(row, "model", ""), *lacking != '\0' ? "; lacks " : "", lacking);
    }
}

static int
show_cpu(const CliCall *call, JsonNode *answer)
{
    JsonObject *baseline = json_node_get_object(answer);
    JsonArray *rows = q_json_array(baseline, "nodes");

    printf("best common model: %s\n", q_json_string(baseline, "model", "unknown"));
    if (json_object_has_member(baseline, "level")) {
        printf("best vendor-neutral model: %s\n", q_json_string(baseline, "level", ""));
    }
    for (guint i = 0; rows != NULL && i < json_array_get_length(rows); i++) {
        show_node_cpu(json_array_get_object_element(rows, i));
    }
    return 0;
}

static int
show_findings(const CliCall *call, JsonNode *answer)
{
    JsonObject *result = json_node_get_object(answer);

    if (json_object_has_member(result, "verdict")) {
        g_autofree char *text = cli_verdict_doctor_text(q_json_object(result, "verdict"));

        fputs(text, stdout);
    } else {
        g_autofree char *lines = cli_findings_text(q_json_array(result, "findings"));

        fputs(lines, stdout);
        printf("faults: %d, warnings: %d\n", (int)q_json_int(result, "faults", 0),
               (int)q_json_int(result, "warnings", 0));
    }
    puts("The guide is in /usr/share/doc/quorate/guide, and under Help in the web console.");
    return 0;
}

static int
show_setup(const CliCall *call, JsonNode *answer)
{
    JsonObject *result = json_node_get_object(answer);

    if (json_object_has_member(result, "findings")) {
        puts("==> pvecm doctor");
        show_findings(call, answer);
    }
    fputs(q_json_string(result, "text", ""), stdout);
    return 0;
}

static int
has_faults(JsonNode *answer)
{
    return q_json_int(json_node_get_object(answer), "faults", 0) > 0;
}

/* clang-format off */
static const CliCommand commands[] = {
    { "setup", &api_pvecm_setup, .show = show_setup },
    { "create", &api_cluster_config_create, CLI_WORDS("clustername") },
    { "add", &api_pvecm_add, CLI_WORDS("hostname") },
    { "addnode", &api_cluster_config_add_node, CLI_WORDS("node") },
    { "addlink", &api_pvecm_add_link, CLI_WORDS("addresses...") },
    { "delnode", &api_cluster_config_delete_node, CLI_WORDS("node") },
    { "status", &api_pvecm_status, .show = show_status },
    { "doctor", &api_cluster_doctor, .show = show_findings, .exit_status = has_faults },
    { "verdict", &api_cluster_verdict, .show = cli_show_verdict, .exit_status = has_faults },
    { "accept-finding", &api_cluster_verdict_accept, CLI_WORDS("findings...") },
    { "reopen-finding", &api_cluster_verdict_reopen, CLI_WORDS("finding") },
    { "events", &api_activity_events, .show = cli_show_events },
    { "summary", &api_activity_summary, .show = cli_show_summary },
    { "history", &api_revisions_list, CLI_WORDS("path"), .show = cli_show_history },
    { "diff", &api_revisions_diff, CLI_WORDS("revision", "path"), .show = cli_show_diff },
    { "revert", &api_revisions_revert, CLI_WORDS("revision", "path"), .show = cli_show_revert, .prepare = cli_prepare_revert },
    { "erase-history", &api_revisions_erase, CLI_WORDS("path"), .show = cli_show_erasure },
    { "nodes", &api_pvecm_nodes, .show = show_text },
    { "cpu", &api_cluster_cpu_baseline, .show = show_cpu },
    { "expected", &api_pvecm_expected, CLI_WORDS("expected") },
    { "token", &api_pvecm_token },
    { "leave", &api_pvecm_leave },
    { "rotate-keys", &api_cluster_config_rotate_keys },
    { "fetch-keys", &api_pvecm_fetch_keys, CLI_WORDS("hostname") },
    { "updatecerts", &api_pvecm_updatecerts },
    { "keygen", &api_pvecm_keygen, CLI_WORDS("file") },
    { "apiver", &api_cluster_config_apiversion },
    { "qdevice setup", &api_pvecm_qdevice_setup, CLI_WORDS("token") },
    { "qdevice remove", &api_pvecm_qdevice_remove },
    { "recover", &api_pvecm_recover },
    { "backup", &api_pvecm_backup, CLI_WORDS("file") },
    { "report", &api_pvecm_report, CLI_WORDS("file") },
    { "fetch-backup", &api_pvecm_fetch_backup, CLI_WORDS("storage", "file") },
    { "import", &api_pvecm_import, CLI_WORDS("source"), .show = show_text },
    { "preflight", &api_cluster_preflight, CLI_WORDS("action", "id"), .show = cli_show_preflight },
    { "rolling-update", &api_rolling_update_start, .show = cli_show_update_plan },
    { "rolling-update-status", &api_rolling_update_status, .show = cli_show_update_status },
    { "rolling-update-cancel", &api_rolling_update_cancel, .show = cli_follow_update },
    { "rolling-update-resume", &api_rolling_update_resume, .show = cli_follow_update },
    { "shutdown", &api_cluster_shutdown, .show = cli_show_shutdown },
    { "shutdown-status", &api_cluster_shutdown_status, .show = cli_show_shutdown_status },
    { "mtunnel", &api_pvecm_mtunnel, CLI_WORDS("extra-args..."), CLI_HIDDEN },
    { "config check", &api_pvecm_config_check, CLI_WORDS("file") },
    { 0 },
};
/* clang-format on */

const CliProgram cli_pvecm = {
    .name = "pvecm",
    .doc = "Create, join and inspect the cluster.",
    .commands = commands,
};
