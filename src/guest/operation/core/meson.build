operation_core = static_library('operation-core', 'effect.c', 'table.c', dependencies: base_dep)
operation_core_dep = declare_dependency(link_with: operation_core, dependencies: base_dep)
pure += operation_core
