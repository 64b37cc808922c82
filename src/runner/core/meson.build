runner_core = static_library('runner-core', 'job_schedule.c', dependencies: base_dep)
runner_core_dep = declare_dependency(link_with: runner_core, dependencies: base_dep)
pure += runner_core
