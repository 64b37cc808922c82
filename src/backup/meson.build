backup_deps = [backup_core_dep, access_core_dep, notify_dep, replication_dep, task_dep]
backup = static_library('backup',
  'ages.c', 'audit.c', 'host_options.c', 'identity.c', 'origin.c', 'retention.c',
  'restic/compaction.c', 'restic/config_archives.c', 'restic/copy.c', 'restic/site.c', 'restic/sync.c', 'restic/task_log.c',
  'archive.c', 'archive_input.c', 'archive_output.c', 'cancel.c', 'capture.c', 'disk.c', 'extract.c',
  'helper_call.c', 'helper_main.c', 'hook.c', 'job_fault.c', 'jobs.c', 'log.c', 'options.c', 'queue.c',
  'config_archive.c', 'config_job.c', 'read_ahead.c', 'report.c', 'schedule.c', 'sha256.c',
  'target.c', 'task.c', 'task_note.c', 'vm.c', 'vm_config.c', 'weakness.c', 'write.c',
  'vm_restic.c', 'vm_vma.c', 'tracking.c', 'tracking_sweep.c', 'restic/increment.c',
  'restic/contents.c', 'restic/salvage.c', 'restic/source.c',
  'restic/parent.c', 'restic/reader.c', 'restic/schedule.c', 'restic/steps.c', 'restic/upkeep.c',
  'restic/uploader.c', 'restic/writer.c',
  'files/appliance.c', 'files/bundle.c', 'files/channel.c', 'files/disk_export.c', 'files/restore.c', 'files/server.c',
  'files/session.c', 'files/tree.c',
  dependencies: backup_deps + [dependency('zlib'), dependency('libzstd'), dependency('gnutls')])
backup_dep = declare_dependency(link_with: backup, dependencies: backup_deps)
