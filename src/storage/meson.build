libnfs_dep = dependency('libnfs')
storage = static_library('storage',
  'partial.c',
  'lvm_space.c', 'zero.c', 'zfspool_encrypted.c',
  'mark.c', 'medium.c', 'pool_mark.c', 'share_mounts.c',
  'claim_conflicts.c', 'claims.c', 'deletion_gate.c', 'openers.c',
  'confined_images.c', 'handle.c', 'backing.c', 'open.c', 'open_volume.c', 'outside_links.c',
  'fork.c', 'raw_ranges.c', 'zfspool_fork.c',
  'btrfs_changes.c', 'changes.c', 'lvm_undo.c', 'zfspool_changes.c', 'zfspool_holes.c', 'stage.c', 'zfspool_first.c', 'zfspool_holds.c',
  'activation.c', 'disk.c', 'disk_pool.c', 'iscsi_device.c', 'iscsi_session.c', 'scsi_disk.c', 'san_device.c', 'disk_fault_record.c', 'mount.c', 'move_note.c', 'group_snapshot.c', 'lvm_mapping.c', 'zvol.c', 'durability.c',
  'approvals.c', 'lab_clients.c', 'trust.c', 'nfs_head.c', 'restic/in_use.c', 'restic/rehearsals.c',
  'backup.c', 'btrfs.c', 'btrfs_stream.c', 'command.c', 'deadline.c', 'dir.c', 'dir_images.c', 'files.c', 'files_nfs.c', 'files_stream.c', 'folder.c', 'identity.c', 'image.c', 'iscsi.c', 'iscsi_client.c', 'label.c', 'lock.c', 'lvm.c', 'monitor.c', 'nfs.c',
  'probe.c', 'pump.c', 'rbd.c', 'reach.c', 'reserve.c', 'scan.c', 'state.c', 'storage.c', 'transfer.c', 'transfer_folder.c', 'upload.c', 'volume.c', 'zfspool.c', 'zfspool_command.c', 'zfspool_direct.c', 'zfspool_stage.c',
  'restic/backend_dir.c', 'restic/backend_http.c', 'restic/backups.c', 'restic/catalog.c', 'restic/command.c', 'restic/blobs.c', 'restic/http.c', 'restic/index_load.c', 'restic/file_cache.c',
  'restic/completeness.c', 'restic/damage.c', 'restic/inventory.c', 'restic/kept.c',
  'restic/plugin.c', 'restic/repository.c', 'restic/shared_lock.c', 'restic/state.c', 'restic/store.c',
  dependencies: [base_dep, sys_dep, host_dep, cfs_dep, storage_core_dep, guest_core_dep, operation_core_dep, libnfs_dep, restic_core_dep, task_dep])
storage_dep = declare_dependency(link_with: storage, dependencies: [base_dep, sys_dep, cfs_dep, storage_core_dep])
