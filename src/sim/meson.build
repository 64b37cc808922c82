sim_deps = [cfs_core_dep, cluster_core_dep, witness_core_dep, ha_core_dep, replication_core_dep, cc.find_library('m')]
sim = static_library('sim',
  'command.c', 'differences.c', 'ha.c', 'outcome.c', 'partial.c', 'plan.c', 'replay.c', 'rules_check.c', 'story.c',
  'sync/check.c', 'sync/cluster.c', 'sync/main.c', 'sync/session.c', 'sync/target.c', 'sync/vm.c',
  'cfs/adoption.c', 'cfs/cfs.c', 'cfs/change.c', 'cfs/check.c', 'cfs/check_config.c', 'cfs/check_heard.c', 'cfs/disk.c',
  'cfs/failover.c', 'cfs/faults.c', 'cfs/hash.c', 'cfs/load.c', 'cfs/network.c', 'cfs/point.c', 'cfs/recovery.c', 'cfs/run.c',
  'cfs/witness.c', 'cfs/world.c',
  'copies/check.c', 'copies/damage.c', 'copies/events.c', 'copies/jobs.c', 'copies/main.c', 'copies/members.c', 'copies/recovery.c', 'copies/vm.c',
  'fast/apply.c', 'fast/cfs.c', 'fast/check.c', 'fast/combined.c', 'fast/config.c', 'fast/copies.c', 'fast/env.c', 'fast/exhaustive.c',
  'fast/fast.c', 'fast/faults.c', 'fast/files.c', 'fast/grace.c', 'fast/guest.c', 'fast/guest_state.c', 'fast/host.c', 'fast/lease.c', 'fast/liveness.c', 'fast/main.c',
  'fast/migrate.c', 'fast/net.c', 'fast/plan.c', 'fast/planned.c', 'fast/power.c', 'fast/restarts.c', 'fast/rules.c', 'fast/storage.c', 'fast/story.c',
  'fast/suspend.c', 'fast/times.c', 'fast/uplink.c', 'fast/watchdog.c',
  'fast/availability.c', 'fast/reboots.c', 'fast/refusal.c', 'fast/remedy.c',
  'fast/late.c', 'fast/slow_moves.c', 'fast/unkillable.c',
  dependencies: sim_deps)
sim_dep = declare_dependency(link_with: sim, link_args: '-Wl,--wrap=q_hash128', dependencies: sim_deps)
