project('quorate', 'c',
  version: '0.5.0',
  meson_version: '>= 1.0.0',
  default_options: [
    # Units, and what the programs look for on a host, are where a package puts them.
    'prefix=/usr',
    # C23, by the name that Debian 12's Meson knows.
    'c_std=gnu2x', 'warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false',
  ])

fs = import('fs')
cc = meson.get_compiler('c')
if cc.get_id() != 'gcc' or cc.version().version_compare('< 16')
  error('Quorate needs GCC 16 or later, but the compiler is @0@ @1@. Put GCC 16 first in PATH as cc.'.format(cc.get_id(), cc.version()))
endif

# -iquote: "sys/file.h" is ours, <sys/file.h> the system's. The path is relative, so that a compiler cache serves several checkouts.
source_directory = run_command('realpath', '--relative-to', meson.project_build_root(), meson.project_source_root() / 'src', check: true)
project_args = [
  '-iquote', source_directory.stdout().strip(),
  '-D_GNU_SOURCE', '-DG_LOG_DOMAIN="quorate"',
  # The API is GLib 2.74 (Debian 12): newer calls fail to compile, older ones do not warn.
  '-DGLIB_VERSION_MIN_REQUIRED=GLIB_VERSION_2_74', '-DGLIB_VERSION_MAX_ALLOWED=GLIB_VERSION_2_74',
  '-Wno-unused-parameter', '-Wno-missing-field-initializers', '-Wno-sign-compare',
  '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wshadow', '-Wvla', '-Wundef',
  '-Wformat=2', '-Wno-format-nonliteral', '-Wpointer-arith', '-Wwrite-strings',
  '-fno-strict-aliasing',
  # Otherwise `= {0}` clears only the first member of a union, and padding may carry stack contents into a message.
  '-fzero-init-padding-bits=all',
]
# The parts of -fhardened. That option itself leaves parts out beside -fPIC, Debian's flags and Meson's linker options.
project_args += ['-fstack-protector-strong', '-fstack-clash-protection', '-ftrivial-auto-var-init=zero']
project_args += host_machine.cpu_family() == 'x86_64' ? ['-fcf-protection=full'] : []
# Fortified calls need the optimizer, and would bypass the sanitizers' own versions of these functions.
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  project_args += ['-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3']
endif
add_project_arguments(project_args, language: 'c')
add_project_link_arguments('-Wl,-z,relro,-z,now', language: 'c')

glib_dep = [dependency('glib-2.0', version: '>= 2.74'), dependency('gobject-2.0')]
gio_dep = [dependency('gio-2.0'), dependency('gio-unix-2.0')]
json_dep = dependency('json-glib-1.0')

subdir('tools/pch')
glib_dep += pch_dep
if get_option('reach')
  subdir('tools/reach.d')
  glib_dep += reach_dep
endif

check_layers = find_program('tools/check-layers')
check_pure = find_program('tools/check-pure')
check_floors = find_program('tools/check-floors')

# src/programs fills these two; the programs land directly in the build folder,
# which is all of PATH that a lab host needs.
programs = {}
command_links = []
subdir('src')

lab_disk = shared_module('lab-disk', 'src/lab/slow_disk_preload.c', name_prefix: '',
  include_directories: 'src', override_options: ['b_sanitize=none'])
lab_timer = shared_module('lab-timer', 'src/lab/timer_preload.c', name_prefix: '', override_options: ['b_sanitize=none'])
# The lab runs the programs that lie beside it, and reads its scripts from lab-data there.
lab_data = custom_target('lab-data', output: 'lab-data',
  input: ['src/lab/leftovers.sh', 'packaging/pam/proxmox-ve-auth', 'tools/demo', 'tools/probe',
    'tools/guest/mkguest', 'tools/guest/beat.c', 'tools/guest/init', lab_disk, lab_timer],
  command: ['sh', '-ec', 'rm -rf "$0"; mkdir "$0"; cp "$@" "$0"', '@OUTPUT@', '@INPUT@'])
lab_clock = shared_module('lab-clock', 'src/lab/clock_preload.c', name_prefix: '',
  include_directories: 'src', override_options: ['b_sanitize=none'])
built = {}
foreach name, parts : programs
  built += { name: executable(name, parts['sources'], dependencies: parts['dependencies'],
    link_depends: name == 'quorate-lab' ? [lab_data, lab_clock] : [],
    install: not name.endswith('lab'),
    install_dir: name in ['quorate', 'quorate-sim'] ? get_option('bindir') : get_option('libexecdir') / 'quorate') }
endforeach
lab_targets = []
foreach name, program : built
  lab_targets += name == 'quorate-sim' ? [] : [program]
endforeach
if 'quorate' in programs
  foreach link : command_links
    lab_targets += custom_target('link-' + link, output: link, command: ['ln', '-sfn', 'quorate', '@OUTPUT@'],
      build_by_default: true)
    install_symlink(link, pointing_to: 'quorate', install_dir: get_option('bindir'))
  endforeach
  # Proxmox VE has these in /usr/sbin, and clients run them by that path.
  foreach link : ['ha-manager', 'pve-firewall', 'pvesm', 'pveum', 'qm', 'qmrestore']
    install_symlink(link, pointing_to: get_option('prefix') / get_option('bindir') / 'quorate',
      install_dir: get_option('sbindir'))
  endforeach
  pages = []
  foreach link : command_links
    pages += link + '.1'
  endforeach
  custom_target('man', output: pages, command: [built['quorate'], 'docs', '--man', '@OUTDIR@'],
    install: true, install_dir: get_option('mandir') / 'man1')
endif

# What `make demo` builds.
alias_target('lab-programs', lab_targets)

# The web console, served by quorate-proxyd from beside it. Without Node everything else is built.
node = find_program('node', version: '>= 26', required: false)
npm = find_program('npm', required: false)
if node.found() and npm.found()
  custom_target('www', output: 'www', depfile: 'www.d', command: [find_program('ui/build'), '@OUTPUT@', '@DEPFILE@'],
    depend_files: ['ui/package-lock.json', 'ui/build.mjs', 'ui/src/index.html', 'ui/src/console.html', 'ui/src/favicon.svg',
      'ui/manual.mjs', 'ui/src/manual.html'],
    build_by_default: true, install: true, install_dir: get_option('datadir') / 'quorate')
else
  warning('The web console is not built: it needs Node.js 26 or later, with npm')
endif

meson.add_install_script('packaging/install-lab', get_option('bindir'), get_option('libexecdir'), programs.keys(), command_links)

subdir('packaging')
if get_option('tests')
  subdir('tests')
endif
