# Rows of an area stand in its own files; its table is listed in methods.c.
api_deps = [ops_dep, network_core_dep, monitor_dep, notify_dep, view_dep, stats_dep, console_dep, cluster_dep, witness_dep, ha_dep, replication_dep, guest_dep, storage_dep, access_dep, task_dep, cfs_dep, sys_dep]
api_deps += history_dep
api_deps += [firewall_dep, netd_client_dep]
api_deps += import_dep
api = static_library('api',
  'answer.c', 'audit.c', 'bandwidth.c', 'bind.c', 'bulk.c', 'call.c', 'protection.c', 'console.c', 'files.c', 'find.c', 'format.c', 'gather.c',
  'history.c', 'index.c', 'methods.c', 'openapi.c', 'param.c', 'permission.c', 'pools.c', 'rrddata.c',
  'compat.c', 'inherit.c',
  'stream.c', 'stream_network.c', 'tasks.c', 'value.c', 'version.c',
  'access/access.c', 'access/acl.c', 'access/commands.c', 'access/factors.c', 'access/groups.c', 'access/openid.c',
  'access/realms.c', 'access/sync.c', 'access/tokens.c', 'access/users.c',
  'backup/common.c', 'backup/config.c', 'backup/info.c', 'backup/jobs.c', 'backup/restore.c', 'backup/vzdump.c',
  'cluster/config.c', 'cluster/cpu.c', 'cluster/cpu_baseline.c', 'cluster/disks.c', 'cluster/events.c',
  'cluster/jobs.c', 'cluster/join.c', 'cluster/links.c', 'cluster/nodes.c', 'cluster/options.c',
  'cluster/shutdown.c',
  'cluster/remove.c', 'cluster/resources.c', 'cluster/rolling_update.c', 'cluster/status.c', 'cluster/witness.c',
  'firewall/commands.c', 'firewall/commit.c', 'firewall/entries.c', 'firewall/file.c', 'firewall/lockout.c',
  'firewall/log.c', 'firewall/names.c', 'firewall/options.c', 'firewall/rules.c', 'firewall/simulate.c', 'firewall/status.c',
  'ha/commands.c', 'ha/common.c', 'ha/faults.c', 'ha/fence.c', 'ha/fence_devices.c', 'ha/suspension.c', 'ha/times.c', 'ha/groups.c', 'ha/history.c', 'ha/insight.c', 'ha/resources.c',
  'ha/rules.c', 'ha/grace.c', 'ha/status.c', 'ha/methods.c', 'ha/protect.c',
  'cluster/import.c', 'cluster/mapping.c', 'nodes/apt.c', 'nodes/certificates.c', 'nodes/disks.c',
  'nodes/disk_setup.c', 'nodes/disk_sharing.c', 'nodes/disk_users.c',
  'nodes/capabilities.c', 'nodes/config.c', 'nodes/hardware.c', 'nodes/host.c', 'nodes/log.c', 'nodes/network.c',
  'nodes/network_apply.c', 'nodes/nodes.c', 'nodes/services.c', 'nodes/softdog.c', 'nodes/system.c',
  'notify/config.c', 'notify/targets.c', 'cluster/metrics.c',
  'qemu/admin.c', 'qemu/agent.c', 'qemu/clone.c', 'qemu/cloudinit.c', 'qemu/common.c', 'qemu/config.c',
  'qemu/create.c', 'qemu/disk.c', 'qemu/incoming.c', 'qemu/migrate.c', 'qemu/migrate_check.c',
  'qemu/appliance.c', 'qemu/placement.c', 'qemu/pool.c',
  'qemu/power.c', 'qemu/shell.c', 'qemu/snapshot.c', 'qemu/status.c',
  'replication/copies.c', 'replication/diverged.c', 'replication/node.c', 'replication/replication.c',
  'replication/cautions.c', 'replication/removal.c', 'replication/run.c', 'replication/verify.c',
  'revisions/check.c', 'revisions/check_vm.c', 'revisions/commit.c', 'revisions/methods.c', 'revisions/revert.c',
  'revisions/rights.c', 'revisions/select.c',
  'sdn/cluster.c', 'sdn/common.c', 'sdn/ipam.c', 'sdn/node.c', 'sdn/object_rows.c', 'sdn/objects.c',
  'storage/backups.c', 'storage/config.c', 'storage/content.c', 'storage/files.c', 'storage/scan.c',
  'storage/reserved.c', 'storage/secrets.c', 'storage/transfer.c', 'storage/types.c', 'storage/upload.c',
  dependencies: [api_deps, cc.find_library('crypt')])
api_dep = declare_dependency(link_with: api, dependencies: [api_deps, cc.find_library('crypt')])
