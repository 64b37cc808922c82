storage_layers += static_library('storage-plugins',
  'btrfs.c', 'btrfs_changes.c', 'btrfs_stream.c', 'change_stream.c', 'dir.c', 'dir_images.c', 'iscsi.c', 'listing.c', 'lvm.c',
  'lvm_mapping.c', 'mount.c', 'nfs.c', 'pool_mark.c', 'rbd.c',
  dependencies: storage_deps)
