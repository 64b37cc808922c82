update_core = static_library('update-core', 'commands.c', 'findings.c', 'state.c', 'turn.c', 'watch.c', dependencies: monitor_core_dep)
update_core_dep = declare_dependency(link_with: update_core, dependencies: monitor_core_dep)
pure += update_core
