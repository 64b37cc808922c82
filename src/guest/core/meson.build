guest_core = static_library('guest-core',
  'balloon.c', 'block_address.c', 'clone.c', 'cloudinit.c', 'config.c', 'config_parse.c', 'config_write.c', 'drive.c', 'machine.c', 'mapping.c', 'migration.c', 'migration_progress.c', 'pending.c', 'plug.c', 'properties.c', 'qemu_args.c', 'qemu_arm.c', 'qemu_cpu.c', 'qemu_devices.c', 'qemu_disks.c',
  'qemu_display.c', 'qemu_firmware.c', 'qemu_net.c', 'references.c', 'round_trip.c', 'schema.c', 'shell_split.c', 'snapshot.c', 'tags.c', 'volumes.c',
  'cpu_features.c', 'cpu_model.c', 'efi_vars.c', 'empty_value.c', 'no_effect.c', 'node_config.c', 'ovf.c',
  dependencies: base_dep)
guest_core_dep = declare_dependency(link_with: guest_core, dependencies: base_dep)
pure += guest_core
