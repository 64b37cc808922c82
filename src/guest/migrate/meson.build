guest_layers += static_library('guest-migrate',
  'channels_drain.c', 'channels_receive.c', 'channels_send.c', 'check.c', 'connections.c', 'end.c', 'memory.c',
  'memory_stream.c', 'pace.c', 'postcopy.c', 'prepare.c', 'qemu.c', 'records.c', 'settle.c', 'source.c', 'stopped.c',
  'stream.c', 'target.c', 'transport.c', 'bitmaps.c', 'handover.c', 'patience.c',
  dependencies: guest_deps)
