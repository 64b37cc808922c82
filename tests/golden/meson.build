test('golden-qemu', executable('test-golden-qemu', 'test_qemu.c',
    kwargs: test_build, dependencies: [guest_core_dep, storage_core_dep]),
  args: [meson.current_source_dir() / 'qemu'], suite: 'unit', env: test_env, protocol: 'tap')
test('golden-storage', executable('test-golden-storage', 'test_storage.c', kwargs: test_build,
    dependencies: [storage_dep, declare_dependency(link_args: '-Wl,--wrap=storage_zero_device,--wrap=q_node_name')]),
  suite: 'unit', env: test_env, protocol: 'tap')
