replication_deps = [base_dep, sys_dep, cfs_dep, notify_dep, storage_dep, guest_dep, replication_core_dep, gio_dep]
replication = static_library('replication',
  'receive_aside.c', 'receive_equal.c',
  'copy_list.c', 'copy_reports.c', 'diverged_restore.c', 'diverged_watch.c', 'job_status.c',
  'capture.c', 'claim.c', 'device_mark.c', 'diverged.c', 'files.c', 'follow.c', 'holes.c', 'image.c', 'left.c', 'libnbd_loader.c', 'live.c', 'move.c', 'orphan.c',
  'points.c', 'progress.c', 'receive.c', 'receive_images.c', 'receive_snapshots.c', 'report.c', 'run.c', 'run_snapshots.c', 'schedule.c', 'stale.c', 'status.c', 'store.c', 'stream.c', 'target_watch.c',
  'receive_first.c', 'receive_foreign.c', 'run_streams.c', 'shutdown.c', 'sync_queue.c',
  'durability.c', 'firmware_copy.c', 'receive_memory.c', 'receive_write.c', 'sync_memory.c',

  'receive_finish.c', 'receive_resync.c', 'run_remove.c', 'run_twins.c', 'twins.c', 'undo.c', 'undo_file.c', 'sync_control.c', 'sync_copy.c', 'sync_start.c', 'sync_steady.c',
  'receive_sync.c', 'sync_mirror.c', 'sync_nbd.c', 'sync_record.c', 'sync_relay.c', 'sync_schedule.c', 'sync_session.c',
  'inspect.c', 'labels.c', 'own_check.c', 'own_disks.c', 'receive_position.c', 'run_position.c',
  'call.c', 'flush_lock.c', 'job_source.c', 'left_note.c', 'transfer.c', 'volumes.c',
  'receive_repair.c', 'receive_verify.c', 'removal_guard.c', 'repair_backup.c', 'verify.c', 'verify_pass.c', 'verify_record.c', 'verify_repair.c', 'verify_schedule.c',
  dependencies: replication_deps + [dependency('libnbd').partial_dependency(compile_args: true), dependency('gnutls')])
replication_dep = declare_dependency(link_with: [replication, cluster], dependencies: replication_deps)
