history_revert_deps = [history_core_dep, guest_core_dep, access_core_dep]
history_revert = static_library('history-revert', 'revert.c', 'revert_ids.c', 'revert_users.c', 'revert_vm.c', dependencies: history_revert_deps)
pure += history_revert

history_deps = [history_revert_deps, history_store_dep, cfs_dep]
history = static_library('history', 'lookup.c', 'reader.c', dependencies: history_deps)
history_dep = declare_dependency(link_with: [history, history_revert], dependencies: history_deps)
