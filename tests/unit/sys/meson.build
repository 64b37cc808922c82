foreach name : ['kernel_files', 'file', 'library', 'local_address', 'log_queue', 'memory', 'process', 'progress', 'record', 'sandbox', 'service', 'space', 'stop', 'tcp', 'wait']
  test('sys-' + name, executable('test-sys-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: sys_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
test('sys-realtime', if_allowed,
  args: ['memlock', executable('test-sys-realtime', 'test_realtime.c', kwargs: test_build, dependencies: sys_dep)],
  suite: 'unit', env: test_env, protocol: 'tap')
