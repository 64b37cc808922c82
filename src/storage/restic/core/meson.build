restic_core_deps = [base_dep, dependency('gnutls'), dependency('nettle'), dependency('libzstd')]
restic_core = static_library('restic-core',
  'blob.c', 'crypto.c', 'key.c', 'lock.c', 'manifest.c', 'name.c', 'pack.c', 's3.c', 'scrypt.c', 'snapshot.c', 'tree.c',
  'comparison.c', 'id_set.c', 'index.c', 'listing.c', 'positions.c', 'response.c', 'scanner.c', 'tree_cache.c',
  dependencies: restic_core_deps)
restic_core_dep = declare_dependency(link_with: restic_core, dependencies: base_dep)
pure += restic_core
