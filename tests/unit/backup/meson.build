test('backup-archive', executable('test-backup-archive', 'test_archive.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
bundle_test = executable('test-backup-bundle', 'test_bundle.c', kwargs: test_build, dependencies: backup_dep)
test('backup-bundle', bundle_test, suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('backup-bundle-huge', bundle_test, args: ['-m', 'slow', '-p', '/bundle/huge'], suite: 'lab-more', env: test_env, protocol: 'tap',
  timeout: 900)
test('backup-config', executable('test-backup-config', 'test_config.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('backup-config-job', executable('test-backup-config-job', 'test_config_job.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('backup-weakness', executable('test-backup-weakness', 'test_weakness.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('backup-restic-writer', executable('test-backup-restic-writer', 'test_restic_writer.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 180)
test('backup-restic-reader', executable('test-backup-restic-reader', 'test_restic_reader.c', kwargs: test_build, dependencies: backup_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 180)

# For bench/backup.sh, which builds it.
executable('restic-scale', 'restic_scale.c', kwargs: test_build, dependencies: backup_dep, build_by_default: false)
executable('restic-history', 'restic_history.c', kwargs: test_build, dependencies: storage_dep, build_by_default: false)
