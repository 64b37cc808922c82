guest_layers += static_library('guest-device',
  'agent.c', 'cloudinit.c', 'cpu.c', 'devices.c', 'efi_keys.c', 'facts.c', 'firmware.c', 'folders.c', 'hardware.c',
  'hook.c', 'hook_script.c',
  'pci.c', 'pci_device.c', 'port_check.c', 'port_filter.c', 'port_keeper.c', 'port_record.c', 'port_repair.c',
  'port_rules.c', 'ports.c', 'reconnect.c', 'resources.c', 'tpm.c',
  dependencies: guest_deps)
