guest_core = static_library('guest-core',
  'balloon.c', 'clone.c', 'cloudinit.c', 'config.c', 'config_parse.c', 'config_write.c', 'line_faults.c', 'drive.c',
  'empty_value.c', 'machine.c', 'mapping.c', 'migration.c', 'migration_progress.c', 'monitor_command.c', 'no_effect.c', 'node_config.c',
  'confine_args.c', 'confine_rule.c', 'option_parts.c', 'shell_split.c',
  'pending.c', 'properties.c', 'references.c', 'schema.c', 'snapshot.c', 'tags.c', 'volumes.c',
  dependencies: base_dep)
# Formats of other programs, which the configuration does not use.
guest_core_formats = static_library('guest-core-formats', 'ceph_keyring.c', 'efi_vars.c', 'ovf.c', dependencies: base_dep)
# QEMU's command line is built from the configuration, which knows nothing of it.
guest_core_command = static_library('guest-core-command',
  'backing_node.c', 'rehearsal.c',
  'block_address.c', 'cpu_features.c', 'cpu_model.c', 'plug.c', 'qemu_args.c', 'qemu_arm.c', 'qemu_cpu.c',
  'qemu_devices.c', 'qemu_disks.c', 'qemu_display.c', 'qemu_firmware.c', 'qemu_net.c',
  'tracking_name.c',
  dependencies: base_dep)
guest_core_dep = declare_dependency(link_with: [guest_core_command, guest_core_formats, guest_core], dependencies: base_dep)
pure += [guest_core, guest_core_formats, guest_core_command]
