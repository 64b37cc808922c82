notify_core = static_library('notify-core',
  'batch.c', 'conditions.c', 'config.c', 'event.c', 'ha_notice.c', 'keys.c', 'ledger.c', 'mail.c', 'matcher.c', 'planned_work.c',
  'reach.c', 'request.c', 'template.c', 'template_value.c',
  dependencies: base_dep)
notify_core_dep = declare_dependency(link_with: notify_core, dependencies: base_dep)
pure += notify_core
