storage_layers += static_library('storage-volume',
  'allocate.c', 'changes.c', 'claim_conflicts.c', 'claims.c', 'deletion_gate.c', 'fork.c', 'group_snapshot.c', 'label.c',
  'lvm_space.c', 'lvm_undo.c', 'move_note.c', 'reserve.c', 'stage.c', 'transfer.c', 'transfer_folder.c', 'volume.c',
  dependencies: storage_deps)
storage_dep = declare_dependency(link_with: storage_layers, dependencies: [base_dep, sys_dep, cfs_dep, storage_core_dep])
layered += { 'storage': storage_layers }
