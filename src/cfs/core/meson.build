cfs_core = static_library('cfs-core',
  'adopt.c', 'adopt_hold.c', 'config.c', 'disk.c', 'epoch.c', 'epoch_install.c', 'grace.c', 'invariants.c', 'lease_hold.c', 'lease_times.c', 'lease_vote.c', 'lock_dir.c', 'order.c', 'order_say.c', 'quorum.c', 'reads.c', 'record.c',
  'record_apply.c', 'recover.c', 'replica.c', 'sender.c', 'state.c', 'sync.c', 'tree.c', 'update.c', 'update_apply.c', 'version.c',
  'cluster_version.c', 'diff.c', 'update_diff.c', 'voters.c', 'wire.c', 'witness.c',
  dependencies: base_dep)
cfs_core_dep = declare_dependency(link_with: cfs_core, dependencies: base_dep)
pure += cfs_core
