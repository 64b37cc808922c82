# main() only. Each entry: programs += { 'NAME': { 'sources': files(…), 'dependencies': […] } }
if is_variable('ha_watchdog_dep')
programs += { 'quorate-watchdogd': { 'sources': files('watchdogd.c'), 'dependencies': [ha_watchdog_dep] } }
endif
if is_variable('ha_dep')
programs += { 'quorate-crmd': { 'sources': files('crmd.c'), 'dependencies': [ha_dep] } }
programs += { 'quorate-lrmd': { 'sources': files('lrmd.c'), 'dependencies': [ops_dep, ha_dep] } }
endif
programs += {
  'quorate-lab': { 'sources': files('quorate_lab.c'), 'dependencies': [lab_dep] },
  'fence_quorate_lab': { 'sources': files('fence_quorate_lab.c'), 'dependencies': [lab_dep] },
}
if is_variable('stats_dep')
programs += { 'quorate-schedd': { 'sources': files('schedd.c'), 'dependencies': [activity_dep, monitor_dep, stats_dep, replication_dep, backup_dep, ops_dep] } }
endif
if is_variable('cfs_host_dep')
programs += { 'quorate-cfsd': { 'sources': files('cfsd.c'), 'dependencies': [cfs_host_dep] } }
endif
if is_variable('cli_dep')
programs += { 'quorate': { 'sources': files('quorate.c'), 'dependencies': [cli_dep] } }
programs += { 'quorate-apid': { 'sources': files('apid.c'), 'dependencies': [http_dep] } }
programs += { 'quorate-proxyd': { 'sources': files('proxyd.c'), 'dependencies': [http_dep] } }
command_links += ['ha-manager', 'pve-firewall', 'pvecm', 'pvesh', 'pvesm', 'pvesr', 'pveum', 'pveversion', 'qm']
command_links += ['qmrestore', 'vzdump', 'pvenode', 'pvereport']
endif
programs += { 'quorate-send': { 'sources': files('send.c'), 'dependencies': [notify_transport_dep] } }
programs += { 'quorate-netd': { 'sources': files('netd.c'), 'dependencies': [firewall_daemon_dep, netd_daemon_dep, sdn_module_dep] } }
programs += { 'quorate-witnessd': { 'sources': files('witnessd.c'), 'dependencies': [witness_server_dep] } }
programs += { 'quorate-sim': { 'sources': files('quorate_sim.c'), 'dependencies': [sim_dep] } }
