# It has few dependencies, so that quorate-watchdogd carries nothing that it does not need.
ha_watchdog = static_library('ha-watchdog',
  'watchdog_client.c', 'watchdog_device.c', 'watchdog_holder.c', 'watchdog_measure.c', 'watchdog_server.c',
  dependencies: [base_dep, ha_core_dep, sys_dep])
ha_watchdog_dep = declare_dependency(link_with: ha_watchdog, dependencies: [base_dep, ha_core_dep, sys_dep])
ha_layers = [ha_watchdog]
