foreach name : ['http', 'websocket', 'multipart', 'settings']
  test('http-' + name, executable('test-http-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: http_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
test('http-server', if_allowed,
  args: ['root', executable('test-http-server', 'test_server.c', kwargs: test_build, dependencies: http_dep)],
  suite: 'unit', env: test_env, protocol: 'tap')
