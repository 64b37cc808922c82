preflight_core_deps = [ha_core_dep, backup_core_dep, replication_core_dep, storage_core_dep, base_dep]
preflight_core = static_library('preflight-core', 'consequence.c', 'jobs.c', 'node.c', 'placement.c', 'protection.c',
  dependencies: preflight_core_deps)
preflight_core_dep = declare_dependency(link_with: preflight_core, dependencies: preflight_core_deps)
pure += preflight_core
