ops_deps = [network_core_dep, cluster_dep, cluster_heartbeat_dep, witness_dep, ha_dep, backup_dep, replication_dep, guest_dep, storage_dep, access_dep, task_dep,
  cfs_dep, sys_dep, cc.find_library('crypt')]
ops_deps += [notify_dep, sdn_dep, firewall_dep, monitor_dep, shutdown_core_dep, update_core_dep]
ops_deps += [setup_dep, ha_watchdog_dep, host_dep]
ops_deps += [rotation_core_dep, history_core_dep, preflight_core_dep]
ops = static_library('ops',
  'bandwidth.c', 'config_backup.c', 'ops.c', 'stream_network.c',
  'cluster/admit.c', 'cluster/certs.c', 'cluster/create.c', 'cluster/delete.c', 'cluster/join.c', 'cluster/leave.c',
  'cluster/hosts.c', 'cluster/local_edit.c', 'cluster/missed_conf.c',
  'cluster/add_link.c', 'cluster/recover.c', 'cluster/tree.c', 'cluster/witness.c',
  'cluster/replace.c',
  'conversion/options.c',
  'conversion/service.c',
  'conversion/table.c',
  'keys/checks.c', 'keys/fetch.c', 'keys/node.c', 'keys/report.c', 'keys/rotate.c', 'keys/upkeep.c',
  'ha/actions.c', 'ha/failback.c', 'ha/fence.c', 'ha/files.c', 'ha/migrate.c', 'ha/request.c', 'ha/tasks.c',
  'ha/detach.c', 'ha/node_down.c', 'ha/times.c', 'ha/watchdog.c', 'ha/protection.c', 'ha/protect.c', 'ha/protect_room.c',
  'ha/recover.c',
  'preflight/files.c', 'preflight/preflight.c',
  'network/apply.c', 'network/isolation.c', 'network/peers.c', 'network/probe.c', 'network/tools.c',
  'update/control.c', 'update/evacuate.c', 'update/node.c', 'update/plan.c', 'update/request.c',
  'update/service.c', 'update/state.c', 'update/baseline.c', 'update/command.c', 'update/replicas.c', 'update/vms.c',
  'update/distribute.c', 'update/package.c', 'update/package_store.c',
  'report/archive.c', 'report/mask.c', 'report/node.c',
  'site/child.c', 'site/config.c', 'site/nodes.c', 'site/recover.c', 'site/survey.c',
  'sdn/apply.c', 'sdn/apply_nodes.c', 'sdn/check.c',
  'shutdown/cluster.c', 'shutdown/control.c', 'shutdown/local.c', 'shutdown/plan.c',
  'shutdown/service.c', 'shutdown/start.c', 'shutdown/stop.c',
  'setup/apt.c', 'setup/command.c', 'setup/facts.c', 'setup/questions.c', 'setup/steps.c', 'setup/system.c',
  'setup/admin.c', 'setup/nics.c', 'setup/watchdog.c', 'setup/zfs.c',
  'vm/config.c', 'vm/create.c', 'vm/destroy.c', 'vm/migrate.c', 'vm/obstacles.c', 'vm/pool.c',
  'vm/recover.c', 'vm/restore.c', 'vm/restore_live.c', 'vm/restore_overlay.c', 'vm/restore_plan.c', 'vm/retained.c',
  dependencies: ops_deps)
ops_dep = declare_dependency(link_with: ops, dependencies: ops_deps)
