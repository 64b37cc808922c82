# Rows of an area stand in its own files; its table is listed in methods.c.
api_deps = [network_core_dep, view_dep, stats_dep, console_dep, cluster_dep, witness_dep, ha_dep, replication_dep, guest_dep, storage_dep, access_dep, task_dep, cfs_dep, sys_dep]
api = static_library('api',
  'access.c', 'access_acl.c', 'access_commands.c', 'access_factors.c', 'access_groups.c', 'access_openid.c', 'access_realms.c', 'access_sync.c', 'access_tokens.c', 'access_users.c',
  'answer.c', 'audit.c', 'bandwidth.c', 'bind.c', 'call.c', 'find.c', 'format.c', 'gather.c', 'history.c', 'index.c', 'methods.c', 'migrate_wish.c', 'permission.c',
  'qemu_admin.c', 'qemu_agent.c', 'qemu_clone.c', 'qemu_cloudinit.c', 'qemu_common.c', 'qemu_config.c', 'qemu_create.c', 'qemu_disk.c', 'qemu_incoming.c', 'qemu_migrate.c', 'qemu_placement.c', 'qemu_pool.c', 'qemu_power.c', 'qemu_shell.c', 'qemu_snapshot.c', 'qemu_status.c',
  'replication.c', 'replication_copies.c', 'replication_diverged.c', 'replication_node.c', 'replication_run.c',
  'storage_backups.c', 'storage_config.c', 'storage_content.c', 'storage_files.c', 'storage_scan.c', 'storage_secrets.c', 'storage_transfer.c', 'storage_upload.c',
  'ha_commands.c', 'ha_common.c', 'ha_fence.c', 'ha_insight.c', 'ha_groups.c', 'ha_resources.c', 'ha_rules.c', 'ha_status.c', 'ha_tasks.c',
  'console.c', 'cluster_certs.c', 'cluster_config.c', 'cluster_cpu.c', 'cluster_delete.c', 'cluster_join.c', 'cluster_leave.c',
  'cluster_nodes.c', 'cluster_options.c', 'cluster_recover.c', 'cluster_status.c', 'cluster_tree.c', 'cluster_witness.c',
  'cluster_events.c', 'cluster_backup.c', 'cluster_jobs.c', 'cluster_resources.c', 'bulk.c', 'nodes.c', 'nodes_capabilities.c', 'nodes_config.c', 'nodes_host.c', 'nodes_log.c', 'nodes_network.c', 'nodes_network_apply.c', 'nodes_services.c', 'nodes_system.c', 'openapi.c', 'pools.c', 'rrddata.c', 'stream.c', 'stream_network.c', 'tasks.c', 'version.c',
  dependencies: [api_deps, cc.find_library('crypt')])
api_dep = declare_dependency(link_with: api, dependencies: [api_deps, cc.find_library('crypt')])
