test('task-upid', executable('test-task-upid', 'test_upid.c', kwargs: test_build, dependencies: task_dep),
  suite: 'unit', env: test_env, protocol: 'tap')
# In a folder of its own under the name by which tasks are run.
task_test = executable('quorate', 'test_task.c', kwargs: test_build, dependencies: task_dep)
test('task-task', task_test, suite: 'unit', env: test_env, protocol: 'tap', timeout: 120)
