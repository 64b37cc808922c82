guest_layers += static_library('guest-volume',
  'attach.c', 'disks.c', 'import.c', 'live_restore.c', 'release.c', 'restore_mount.c',
  dependencies: guest_deps)
