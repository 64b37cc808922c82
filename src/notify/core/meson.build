notify_core = static_library('notify-core',
  'event.c',
  dependencies: base_dep)
notify_core_dep = declare_dependency(link_with: notify_core, dependencies: base_dep)
pure += notify_core
