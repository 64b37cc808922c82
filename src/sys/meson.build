sys = static_library('sys',
  'clock.c', 'conf.c', 'fd.c', 'file.c', 'http_response.c', 'library.c', 'log.c', 'log_queue.c', 'logind.c', 'loop.c', 'memory.c', 'process.c', 'realtime.c', 'service.c',
  'service_notify.c', 'stop.c', 'tcp.c',
  dependencies: [base_dep, gio_dep])
sys_dep = declare_dependency(link_with: sys, dependencies: [base_dep, gio_dep])
