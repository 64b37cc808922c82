# With -Dreach=true, every function of a C file in src/ marks itself in the map of the test that runs it: tools/reach.
reach_dep = declare_dependency(
  link_with: static_library('reach', 'mark.c'),
  compile_args: ['-finstrument-functions', '-finstrument-functions-exclude-file-list=.h,../tests/',
    '-finstrument-functions-exclude-function-list=glib_auto'],
  link_args: '-Wl,--build-id')
