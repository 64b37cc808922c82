guest_layers += static_library('guest',
  'agent.c', 'ballooning.c', 'clone.c', 'cloudinit.c', 'cloudinit_update.c', 'copy.c', 'copy_job.c', 'cpu.c', 'crash.c',
  'devices.c', 'disk_change.c', 'effects.c', 'efi_keys.c', 'facts.c', 'firmware.c', 'folders.c', 'graph_cleanup.c',
  'hardware.c', 'hook.c', 'lifecycle.c', 'memory_stream.c', 'onboot.c', 'paused.c', 'pci.c', 'pci_device.c', 'plug.c',
  'port_check.c', 'port_filter.c', 'port_keeper.c', 'port_record.c', 'port_repair.c', 'port_rules.c', 'ports.c',
  'precopy.c', 'reconcile.c', 'reconnect.c', 'resources.c', 'snapshot.c', 'start.c', 'start_task.c', 'state.c',
  'steward.c', 'suspend.c', 'tpm.c', 'watch.c', 'migrate/channels_drain.c', 'migrate/channels_receive.c',
  'migrate/channels_send.c', 'migrate/check.c', 'migrate/connections.c', 'migrate/end.c', 'migrate/memory.c',
  'migrate/pace.c', 'migrate/postcopy.c', 'migrate/prepare.c', 'migrate/qemu.c', 'migrate/records.c',
  'migrate/settle.c', 'migrate/source.c', 'migrate/stopped.c', 'migrate/stream.c', 'migrate/target.c',
  'migrate/transport.c',
  dependencies: guest_deps)
guest_dep = declare_dependency(link_with: guest_layers, dependencies: guest_deps)
