foreach name : ['access', 'bandwidth', 'bind', 'call', 'cloudinit', 'compat', 'options', 'permission', 'published', 'rows', 'section_file', 'version_gate']
  test('api-' + name, executable('test-api-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: api_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
