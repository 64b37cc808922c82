storage_core = static_library('storage-core',
  'btrfs_send_parser.c', 'change_set.c', 'zfs_hole_search.c', 'zfs_send_parser.c', 'zfs_undo.c',
  'claim_file.c', 'disk_fault.c', 'image_names.c', 'qcow2_links.c', 'trust.c',
  'endpoints.c', 'ability.c', 'block_name.c', 'chain.c', 'disk_health.c', 'disk_layout.c', 'file_name.c', 'health.c', 'iscsi_text.c', 'media.c', 'mount_command.c', 'mount_table.c', 'owner.c', 'prune.c', 'secret.c', 'snapshot.c', 'storage_cfg.c', 'storage_fault.c', 'storage_key.c', 'type.c', 'volume_id.c',
  dependencies: base_dep)
storage_core_dep = declare_dependency(link_with: storage_core, dependencies: base_dep)
pure += storage_core
