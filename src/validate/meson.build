validate_deps = [ha_dep, backup_dep, access_dep, firewall_dep, sdn_core_dep, history_dep]
validate = static_library('validate',
  'access.c', 'guests.c', 'ha.c', 'jobs.c', 'network.c', 'new_options.c', 'origin.c', 'sections.c', 'tree.c', 'validate.c',
  dependencies: validate_deps)
validate_dep = declare_dependency(link_with: validate, dependencies: validate_deps)
