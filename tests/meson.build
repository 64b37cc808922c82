# Unit tests mirror src/: tests/unit/base/test_json.c tests src/base/json.c.
# Each folder with tests adds itself here; a test is one executable that prints TAP.
test_env = environment()
test_env.set('G_DEBUG', 'fatal-criticals')
test_env.set('QUORATE_SOURCE', meson.project_source_root())

# A test's own code takes longer to optimize and link than to run. The libraries under test are the product's.
# GCC uses the precompiled header only with the x86 options that its -O2 implies.
x86_args = host_machine.cpu_family() == 'x86_64' ? ['-munroll-only-small-loops', '-mvzeroupper'] : []
test_build = {
  'c_args': get_option('optimization') == '2' ? ['-Og'] + x86_args : [],
  'link_args': get_option('b_sanitize') == 'none' ? cc.get_supported_link_arguments('-fuse-ld=gold') : [],
}

# test(NAME, if_allowed, args: [NEED, EXECUTABLE]) is skipped where tools/probe does not find NEED.
if_allowed = find_program('needs')

unit_folders = [
  'witness', 'witness/core',
  'backup/core', 'backup', 'validate',
  'base', 'sys', 'cfs/core', 'cfs', 'ha/core', 'ha', 'sim', 'guest', 'replication/core', 'replication', 'network/core', 'firewall', 'view', 'monitor', 'stats', 'storage', 'cluster',
  'needs', 'netdev', 'sdn', 'notify', 'access', 'task', 'console', 'ops', 'api', 'http', 'cli', 'lab',
  'history', 'setup', 'host', 'activity', 'runner',
]
foreach folder : unit_folders
  if fs.exists('unit' / folder / 'meson.build')
    subdir('unit' / folder)
  endif
endforeach

subdir('golden')
subdir('scenarios')
subdir('sim')
subdir('fuzz')
subdir('lab')
subdir('host')
subdir('ui')

test('tools', find_program('house/test-tools'), suite: 'house', protocol: 'tap')
test('tidy', find_program('../tools/tidy'), args: [meson.project_source_root()], suite: 'house', timeout: 120)
test('reference', find_program('house/test-reference'), suite: 'house', protocol: 'tap',
  args: [meson.project_build_root() / 'quorate', meson.project_source_root()])
test('torture-methods', find_program('torture/test-methods'), suite: 'house', protocol: 'tap')
test('torture-predictions', find_program('torture/test-predictions'), suite: 'house', protocol: 'tap')
test('torture-preflights', find_program('torture/test-preflights'), suite: 'house', protocol: 'tap')
test('torture-availability', find_program('torture/test-availability'), suite: 'house', protocol: 'tap')
test('alerts', find_program('house/test-alerts'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()], timeout: 120)
test('newest-copy', find_program('house/test-newest-copy'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('deletion-gate', find_program('house/test-deletion-gate'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('threads', find_program('house/test-threads'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('error-reasons', find_program('house/test-error-reasons'), suite: 'house', args: [meson.project_source_root()])
test('citations', find_program('house/test-citations'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('intended', find_program('house/test-intended'), suite: 'house')
test('release', find_program('house/test-release'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('repository', find_program('house/test-repository'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()], timeout: 120)
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  hardened = []
  foreach name, program : built
    hardened += program
  endforeach
  test('hardening', find_program('house/test-hardening'), suite: 'house', protocol: 'tap', args: hardened)
endif
test('check', find_program('house/test-check'), suite: 'house', timeout: 120)
test('changed', find_program('house/test-changed'), suite: 'house', timeout: 120)
test('shards', find_program('house/test-shards'), suite: 'house', args: [meson.project_build_root()], timeout: 120)
test('guide', find_program('house/test-guide'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()])
test('findings', find_program('house/test-findings'), suite: 'house', protocol: 'tap')
test('guide-tests', find_program('house/test-guide-tests'), suite: 'house', protocol: 'tap', args: [meson.project_build_root()], timeout: 120)
test('manual', find_program('house/test-manual'), suite: 'house', protocol: 'tap', args: [meson.project_source_root()], timeout: 120)
test('published', find_program('house/test-published'), suite: 'house', protocol: 'tap',
  args: [meson.project_build_root() / 'quorate', meson.project_source_root()])

# `make lint`
test('lint', find_program('../tools/lint'), args: [meson.project_build_root()], suite: 'lint', timeout: 3600)
test('format', find_program('../tools/tidy'), args: [meson.project_source_root(), '--format'], suite: 'lint', timeout: 600)
test('linters', find_program('house/test-lint'), suite: 'lint', protocol: 'tap', timeout: 1800)
