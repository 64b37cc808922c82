ha_deps = [base_dep, ha_core_dep, sys_dep, cluster_conf_dep, cfs_dep, cfs_server_dep, task_dep, guest_dep, witness_dep]
ha_layers += static_library('ha',
  'beacon.c', 'block_exemptions.c', 'blocks.c', 'commit.c', 'crm_socket.c', 'decisions.c', 'fence_run.c', 'file_sync.c', 'fitness.c',
  'freezer.c', 'health.c', 'host.c', 'host_commit.c', 'host_lease.c', 'host_power.c', 'host_read.c', 'host_times.c', 'jobs.c', 'journal.c',
  'keeper.c', 'lease_thread.c', 'local_end.c', 'lrm_socket.c', 'mirror.c', 'mirror_fetch.c', 'mirror_store.c', 'notice.c', 'outage_risks.c',
  'readiness.c', 'self_fences.c', 'storage_block.c', 'vm_block.c', 'world.c', 'world_cache.c', 'write_paths.c',
  dependencies: ha_deps)
ha_protect_plan = static_library('ha-protect-plan', 'protect_plan.c', link_with: ha_layers, dependencies: [ha_core_dep, needs_dep])
pure += ha_protect_plan
ha_dep = declare_dependency(link_with: [ha_protect_plan, ha_layers], dependencies: ha_deps)
