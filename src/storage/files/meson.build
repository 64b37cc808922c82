storage_layers += static_library('storage-files',
  'approvals.c', 'backing.c', 'confined_images.c', 'files.c', 'files_nfs.c', 'files_stream.c', 'folder.c', 'handle.c', 'image.c',
  'mark.c', 'open.c', 'open_volume.c', 'openers.c', 'outside_links.c', 'trust.c',
  dependencies: storage_deps)
