# The layers from here on share these.
ha_deps = [base_dep, ha_core_dep, sys_dep, cluster_conf_dep, cfs_dep, cfs_server_dep, task_dep, guest_dep, witness_dep]

ha_layers += static_library('ha-suspend',
  'block_exemptions.c', 'blocks.c', 'file_sync.c', 'freezer.c', 'local_end.c', 'self_fences.c', 'storage_block.c', 'vm_block.c',
  'write_paths.c',
  dependencies: ha_deps)
