guest_layers += static_library('guest-qemu',
  'bitmap.c', 'changes.c', 'filter.c', 'frozen.c', 'gate.c', 'gate_boost.c', 'gate_end.c', 'gate_exit.c',
  'gate_notes.c', 'graph_permit.c', 'kill_mark.c', 'launch.c', 'migration.c', 'mirror.c', 'nfs_writes.c', 'poweroff.c',
  'process.c', 'process_setup.c', 'qmp.c', 'qmp_fence.c', 'sockets.c', 'unkillable.c', 'volume_file.c', 'writes.c',
  'confined_qmp.c', 'qmp_fdsets.c', 'corrupt.c',
  'zvol_mark.c',
  dependencies: guest_deps)
# Only a start needs this, and nothing above calls it.
guest_layers += static_library('guest-qemu-start', 'confined_command.c', dependencies: guest_deps)
