test('activity', executable('test-activity', 'test_activity.c', kwargs: test_build, dependencies: activity_views_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
