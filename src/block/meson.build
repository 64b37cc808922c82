block_deps = [base_dep, sys_dep, storage_dep, guest_core_dep]
block = static_library('block',
  'device_mark.c', 'foreign_writes.c', 'image.c', 'image_seal.c', 'libnbd_loader.c', 'server.c', 'write_stamp.c',
  dependencies: block_deps + [dependency('libnbd').partial_dependency(compile_args: true)])
block_dep = declare_dependency(link_with: block, dependencies: block_deps)
