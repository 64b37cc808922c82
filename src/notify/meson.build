notify_deps = [sys_dep, cfs_dep, notify_core_dep, gio_dep]
notify = static_library('notify',
  'notify.c',
  dependencies: notify_deps)
notify_dep = declare_dependency(link_with: notify, dependencies: notify_deps)
