ha_layers += static_library('ha-world',
  'commit.c', 'fitness.c', 'mirror.c', 'mirror_fetch.c', 'mirror_store.c', 'world.c', 'world_cache.c',
  dependencies: ha_deps)
