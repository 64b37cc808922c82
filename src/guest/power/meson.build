guest_layers += static_library('guest-power',
  'confine.c', 'lifecycle.c', 'restore_task.c', 'start.c', 'start_task.c', 'state.c', 'suspend.c',
  dependencies: guest_deps)
