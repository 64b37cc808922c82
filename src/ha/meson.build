# Apart from the rest, so that quorate-watchdogd carries nothing that it does not need.
if is_variable('ha_core_dep')
ha_watchdog = static_library('ha-watchdog',
  'watchdog_device.c', 'watchdog_holder.c', 'watchdog_measure.c', 'watchdog_server.c',
  dependencies: [base_dep, ha_core_dep, sys_dep])
ha_watchdog_dep = declare_dependency(link_with: ha_watchdog, dependencies: [base_dep, ha_core_dep, sys_dep])
endif

if is_variable('ha_core_dep') and is_variable('guest_dep') and is_variable('cfs_dep') and is_variable('task_dep')
ha = static_library('ha',
  'beacon.c', 'commit.c', 'crm_socket.c', 'decisions.c', 'fence_run.c', 'fitness.c', 'health.c', 'probe_path.c', 'host.c', 'host_commit.c', 'host_lease.c', 'host_power.c', 'host_read.c', 'host_times.c', 'jobs.c', 'journal.c',
  'world_cache.c',
  'block_exemptions.c', 'blocks.c', 'outage_risks.c', 'vm_block.c', 'file_sync.c', 'freezer.c', 'self_fences.c', 'storage_block.c', 'write_paths.c',
  'keeper.c', 'lease_thread.c', 'local_end.c', 'lrm_socket.c', 'mirror.c', 'mirror_fetch.c', 'mirror_store.c', 'notice.c', 'readiness.c', 'watchdog_client.c', 'world.c',
  dependencies: [base_dep, ha_core_dep, sys_dep, cluster_conf_dep, cfs_dep, cfs_server_dep, task_dep, guest_dep, witness_dep])
ha_protect_plan = static_library('ha-protect-plan', 'protect_plan.c', link_with: ha, dependencies: [ha_core_dep, needs_dep])
pure += ha_protect_plan
ha_dep = declare_dependency(link_with: [ha_protect_plan, ha],
  dependencies: [base_dep, ha_core_dep, sys_dep, cluster_conf_dep, cfs_dep, cfs_server_dep, task_dep, guest_dep, witness_dep])
endif
