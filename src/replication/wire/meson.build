# The lowest layer with I/O declares what all of them share.
replication_deps = [base_dep, sys_dep, cfs_dep, notify_dep, storage_dep, guest_dep, replication_core_dep, gio_dep, block_dep]
replication_layers = []

replication_layers += static_library('replication-wire',
  'holes.c', 'progress.c', 'stream.c', 'transfer.c',
  dependencies: replication_deps + [dependency('gnutls')])
