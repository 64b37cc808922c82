# Each for a moment in `meson test`, always with the same inputs: what a search finds must not depend on luck there.
# To search: make fuzz, or build/tests/fuzz/fuzz-cfs SECONDS.
fuzz_deps = {
  'edges': [http_dep, access_core_dep],
  'http': [http_dep, access_core_dep, console_dep],
  'config': [cfs_dep, cluster_conf_dep, guest_core_dep, storage_core_dep, ha_core_dep],
  'firewall': [firewall_core_dep],
  'login': [access_core_dep],
  'seal': [cluster_pki_dep],
  'notify': [notify_core_dep],
  'backup': [backup_core_dep],
  'storage': [storage_core_dep],
  'network': [sdn_core_dep, network_core_dep],
  'import': [import_dep, backup_dep, stats_dep],
  'records': [validate_dep, history_dep, operation_core_dep, replication_core_dep, setup_dep],
  'restic': [restic_core_dep],
  'state': [shutdown_core_dep, update_core_dep, rotation_core_dep, monitor_core_dep, replication_core_dep, ha_core_dep],
  'cfs': [cfs_dep, cfs_core_dep],
}
foreach name, deps : fuzz_deps
  sources = ['fuzz.c', 'fuzz_' + name + '.c'] + (name == 'cfs' ? [files('../unit/cfs/core/bench.c')] : [])
  test('fuzz-' + name, executable('fuzz-' + name, sources, dependencies: deps),
    args: ['0.5', '1'], suite: 'fuzz', env: test_env, protocol: 'tap', workdir: meson.current_build_dir())
endforeach

# For bench/parsers.sh.
executable('parser-scale', 'scale.c', dependencies: [http_dep, access_core_dep, cfs_dep, cluster_conf_dep, guest_core_dep,
  storage_core_dep, ha_core_dep, network_core_dep, replication_core_dep, needs_dep])
