history_core = static_library('history-core',
  'author.c', 'diff.c', 'exchange.c', 'expire.c', 'files.c', 'log.c', 'merge.c', 'secrets.c', 'version.c',
  dependencies: base_dep)
history_core_dep = declare_dependency(link_with: history_core, dependencies: base_dep)
pure += history_core
