test('ops', executable('test-ops', 'test_ops.c', kwargs: test_build, dependencies: ops_dep),
  args: [lone_cfsd], suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('update', executable('test-update', 'test_update.c', kwargs: test_build, dependencies: ops_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('shutdown-order', executable('test-shutdown-order', 'test_shutdown_order.c', kwargs: test_build, dependencies: shutdown_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('shutdown-view', executable('test-shutdown-view', 'test_shutdown_view.c', kwargs: test_build, dependencies: shutdown_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('update-steps', executable('test-update-steps', 'test_update_steps.c', kwargs: test_build, dependencies: update_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('rotation-steps', executable('test-rotation-steps', 'test_rotation_steps.c', kwargs: test_build, dependencies: rotation_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('shutdown-steps', executable('test-shutdown-steps', 'test_shutdown_steps.c', kwargs: test_build, dependencies: shutdown_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
test('report-mask', executable('test-report-mask', 'test_report_mask.c', kwargs: test_build, dependencies: ops_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
test('preflight', executable('test-preflight', 'test_preflight.c', '../ha/core/cluster.c', kwargs: test_build, dependencies: preflight_core_dep),
  suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
