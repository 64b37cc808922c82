ha_layers += static_library('ha',
  'beacon.c', 'crm_socket.c', 'decisions.c', 'fence_run.c', 'health.c', 'probe_path.c', 'host.c', 'host_commit.c', 'host_lease.c', 'host_power.c',
  'host_read.c', 'host_renew.c', 'host_times.c', 'jobs.c', 'journal.c', 'keeper.c', 'lease_thread.c', 'lrm_socket.c', 'notice.c', 'outage_risks.c',
  'planned_outage.c', 'readiness.c',
  dependencies: ha_deps)
ha_protect_plan = static_library('ha-protect-plan', 'protect_plan.c', link_with: ha_layers, dependencies: [ha_core_dep, needs_dep])
pure += ha_protect_plan
ha_dep = declare_dependency(link_with: [ha_protect_plan, ha_layers], dependencies: ha_deps)
layered += { 'ha': ha_core_layers + ha_layers + [ha_protect_plan] }
