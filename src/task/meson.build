task = static_library('task',
  'archive.c', 'list.c', 'log.c', 'task.c', 'upid.c', 'worker.c',
  dependencies: [base_dep, sys_dep, cfs_dep, runner_dep])
task_dep = declare_dependency(link_with: task, dependencies: [base_dep, sys_dep, cfs_dep, runner_dep])
