storage_layers += static_library('storage-node',
  'command.c', 'deadline.c', 'disk.c', 'disk_fault_record.c', 'iscsi_client.c', 'iscsi_device.c', 'iscsi_session.c',
  'lab_clients.c', 'nfs_head.c', 'pump.c', 'raw_ranges.c', 'reach.c', 'san_device.c', 'scan.c', 'scsi_disk.c', 'share_mounts.c',
  'zero.c',
  dependencies: storage_deps)
