runner = static_library('runner', 'runner.c', dependencies: [cfs_dep, runner_core_dep])
runner_dep = declare_dependency(link_with: runner, dependencies: [cfs_dep, runner_core_dep])
