monitor_verdict = static_library('monitor-verdict',
  'advice.c', 'backups.c', 'check.c', 'delivery.c', 'expiry.c', 'latest.c', 'recovery.c', 'reports.c', 'vms.c',
  dependencies: [monitor_dep, monitor_core_dep])
monitor_verdict_dep = declare_dependency(link_with: monitor_verdict, dependencies: [monitor_dep, monitor_core_dep])
