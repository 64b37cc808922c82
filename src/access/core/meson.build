access_core_deps = [base_dep, dependency('liboath')]
access_core = static_library('access-core',
  'ended_sessions.c', 'entry.c', 'openid.c', 'roles.c', 'sync.c', 'tfa.c', 'ticket.c', 'trail.c', 'user_cfg.c', 'user_cfg_check.c', 'user_cfg_file.c', 'user_index.c', 'vm_filter.c', 'webauthn.c', dependencies: access_core_deps)
access_core_dep = declare_dependency(link_with: access_core, dependencies: access_core_deps)
pure += access_core
