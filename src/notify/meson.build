notify_deps = [sys_dep, cfs_dep, runner_dep, access_core_dep, notify_core_dep, shutdown_core_dep, update_core_dep]
notify = static_library('notify',
  'delivery.c', 'dispatch.c', 'election.c', 'notify.c', 'outage.c', 'planned_work.c', 'queue.c', 'send.c', 'service.c', 'store.c',
  dependencies: notify_deps)
notify_dep = declare_dependency(link_with: notify, dependencies: notify_deps)

# A library of its own, so that only quorate-send loads libcurl.
notify_transport_deps = [sys_dep, dependency('libcurl', version: '>= 7.85')]
notify_transport = static_library('notify-transport', 'transport.c', dependencies: notify_transport_deps)
notify_transport_dep = declare_dependency(link_with: notify_transport, dependencies: notify_transport_deps)
