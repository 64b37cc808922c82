import_deps = [ops_dep, firewall_core_dep, notify_core_dep, sdn_core_dep]
import_lib = static_library('import',
  'apply.c', 'check.c', 'check_network.c', 'check_vm.c', 'files.c', 'report.c', 'source.c',
  dependencies: import_deps)
import_dep = declare_dependency(link_with: import_lib, dependencies: import_deps)
