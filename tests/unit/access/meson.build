foreach name : ['core', 'access', 'sessions', 'sync', 'tfa', 'trail', 'openid', 'webauthn', 'vm_filter']
  test('access-' + name, executable('test-access-' + name, 'test_' + name + '.c',
    kwargs: test_build, dependencies: [access_dep, access_core_dep, cluster_pki_dep, dependency('gnutls')]), suite: 'unit', env: test_env, protocol: 'tap')
endforeach
