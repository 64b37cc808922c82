guest_layers += static_library('guest-operation',
  'addresses.c', 'claim.c', 'copies.c', 'journal.c', 'legacy.c', 'locks.c', 'operation.c', 'recovery.c', 'run_state.c', 'stored.c',
  'restore_guard.c', 'undo.c', 'undo_stored.c', 'write.c',
  dependencies: guest_deps)
