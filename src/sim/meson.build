sim = static_library('sim',
  'cfs.c', 'cfs_change.c', 'cfs_check.c', 'cfs_check_config.c', 'cfs_check_heard.c', 'cfs_disk.c', 'cfs_faults.c', 'cfs_hash.c', 'cfs_load.c', 'cfs_network.c', 'cfs_point.c',
  'cfs_recovery.c', 'cfs_run.c', 'cfs_witness.c', 'cfs_world.c',
  'command.c', 'classic.c', 'classic_env.c', 'classic_guest.c',
  'fast.c', 'fast_apply.c', 'fast_cfs.c', 'fast_check.c', 'fast_config.c', 'fast_env.c', 'fast_exhaustive.c', 'fast_faults.c', 'fast_files.c', 'fast_liveness.c',
  'fast_guest.c', 'fast_host.c', 'fast_lease.c', 'fast_main.c', 'fast_migrate.c', 'fast_net.c', 'fast_plan.c', 'fast_power.c',
  'fast_rules.c', 'fast_storage.c', 'fast_story.c',
  'fast_watchdog.c', 'ha.c', 'plan.c', 'replay.c', 'rules_check.c', 'story.c',
  dependencies: [cfs_core_dep, witness_core_dep, ha_core_dep, cc.find_library('m')])
sim_dep = declare_dependency(link_with: sim, link_args: '-Wl,--wrap=q_hash128', dependencies: [cfs_core_dep, witness_core_dep, ha_core_dep, cc.find_library('m')])
