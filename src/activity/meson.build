activity_deps = [activity_views_dep, notify_dep, task_dep, runner_dep, replication_core_dep]
activity = static_library('activity', 'absence.c', 'schedule.c', dependencies: activity_deps)
activity_dep = declare_dependency(link_with: activity, dependencies: activity_deps)
