version_source = custom_target('version.c', output: 'version.c', build_always_stale: true,
  command: [find_program(meson.project_source_root() / 'tools' / 'version-source'), meson.project_version(), '@OUTPUT@'])
sys = static_library('sys', version_source,
  'clock.c', 'cluster_time.c', 'conf.c', 'fd.c', 'file.c', 'http_response.c', 'library.c', 'local_address.c', 'log.c', 'log_queue.c', 'logind.c', 'loop.c', 'memory.c', 'process.c', 'realtime.c', 'sandbox.c', 'service.c',
  'service_notify.c', 'stop.c', 'tcp.c',
  'background.c', 'kernel_files.c', 'progress.c', 'record.c', 'space.c', 'system_disk.c', 'wait.c',
  dependencies: [base_dep, gio_dep])
sys_dep = declare_dependency(link_with: sys, dependencies: [base_dep, gio_dep])
