rotation_core = static_library('rotation-core', 'state.c', 'step.c', dependencies: base_dep)
rotation_core_dep = declare_dependency(link_with: rotation_core, dependencies: base_dep)
pure += rotation_core
