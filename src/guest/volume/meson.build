guest_layers += static_library('guest-volume',
  'attach.c', 'disks.c', 'import.c', 'release.c',
  dependencies: guest_deps)
