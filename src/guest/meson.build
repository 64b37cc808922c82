guest_layers += static_library('guest',
  'ballooning.c', 'crash.c', 'effects.c', 'onboot.c', 'paused.c', 'reconcile.c', 'steward.c', 'watch.c',
  dependencies: guest_deps)
guest_dep = declare_dependency(link_with: guest_layers, dependencies: guest_deps)
