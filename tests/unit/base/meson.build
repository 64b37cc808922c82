foreach name : ['data_history', 'error', 'format_version', 'hash', 'image_address', 'ip', 'json', 'json_fields', 'network_fs', 'node_condition', 'presence', 'property_string', 'ranges', 'regex_cache', 'round_trip', 'section_config', 'shared_record', 'text_lines',
    'cfs_generation', 'numbers', 'string_list', 'initializers', 'key']
  test('base-' + name, executable('test-base-' + name, 'test_' + name + '.c', kwargs: test_build, dependencies: base_dep),
    suite: 'unit', env: test_env, protocol: 'tap')
endforeach
test('base-stored_samples', executable('test-base-stored_samples', 'test_stored_samples.c', kwargs: test_build,
    dependencies: [backup_core_dep, ha_core_dep, notify_core_dep, replication_core_dep, rotation_core_dep,
      shutdown_core_dep, update_core_dep]),
  suite: 'unit', env: test_env, protocol: 'tap')
