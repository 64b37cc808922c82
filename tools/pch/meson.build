# One precompiled header for the whole project. Meson's c_pch would compile one for each target, which costs a small
# library or a test more than it saves. GCC uses it only if these flags agree with a file's, and warns if they do not.
pch_dep = declare_dependency()
if get_option('b_pch') and not get_option('b_pie')
  pch_args = ['-fPIC', '-pthread']
  pch_args += run_command('pkg-config', '--cflags', 'gio-2.0', 'json-glib-1.0', check: true).stdout().split()
  meson_args = ['-D_FILE_OFFSET_BITS=64', '-std=' + get_option('c_std')]
  meson_args += get_option('optimization') == 'plain' ? [] : ['-O' + get_option('optimization')]
  meson_args += get_option('debug') ? ['-g'] : []
  meson_args += get_option('b_sanitize') == 'none' ? [] : ['-fsanitize=' + get_option('b_sanitize')]
  compiled = custom_target('libraries.h.gch', input: 'libraries.h', output: 'libraries.h.gch', depfile: 'libraries.d',
    command: [cc.cmd_array(), meson_args, project_args, get_option('c_args'), pch_args,
      '-MD', '-MQ', '@OUTPUT@', '-MF', '@DEPFILE@', '-c', '@INPUT@', '-o', '@OUTPUT@'])
  pch_dep = declare_dependency(sources: compiled, include_directories: '.',
    compile_args: [pch_args, '-includelibraries.h', '-Wno-error=invalid-pch'])
endif
