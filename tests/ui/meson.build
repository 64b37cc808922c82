# The web console: pure parts, words and types at once, journeys in a browser against a real cluster.
if node.found() and npm.found()
  ui_env = environment({'UI': meson.project_source_root() / 'ui', 'BUILD': meson.project_build_root()})
  test('ui-units', find_program('units'), suite: 'ui', env: ui_env, protocol: 'tap')
  test('ui-types', find_program('types'), suite: 'ui', env: ui_env, protocol: 'tap', timeout: 300)
  test('ui-journeys', find_program('journeys'), args: ['journeys.browser.ts'], suite: 'lab', env: ui_env,
    is_parallel: false, priority: -1, timeout: 900)
  # `make check-more`
  ui_more = {
    'ui-tutorial': ['tutorial.browser.ts', '3', '--no-cluster', '--storage', 'zfs'],
    'ui-admin': ['admin.browser.ts', '3', '--no-cluster', '--storage', 'zfs'],
    'ui-updates': ['updates.browser.ts'],
    'ui-grace': ['grace.browser.ts', '3', '--profile', 'steady'],
    'ui-config-history': ['config-history.browser.ts', '1'],
    'ui-file-restore': ['file-restore.browser.ts', '1'],
    'ui-stale': ['stale.browser.ts', '2', '--profile', 'steady'],
    'ui-preflight': ['preflight.browser.ts', '3', '--profile', 'steady'],
    'ui-protect': ['protect.browser.ts', '3', '--profile', 'steady'],
    'ui-rooms': ['rooms.browser.ts', '3', '--profile', 'steady'],
    'ui-verdict': ['verdict.browser.ts', '3', '--profile', 'steady'],
    'ui-layout': ['layout.browser.ts', '2', '--profile', 'steady'],
    'ui-copies': ['copies.browser.ts', '2', '--profile', 'steady'],
  }
  foreach name, words : ui_more
    test(name, find_program('journeys'), args: words, suite: 'lab-more', env: ui_env, is_parallel: false, timeout: 900)
  endforeach
  # The others in `make soak`, the gate's too: each file on a lab of its own.
  ui_soak = {
    'soak-ui': ['journeys.browser.ts'],
    'soak-ui-pages': ['more.browser.ts'],
    'soak-ui-night': ['night.browser.ts'],
    'soak-ui-timeline': ['timeline.browser.ts'],
    'soak-ui-times': ['times.browser.ts', '2'],
    'soak-ui-notifications': ['notifications.browser.ts'],
    'soak-ui-backup': ['backup.browser.ts', '1'],
    'soak-ui-live-restore': ['live-restore.browser.ts', '1'],
    'soak-ui-sdn': ['sdn.browser.ts', '1'],
    'soak-ui-week': ['week.browser.ts'],
    'soak-ui-trouble': ['trouble.browser.ts', '3', '--storage', 'shared,nfs'],
    'soak-ui-placement': ['placement.browser.ts'],
    'soak-ui-careless': ['careless.browser.ts'],
    'soak-ui-chores': ['chores.browser.ts'],
    'soak-ui-cluster': ['cluster.browser.ts', '2', '--no-cluster'],
    'soak-ui-firewall': ['firewall.browser.ts', '2', '--profile', 'steady'],
    'soak-ui-passkeys': ['passkeys.browser.ts'],
    'soak-ui-keyboard': ['keyboard.browser.ts'],
    'soak-ui-scale': ['scale.browser.ts'],
    'soak-ui-sleep': ['sleep.browser.ts'],
  }
  foreach name, words : ui_soak
    test(name, find_program('journeys'), args: words, suite: 'soak', env: ui_env, is_parallel: false, timeout: 3600)
  endforeach
endif
