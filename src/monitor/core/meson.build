monitor_core = static_library('monitor-core',
  'acceptances.c', 'catalogue.c', 'evidence.c', 'finding.c', 'groups.c', 'sentence.c', 'verdict.c',
  dependencies: base_dep)
monitor_core_dep = declare_dependency(link_with: monitor_core, dependencies: base_dep)
pure += monitor_core
