# Pure like a core, but built on two of them.
needs_deps = [base_dep, guest_core_dep, storage_core_dep]
needs = static_library('needs', 'apart.c', 'cpu_baseline.c', 'needs.c', 'needs_migration.c', 'needs_start.c', 'node.c', dependencies: needs_deps)
needs_dep = declare_dependency(link_with: needs, dependencies: needs_deps)
pure += needs
