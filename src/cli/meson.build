yaml_dep = dependency('yaml-0.1')
# Rows of a command stand in its own file; its program is listed in commands.c.
cli = static_library('cli',
  'cli.c', 'command.c', 'commands.c', 'complete.c', 'docs.c', 'file_restore.c', 'follow.c', 'ha_insight.c', 'ha_manager.c', 'help.c', 'hint.c', 'man.c', 'man_text.c', 'options.c',
  'output.c', 'pve_firewall.c', 'pvecm.c', 'pvenode.c', 'pvesh.c', 'pvesm.c', 'pvesr.c', 'pveum.c', 'pveversion.c', 'qm.c', 'revisions.c', 'rolling_update.c', 'session.c', 'table.c', 'types.c', 'vzdump.c', 'yaml.c',
  'activity.c', 'node_lines.c', 'preflight.c', 'shutdown.c', 'evidence.c', 'verdict.c',
  dependencies: [api_dep, http_dep, yaml_dep])
cli_dep = declare_dependency(link_with: cli, dependencies: [api_dep, http_dep])
