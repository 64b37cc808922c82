activity_views_deps = [ha_core_dep, notify_core_dep, backup_core_dep, base_dep]
activity_views = static_library('activity-views', 'events.c', 'outages.c', 'records.c', 'summary.c', 'text.c',
  dependencies: activity_views_deps)
activity_views_dep = declare_dependency(link_with: activity_views, dependencies: activity_views_deps)
pure += activity_views
