update_core = static_library('update-core', 'commands.c', 'findings.c', 'state.c', 'turn.c', 'watch.c', dependencies: base_dep)
update_core_dep = declare_dependency(link_with: update_core, dependencies: base_dep)
pure += update_core
