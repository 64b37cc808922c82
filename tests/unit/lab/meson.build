foreach name : ['history', 'watchdog']
  test('lab-' + name, executable('test-lab-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: lab_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
test('lab-cgroup-list', if_allowed, suite: 'unit', env: test_env, protocol: 'tap',
  args: ['cgroups', executable('test-lab-cgroup-list', 'test_cgroup_list.c', kwargs: test_build, dependencies: lab_dep)])
