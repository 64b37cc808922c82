shutdown_core = static_library('shutdown-core', 'order.c', 'start.c', 'state.c', 'stop.c', 'view.c', dependencies: base_dep)
shutdown_core_dep = declare_dependency(link_with: shutdown_core, dependencies: base_dep)
pure += shutdown_core
