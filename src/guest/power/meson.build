guest_layers += static_library('guest-power',
  'lifecycle.c', 'start.c', 'start_task.c', 'state.c', 'suspend.c',
  dependencies: guest_deps)
