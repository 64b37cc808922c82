history_store = static_library('history-store', 'recorder.c', 'store.c', dependencies: [history_core_dep, sys_dep])
history_store_dep = declare_dependency(link_with: history_store, dependencies: [history_core_dep, sys_dep])
