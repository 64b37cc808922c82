setup_deps = [network_core_dep, storage_core_dep]
setup = static_library('setup', 'addresses.c', 'files.c', 'nics.c', 'packages.c', 'plan.c', 'watchdogs.c', dependencies: setup_deps)
setup_dep = declare_dependency(link_with: setup, dependencies: setup_deps)
pure += setup
