sdn_core = static_library('sdn-core',
  'config.c', 'config_json.c', 'filter.c', 'forward_guard.c', 'host.c', 'ipam.c', 'name.c', 'plan.c', 'plan_devices.c', 'plan_frr.c',
  'plan_services.c', 'plan_text.c', 'schema.c', 'status.c', 'steps.c', 'validate.c',
  dependencies: base_dep)
sdn_core_dep = declare_dependency(link_with: sdn_core, dependencies: base_dep)
pure += sdn_core
