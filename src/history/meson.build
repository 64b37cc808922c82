history_revert_deps = [history_core_dep, guest_core_dep, access_core_dep, firewall_core_dep, ha_core_dep]
history_revert = static_library('history-revert',
  'objects.c', 'objects_firewall.c', 'objects_merge.c', 'objects_records.c', 'objects_sections.c',
  'revert.c', 'revert_ids.c', 'revert_secrets.c', 'revert_users.c', 'revert_vm.c',
  dependencies: history_revert_deps)
pure += history_revert

history_deps = [history_revert_deps, history_store_dep, cfs_dep]
history = static_library('history', 'lookup.c', 'reader.c', dependencies: history_deps)
history_dep = declare_dependency(link_with: [history, history_revert], dependencies: history_deps)
