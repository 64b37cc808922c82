# Bottom-up. A folder may include only folders listed before it.
folders = [
  'base', 'runner/core', 'monitor/core',
  'cfs/core', 'cluster/core', 'guest/operation/core',
  'ha/core/model', 'ha/core/fencing', 'ha/core/rules', 'ha/core/round', 'ha/core/placement', 'ha/core/crm', 'ha/core/lrm', 'ha/core/insight', 'ha/core',
  'storage/core', 'guest/core', 'access/core', 'witness/core', 'replication/core', 'network/core', 'sdn/core', 'firewall/core', 'notify/core',
  'backup/core', 'storage/restic/core',
  'ops/shutdown/core', 'ops/update/core', 'ops/keys/core',
  'activity/views', 'needs', 'preflight', 'setup', 'sim',
  'sys',
  'lab',
  'history/core', 'history/store',
  'rpc', 'netdev', 'host', 'cluster', 'witness',
  'cfs/client', 'cfs/store', 'cfs/host', 'cfs/fuse', 'cfs/daemon', 'cfs',
  'runner', 'history', 'flows', 'firewall', 'notify', 'netd', 'sdn', 'access', 'task', 'console',
  'storage/config', 'storage/node', 'storage/files', 'storage/plugins', 'storage/zfs', 'storage/restic', 'storage', 'storage/volume', 'block',
  'guest/confine', 'guest/qemu', 'guest/config', 'guest/fault', 'guest/operation', 'guest/volume', 'guest/device', 'guest/power', 'guest/disk', 'guest/migrate', 'guest', 'guest/node',
  'firewall/daemon',
  'replication/wire', 'replication/state', 'replication/replica', 'replication/source', 'replication/target',
  'replication/sync', 'replication/verify', 'replication/migrate', 'replication/jobs', 'replication',
  'backup', 'stats', 'ha/watchdog', 'ha/suspend', 'ha/world', 'ha', 'validate', 'view', 'activity', 'monitor/facts', 'monitor/checks', 'monitor/views', 'ops', 'import', 'api', 'http', 'cli', 'programs',
]

pure = []
layered = {} # a directory with layers of its own -> their libraries, lowest first
foreach folder : folders
  if fs.exists(folder / 'meson.build')
    subdir(folder)
  endif
endforeach

test('floors', check_floors, args: [meson.current_source_dir(), folders], suite: 'house')
foreach name, libs : layered
  test('layers-' + name, check_layers, args: libs, suite: 'house')
endforeach
foreach lib : pure
  test('pure-' + lib.name(), check_pure, args: [lib], suite: 'house')
endforeach
