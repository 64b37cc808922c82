guest_layers += static_library('guest-node',
  'ballooning.c', 'corrupt_disk.c', 'crash.c', 'fault_watch.c', 'onboot.c', 'paused.c', 'post_stop.c', 'reconcile.c',
  'steward.c', 'watch.c',
  dependencies: guest_deps)
guest_dep = declare_dependency(link_with: guest_layers, dependencies: guest_deps)
layered += { 'guest': [operation_core, guest_core, guest_core_formats, guest_core_command] + guest_layers }
