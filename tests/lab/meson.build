# End to end, in an administrator's words. Root and namespaces needed: elsewhere they are skipped, and say so.
# These have a lab of their own each, and run side by side. tools/check runs those of the file timing-tests last.
own_lab_tests = [
  'partition', 'cfs-stored', 'ha-behaviour', 'ha-daemons', 'ha-times', 'ha-suspend', 'fence-device', 'pvecm-join',
  'ha-waits', 'ha-guest-state', 'ha-urgent', 'daemon-restarts', 'ports', 'hidden-vm',
  'storage', 'firewall-packets', 'backup', 'newest-copy', 'replica-damage', 'witness-short', 'import-short', 'tutorial', 'clocks-short',
]
# These measure times under a load of their own, so each runs alone.
lab_tests = ['ha-failover', 'daemon-death', 'api-fairness']
foreach name : own_lab_tests + lab_tests
  test(name, find_program(name + '.sh'), args: [meson.project_build_root()],
    suite: 'lab', is_parallel: name in own_lab_tests,
    priority: name in own_lab_tests ? 1 : -1, timeout: 900)
endforeach
# The scripts of a row share a lab: its number of nodes, then the scripts in their order. The file shared-lab has the rules.
shared_labs = {
  'one-node': ['1', 'api-cluster', 'api-clients', 'privileges', 'storage-trust', 'shares', 'renumbered-lun', 'volumes-in-use', 'edited-files'],
  'one-node-life': ['1', 'storage-read-only', 'restic-short', 'backup-owners', 'live-restore-short', 'second-site-short', 'guest-life-short', 'node-disks-short', 'new-space', 'package-lists', 'late-job', 'config-backup-short', 'stored-records'],
  'two-nodes-rights': ['2', 'api-rights', 'storage-identity short', 'ha-migrate', 'ha-cache', 'kept-settings', 'confinement-short', 'file-restore-short', 'firewall-api', 'firewall-flows short'],
  'two-nodes-api': ['2', 'api-compat', 'access', 'logout', 'api-edges', 'replication-reversal', 'volume-claims short', 'report short', 'key-rotation-short'],
  'three-nodes-ha': ['3', 'host-checks-short', 'rolling-update-short', 'update-package short', 'preflight short', 'ha-rules',
    'rooms-short', 'faulty-lines', 'replication-sync-short', 'sdn'],
  'three-nodes-daily': ['3', 'config-history-short', 'ha-insight-short', 'verdict short', 'migrate-short', 'migrate-pause short', 'notify-short',
    'findings short', 'replica-verification-short', 'link-faults-short', 'network-short', 'procedure-addresses short'],
  'three-nodes-restarts': ['3', 'upgrade-short', 'cluster-shutdown-short', 'rejoin-short', 'replace-short'],
}
foreach name, words : shared_labs
  test(name, find_program('shared-lab'), args: [meson.project_build_root(), words], suite: 'lab', priority: 2, timeout: 1200)
endforeach
test('replication-short', find_program('replication.sh'), args: [meson.project_build_root(), 'short'], suite: 'lab',
  priority: 2, timeout: 900)
test('planned-work-short', find_program('planned-work.sh'), args: [meson.project_build_root(), 'short'], suite: 'lab',
  priority: 2, timeout: 900)
test('daemon-restarts-alone', find_program('daemon-restarts.sh'), args: [meson.project_build_root(), '1'], suite: 'lab-more',
  timeout: 900)
test('key-rotation-members', find_program('key-rotation.sh'), args: [meson.project_build_root(), 'members'], suite: 'lab-more',
  timeout: 1200)
test('guest-life', find_program('guest-life.sh'), args: [meson.project_build_root()], suite: ['lab-more', 'lab-smoke'],
  timeout: 900)
test('notify', find_program('notify.sh'), args: [meson.project_build_root()], suite: 'lab-more',
  is_parallel: false, priority: -1, timeout: 900)
test('migrate-faults', find_program('migrate-faults'), args: [meson.project_build_root(), 'short'],
  suite: 'lab-more', timeout: 600)
journal_fault = shared_module('journal-fault', 'journal_fault.c', name_prefix: '', override_options: ['b_sanitize=none'])
test('operations', find_program('operations.sh'), args: [meson.project_build_root()], depends: journal_fault,
  suite: 'lab', priority: 2, timeout: 900)
# Each runs many cases at a time, so it runs alone. `make check-more` has three samples, and `make soak` all cases.
foreach part, sample : { 'interrupt': ['--sample', '100'], 'pairs': ['--sample', '100'], 'failover': [] }
  foreach n : ['3', '5', '7']
    test('operations-' + part + '-' + n, find_program('operations.sh'), args: [meson.project_build_root(), part, sample],
      env: { 'SEED': n, 'ENTRIES': n }, depends: journal_fault, suite: 'lab-more', is_parallel: false, priority: -2, timeout: 1200)
  endforeach
  test('soak-operations-' + part, find_program('operations.sh'), args: [meson.project_build_root(), part],
    depends: journal_fault, suite: 'soak', is_parallel: false, timeout: 3 * 3600)
endforeach
# Tests of the same kind that do not fit into the 20 minutes of `make check`: `make check-more`. tests/durations has their times.
more_lab_tests = [
  'setup',
  'private-build', 'volume-claims',
  'preflight', 'planned-work',
  'host-names', 'firewall-boot', 'firewall-flows',
  'ha-freeze', 'pvecm-kill', 'migrate', 'replication', 'polling', 'status-resend',
  'clocks', 'idle', 'link-faults', 'uplink', 'disk-faults', 'disk-lease', 'disk-stalls',
  'network-ha', 'link-faults-passive', 'link-mode', 'link-busy', 'link-mtu', 'join-mtu',
  'config-history', 'config-history-faults', 'config-history-guards', 'config-history-objects', 'config-history-sync',
  'large-disks', 'disk-copy', 'many-jobs', 'ha-storage', 'guest-cut', 'storage-full',
  'many-vms', 'ha-many-resources',
  'config-backup', 'config-mistakes', 'encoding-failover',
  'limited-users',
  'storage-identity', 'pool-identity',
  'verdict', 'verdict-evidence', 'vm-down',
  'restic-sync', 'second-site', 'backup-two-clusters',
  'live-restore',
  'confinement', 'restic', 'restic-servers', 'restic-radosgw',
  'backup-jobs', 'backup-lost-node', 'data-rights', 'storage-servers', 'renumbered-lun-ha', 'renumbered-lun-failover', 'node-disks', 'api-terraform',
  'migrate-disks', 'lab-contract', 'replication-targets', 'ha-shutdown', 'ha-predictions', 'ha-insight', 'ha-readiness', 'ha-protect',
  'ha-replica-limits', 'witness-distant', 'rooms',
  'watchdog-close', 'guest-process', 'guest-cpu', 'lab-delays',
  'streams', 'migrate-throttle', 'migrate-catch-up', 'migrate-pause',
  'pvecm-replace', 'replace-guide', 'replace-pair', 'replace-disks', 'ca-renewal', 'key-rotation',
  'replication-sync', 'replication-sync-cuts', 'replication-sync-pair', 'forced-recovery-sync', 'start-waits', 'replica-locks', 'replica-edits',
  'corrupt-disk', 'corrupt-disk-shared', 'migrate-unconfirmed', 'shutdown-overlap', 'shutdown-migrations',
  'join-during-requests', 'join-reload', 'missed-join', 'newest-member', 'hook-recovery', 'replication-resync',
  'replication-resync-faults', 'storage-writeback',
  'discards-during-copy', 'replication-discards', 'replication-durability', 'replication-zfs-replay',
  'rolling-update-guards', 'update-package', 'report', 'migrate-firmware',
  'cluster-shutdown', 'cluster-shutdown-faults', 'cluster-shutdown-small', 'cluster-shutdown-update',
  'cluster-shutdown-order', 'cluster-shutdown-overlap',
  'recover', 'ha-slow', 'ha-very-slow', 'replica-verification', 'diverged-room', 'replica-verification-weekly', 'replication-encrypted', 'adoption', 'replica-repair', 'replication-btrfs', 'corosync-spin', 'rolling-update',
  'replication-copies', 'diverged-space', 'manual-samples', 'options', 'maintenance',
  'replication-late', 'ha-newest-copy', 'copy-choice', 'ha-affinity', 'ha-stall', 'bad-input', 'chaos',
]
foreach name : more_lab_tests
  test(name, find_program(name == 'chaos' ? name : name + '.sh'), args: [meson.project_build_root()],
    depends: journal_fault, suite: 'lab-more', timeout: 900)
endforeach
foreach part : ['vms', 'ha', 'nodes', 'hosts', 'members', 'releases']
  test('findings-' + part, find_program('findings.sh'), args: [meson.project_build_root(), part], suite: 'lab-more', timeout: 1800)
endforeach
test('faulty-lines-failover', find_program('faulty-lines.sh'), args: [meson.project_build_root(), 'failover'],
  suite: 'lab-more', timeout: 900)
test('forced-recovery-witness', find_program('forced-recovery-sync.sh'), args: [meson.project_build_root(), 'witness'],
  suite: 'lab-more', timeout: 900)
foreach name : ['file-restore', 'restic-tracking', 'restic-seeded', 'restic-losses']
  test(name, find_program(name + '.sh'), args: [meson.project_build_root()], suite: 'lab-more', timeout: 1800)
endforeach
test('restic-losses-rest', find_program('restic-losses.sh'), args: [meson.project_build_root(), 'rest'], suite: 'lab-more', timeout: 1800)
# A guest has 15 s to release a device. An emulated one needs 1 s alone, and all 15 s while another lab boots many VMs.
test('guest-day', find_program('guest-day.sh'), args: [meson.project_build_root()], suite: 'lab-more',
  is_parallel: false, priority: -1, timeout: 900)
# Longer ones, for `make soak`: not part of `make check`.
soak_tests = [
  'round-trip.sh',
  'api-ansible.sh', 'api-noise.sh', 'network.sh', 'api-provisioning.sh', 'openid.sh', 'ldap.sh', 'api-statistics.sh',
  'fence-ipmi.sh', 'ha-probes.sh', 'ha-partial.sh', 'ha-link-flaps.sh', 'witness.sh', 'two-nodes.sh', 'storage-life.sh',
  'guest-parts.sh', 'storage-lost.sh', 'replica-identity.sh', 'migrate-postcopy.sh',
  'ha-protection.sh', 'partial-return.sh', 'firewall-host.sh', 'backup-faults.sh', 'backup-storages.sh', 'sdn-guests.sh',
  'network-rollback.sh', 'procedure-addresses.sh',
  'sdn-services.sh', 'sdn-options.sh', 'network-rights.sh', 'network-faults.sh', 'sdn-packets.sh', 'sdn-exit-nodes.sh',
  'notify-targets.sh', 'guest-compat.sh', 'import.sh', 'pvecm-rejoin.sh', 'packages.sh',
]
foreach file : soak_tests
  test('soak-' + fs.stem(file), find_program(file), args: [meson.project_build_root()],
    suite: 'soak', is_parallel: false, timeout: 2 * 3600)
endforeach
test('soak-notify-conditions', find_program('notify-conditions.sh'), args: [meson.project_build_root(), 'redundancy'],
  suite: 'soak', is_parallel: false, timeout: 1800)
test('soak-ha-times', find_program('ha-times.sh'), args: [meson.project_build_root(), 'long'],
  suite: 'soak', is_parallel: false, timeout: 900)
foreach part : ['drained', 'lengths', 'storage', 'unblocked', 'daemons', 'heals', 'many', 'busy', 'tpm']
  test('soak-ha-suspend-' + part, find_program('ha-suspend.sh'), args: [meson.project_build_root(), part],
    suite: 'soak', is_parallel: false, timeout: 1800)
endforeach
foreach part : [['beside'], ['switchover'], ['operations'], ['load', 'shared'], ['load', 'nfs'], ['load', 'iscsi'], ['load', 'rbd'],
                ['late', 'nfs'], ['late', 'iscsi'], ['late', 'rbd']]
  test('soak-ha-outage-' + '-'.join(part), find_program('ha-outage.sh'), args: [meson.project_build_root(), part],
    suite: 'soak', is_parallel: false, timeout: 3600)
endforeach
test('soak-confinement-rbd', find_program('confinement.sh'), args: [meson.project_build_root(), 'rbd'],
  suite: 'soak', is_parallel: false, timeout: 900)
test('soak-ha-stall-bound', find_program('ha-stall.sh'), args: [meson.project_build_root(), 'bound'],
  suite: 'soak', is_parallel: false, timeout: 900)
# 50 starts and 50 migrations, each with 1,000 idle connections.
test('soak-firewall-packets', find_program('firewall-packets.sh'), args: [meson.project_build_root(), '50', '1000'],
  suite: 'soak', is_parallel: false, timeout: 3600)
# The whole table of what may die while a guest moves, a step at a time.
foreach step : ['prepare', 'stream', 'paused', 'complete', 'disks', 'ready', 'follow', 'rest', 'whole']
  test('soak-migrate-faults-' + step, find_program('migrate-faults'), args: [meson.project_build_root(), step],
    suite: 'soak', is_parallel: false, timeout: 1200)
endforeach
foreach storage : ['btrfs', 'zfs']
  test('soak-replication-snapshots-' + storage, find_program('replication-snapshots'),
    args: [meson.project_build_root(), storage], suite: 'soak', is_parallel: false, timeout: 1800)
endforeach
foreach storage : ['local', 'btrfs', 'zfs']
  test('soak-replication-proofs-' + storage, find_program('replication-proofs'),
    args: [meson.project_build_root(), storage], suite: 'soak', is_parallel: false, timeout: 3600)
endforeach
# 200 drawn VMs: prediction against outcome.
foreach seed : ['11', '12', '13', '14', '15', '16', '17', '18']
  test('soak-ha-predictions-' + seed, find_program('ha-predictions.sh'), args: [meson.project_build_root(), seed, '25'],
    suite: 'soak', is_parallel: false, timeout: 1800)
endforeach
# Random histories of a whole cluster, each time others; it prints the seed that repeats the choice of faults.
test('soak-chaos', find_program('chaos'), args: [meson.project_build_root(), '--runs', '100', '--seed', '0'],
  suite: 'soak', is_parallel: false, timeout: 3 * 3600)
foreach storage : ['btrfs', 'zfs']
  test('replication-resync-' + storage, find_program('replication-resync.sh'), args: [meson.project_build_root(), storage],
    suite: 'lab-more', timeout: 900)
  test('replication-foreign-' + storage, find_program('replication-foreign.sh'), args: [meson.project_build_root(), storage],
    suite: 'lab-more', timeout: 900)
  test('newest-copy-' + storage, find_program('newest-copy.sh'), args: [meson.project_build_root()],
    env: { 'STORAGE': storage }, suite: 'lab-more', timeout: 900)
endforeach
