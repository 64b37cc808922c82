guest_layers += static_library('guest-fault',
  'corrupt_image.c',
  'disk_faults.c',
  'disk_ids.c',
  'lun.c',
  'probe.c',
  'table.c',
  dependencies: guest_deps)
