foreach name : ['arrivals', 'jobs', 'recovery', 'vma']
  test('backup-' + name, executable('test-backup-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: backup_core_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
