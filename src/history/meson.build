history = static_library('history', 'lookup.c', 'reader.c', dependencies: [history_store_dep, cfs_dep])
history_dep = declare_dependency(link_with: history, dependencies: [history_store_dep, cfs_dep])
