# Longer than `make check` has time for: `make soak`. Skipped without root, debhelper or debootstrap.
test('soak-host-install', find_program('install'), args: [meson.project_build_root()],
  suite: 'soak', is_parallel: false, timeout: 3600)

# For build-zfs.
executable('setup-zfs', 'setup-zfs.c', kwargs: test_build, dependencies: ops_dep, build_by_default: false)
