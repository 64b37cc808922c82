cfsd_layers += static_library('cfs-fuse',
  'mount.c', 'mount_attr.c', 'mount_change.c', 'mount_create.c', 'mount_file.c', 'mount_test.c', 'writing.c',
  dependencies: cfsd_deps)
