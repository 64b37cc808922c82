guest_needs_io = files('facts.c', 'resources.c')
guest_deps = [base_dep, sys_dep, cfs_dep, ha_core_dep, guest_core_dep, needs_dep, storage_core_dep, storage_dep, task_dep]
guest_deps += netd_client_dep
guest_deps += firewall_dep
guest_deps += sdn_dep
guest_deps += notify_dep
guest_deps += replication_core_dep
guest_deps += cluster_pki_dep
guest = static_library('guest',
  'agent.c', 'ballooning.c', 'changes.c', 'claim.c', 'clone.c', 'cloudinit.c', 'copy.c', 'copy_job.c', 'precopy.c', 'devices.c', 'disk_change.c',
  'disks.c', 'file.c', 'firmware.c', 'folders.c', 'gate.c', 'gate_end.c', 'hardware.c', 'branches.c', 'history.c', 'hook.c', 'host.c', 'import.c', 'launch.c',
  'cluster_shutdown.c',
  'import_hold.c', 'lifecycle.c', 'lost.c', 'memory_stream.c', 'onboot.c', 'plug.c', 'port_rules.c', 'ports.c', 'process.c', 'qmp.c',
  'reconcile.c', 'reconnect.c', 'record.c', 'release.c', 'snapshot.c', 'sockets.c', 'start.c', 'state.c', 'steward.c', 'suspend.c',
  'volume_file.c', 'watch.c',
  'addresses.c', 'attach.c',
  'cpu.c', 'pci.c', 'pci_device.c', 'process_setup.c',
  'crash.c', 'kill_mark.c', 'unkillable.c', 'paused.c', 'poweroff.c',
  'efi_keys.c', 'sync.c', 'tpm.c',
  'port_check.c', 'port_keeper.c', 'port_record.c', 'port_repair.c',
  'port_filter.c', 'migrate/connections.c',
  'frozen.c', 'gate_boost.c', 'gate_exit.c', 'gate_notes.c', 'nfs_writes.c', 'qmp_fence.c', 'writes.c',
  'migrate/check.c', 'migrate/end.c', 'migrate/memory.c', 'migrate/pace.c', 'migrate/postcopy.c', 'migrate/prepare.c',
  'migrate/qemu.c', 'migrate/records.c', 'migrate/settle.c', 'migrate/source.c', 'migrate/stopped.c',
  'migrate/stream.c', 'migrate/target.c', 'migrate/channels_drain.c', 'migrate/channels_receive.c', 'migrate/channels_send.c', 'migrate/transport.c',
  'operation/bitmap.c', 'operation/filter.c', 'operation/journal.c', 'operation/legacy.c', 'operation/locks.c', 'operation/mirror.c',
  'operation/operation.c', 'operation/recovery.c', 'operation/stored.c', 'operation/undo.c', 'operation/undo_stored.c',
  'graph_permit.c',
  'call.c', 'cloudinit_update.c', 'graph_cleanup.c', 'migration.c', 'operation/write.c',
  'effects.c', 'start_task.c', 'operation/run_state.c',
  guest_needs_io, dependencies: guest_deps)
guest_dep = declare_dependency(link_with: guest, dependencies: guest_deps)
