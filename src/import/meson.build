import_deps = [ops_dep, firewall_core_dep, notify_core_dep, sdn_core_dep]
import_lib = static_library('import',
  'apply.c', 'check.c', 'check_login.c', 'check_network.c', 'check_notify.c', 'check_storage.c', 'check_vm.c',
  'factors.c', 'files.c', 'moved.c', 'placement.c', 'report.c', 'source.c', 'unreferenced.c',
  dependencies: import_deps)
import_dep = declare_dependency(link_with: import_lib, dependencies: import_deps)
