monitor_layers += static_library('monitor-views',
  'alerts.c', 'doctor.c', 'expiry.c', 'exposition.c', 'latest.c', 'metrics.c', 'observer.c', 'planned.c', 'samples.c', 'verdict.c',
  dependencies: [monitor_deps, activity_dep])
monitor_dep = declare_dependency(link_with: monitor_layers, dependencies: [monitor_deps, activity_dep])
layered += { 'monitor': [monitor_core] + monitor_layers }
