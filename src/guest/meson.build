guest_layers += static_library('guest',
  'ballooning.c', 'crash.c', 'effects.c', 'memory_stream.c', 'onboot.c', 'paused.c', 'reconcile.c', 'steward.c',
  'watch.c', 'migrate/channels_drain.c', 'migrate/channels_receive.c', 'migrate/channels_send.c', 'migrate/check.c',
  'migrate/connections.c', 'migrate/end.c', 'migrate/memory.c', 'migrate/pace.c', 'migrate/postcopy.c',
  'migrate/prepare.c', 'migrate/qemu.c', 'migrate/records.c', 'migrate/settle.c', 'migrate/source.c',
  'migrate/stopped.c', 'migrate/stream.c', 'migrate/target.c', 'migrate/transport.c',
  dependencies: guest_deps)
guest_dep = declare_dependency(link_with: guest_layers, dependencies: guest_deps)
