activity_core_deps = [ha_core_dep, notify_core_dep, backup_core_dep, base_dep]
activity_core = static_library('activity-core', 'events.c', 'outages.c', 'records.c', 'summary.c', 'text.c',
  dependencies: activity_core_deps)
activity_core_dep = declare_dependency(link_with: activity_core, dependencies: activity_core_deps)
pure += activity_core
