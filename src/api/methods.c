#include "api/methods.h"
#include "api/activity/methods.h"
#include "api/backup/file_restore.h"
#include "api/backup/methods.h"
#include "api/bulk.h"
#include "api/cluster/config.h"
#include "api/cluster/cpu.h"
#include "api/cluster/disks.h"
#include "api/cluster/events.h"
#include "api/cluster/mapping.h"
#include "api/cluster/metrics.h"
#include "api/cluster/verdict.h"
#include "api/cluster/options.h"
#include "api/cluster/resources.h"
#include "api/cluster/rolling_update.h"
#include "api/cluster/shutdown.h"
#include "api/access/methods.h"
#include "api/console.h"
#include "api/firewall/methods.h"
#include "api/ha/fence_devices.h"
#include "api/ha/methods.h"
#include "api/ha/history.h"
#include "api/ha/insight.h"
#include "api/history.h"
#include "api/nodes/disk_setup.h"
#include "api/nodes/hardware.h"
#include "api/nodes/methods.h"
#include "api/nodes/report.h"
#include "api/nodes/softdog.h"
#include "api/nodes/update_package.h"
#include "api/notify/methods.h"
#include "api/openapi.h"
#include "api/pools.h"
#include "api/preflight/preflight.h"
#include "api/qemu/appliance.h"
#include "api/qemu/methods.h"
#include "api/replication/methods.h"
#include "api/revisions/methods.h"
#include "api/rrddata.h"
#include "api/sdn/methods.h"
#include "api/storage/methods.h"
#include "api/stream_network.h"
#include "api/tasks.h"
#include "api/version.h"

/* Every area of the API; a new file of rows adds its table here. */
/* clang-format off */
static const ApiMethod *const *const tables[] = {
    api_cluster_config_methods,
    api_cluster_cpu_methods,
    api_cluster_disks_methods,
    api_cluster_events_methods,
    api_cluster_metrics_methods,
    api_cluster_verdict_methods,
    api_cluster_options_methods,
    api_cluster_resources_methods,
    api_version_methods,
    api_access_methods,
    api_pools_methods,
    api_nodes_methods,
    api_nodes_hardware_methods,
    api_nodes_softdog_methods,
    api_notify_config_methods,
    api_notify_targets_methods,
    api_nodes_apt_methods,
    api_nodes_certificates_methods,
    api_nodes_disks_methods,
    api_nodes_disk_setup_methods,
    api_cluster_mapping_methods,
    api_tasks_methods,
    api_bulk_methods,
    api_rolling_update_methods,
    api_update_package_methods,
    api_report_methods,
    api_cluster_shutdown_methods,
    api_firewall_option_methods,
    api_firewall_rule_methods,
    api_firewall_name_methods,
    api_firewall_entry_methods,
    api_firewall_log_methods,
    api_firewall_status_methods,
    api_firewall_simulate_methods,
    api_firewall_command_methods,
    api_vzdump_methods,
    api_backup_job_methods,
    api_backup_info_methods,
    api_file_restore_methods,
    api_ha_methods,
    api_ha_fence_device_methods,
    api_ha_insight_methods,
    api_ha_history_methods,
    api_history_methods,
    api_activity_methods,
    api_qemu_methods,
    api_qemu_agent_methods,
    api_qemu_appliance_methods,
    api_qemu_snapshot_methods,
    api_qemu_disk_methods,
    api_sdn_cluster_methods,
    api_sdn_object_methods,
    api_sdn_ipam_methods,
    api_sdn_node_methods,
    api_storage_methods,
    api_preflight_methods,
    api_replication_methods,
    api_revisions_methods,
    api_rrddata_methods,
    api_stream_network_methods,
    api_openapi_methods,
    api_qemu_clone_methods,
    api_qemu_cloudinit_methods,
    api_console_methods,
    api_qemu_shell_methods,
};
/* clang-format on */

static gpointer
list_all(gpointer unused)
{
    GPtrArray *all = g_ptr_array_new();

    for (size_t i = 0; i < G_N_ELEMENTS(tables); i++) {
        for (const ApiMethod *const *row = tables[i]; *row != NULL; row++) {
            g_ptr_array_add(all, (gpointer)*row);
        }
    }
    return all;
}

/* Each call asks for every row. */
const ApiMethod *
api_method_at(size_t n)
{
    static GOnce once = G_ONCE_INIT;
    const GPtrArray *all = g_once(&once, list_all, NULL);

    return n < all->len ? all->pdata[n] : NULL;
}
