ha_core_dep = declare_dependency(link_with: ha_core_layers, dependencies: [base_dep, monitor_core_dep, operation_core_dep])
pure += ha_core_layers
