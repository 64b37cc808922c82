guest_layers += static_library('guest',
  'effects.c',
  dependencies: guest_deps)
