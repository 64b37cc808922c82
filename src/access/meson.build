access_deps = [base_dep, sys_dep, access_core_dep, cluster_pki_dep, cfs_dep, dependency('gnutls'),
  cc.find_library('pam'), dependency('libcrypt'), dependency('ldap'), dependency('lber')]
access = static_library('access', 'console.c', 'directory.c', 'factors.c', 'keys.c', 'login.c', 'node_ticket.c', 'openid.c', 'pam.c', 'passkeys.c', 'passwords.c', 'realms.c',
  'realm_keys.c', 'sessions.c', 'throttle.c', 'users.c', dependencies: access_deps)
access_dep = declare_dependency(link_with: access, dependencies: access_deps)
