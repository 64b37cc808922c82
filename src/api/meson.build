# Rows of an area stand in its own files; its table is listed in methods.c.
api_deps = [network_core_dep, view_dep, stats_dep, console_dep, cluster_dep, witness_dep, ha_dep, replication_dep, guest_dep, storage_dep, access_dep, task_dep, cfs_dep, sys_dep]
api = static_library('api',
  'answer.c', 'audit.c', 'bandwidth.c', 'bind.c', 'bulk.c', 'call.c', 'console.c', 'find.c', 'format.c', 'gather.c',
  'history.c', 'index.c', 'methods.c', 'migrate_wish.c', 'openapi.c', 'permission.c', 'pools.c', 'rrddata.c',
  'stream.c', 'stream_network.c', 'tasks.c', 'version.c',
  'access/access.c', 'access/acl.c', 'access/commands.c', 'access/factors.c', 'access/groups.c', 'access/openid.c',
  'access/realms.c', 'access/sync.c', 'access/tokens.c', 'access/users.c',
  'cluster/backup.c', 'cluster/certs.c', 'cluster/config.c', 'cluster/cpu.c', 'cluster/delete.c', 'cluster/events.c',
  'cluster/jobs.c', 'cluster/join.c', 'cluster/leave.c', 'cluster/nodes.c', 'cluster/options.c', 'cluster/recover.c',
  'cluster/resources.c', 'cluster/status.c', 'cluster/tree.c', 'cluster/witness.c',
  'ha/commands.c', 'ha/common.c', 'ha/fence.c', 'ha/groups.c', 'ha/insight.c', 'ha/resources.c', 'ha/rules.c',
  'ha/status.c', 'ha/tasks.c',
  'nodes/capabilities.c', 'nodes/config.c', 'nodes/host.c', 'nodes/log.c', 'nodes/network.c',
  'nodes/network_apply.c', 'nodes/nodes.c', 'nodes/services.c', 'nodes/system.c',
  'qemu/admin.c', 'qemu/agent.c', 'qemu/clone.c', 'qemu/cloudinit.c', 'qemu/common.c', 'qemu/config.c',
  'qemu/create.c', 'qemu/disk.c', 'qemu/incoming.c', 'qemu/migrate.c', 'qemu/placement.c', 'qemu/pool.c',
  'qemu/power.c', 'qemu/shell.c', 'qemu/snapshot.c', 'qemu/status.c',
  'replication/copies.c', 'replication/diverged.c', 'replication/node.c', 'replication/replication.c',
  'replication/run.c',
  'storage/backups.c', 'storage/config.c', 'storage/content.c', 'storage/files.c', 'storage/scan.c',
  'storage/secrets.c', 'storage/transfer.c', 'storage/upload.c',
  dependencies: [api_deps, cc.find_library('crypt')])
api_dep = declare_dependency(link_with: api, dependencies: [api_deps, cc.find_library('crypt')])
