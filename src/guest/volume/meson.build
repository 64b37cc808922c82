guest_layers += static_library('guest-volume',
  'attach.c', 'disks.c', 'image_locks.c', 'image_writers.c', 'import.c', 'live_restore.c', 'live_restore_overlays.c',
  'live_restore_tidy.c', 'private_files.c', 'release.c', 'restore_mount.c',
  dependencies: guest_deps)
