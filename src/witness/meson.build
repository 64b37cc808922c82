# The client, for cfsd and commands.
witness_deps = [sys_dep, cluster_pki_dep]
witness = static_library('witness', 'client.c', dependencies: witness_deps)
witness_dep = declare_dependency(link_with: witness, dependencies: witness_deps)

# The server. Of the floors below it takes single objects: their libraries would bring GIO along.
witness_is_static = get_option('b_sanitize') == 'none'
witness_sources = ['desk.c', 'main.c', 'server.c', 'store.c', 'tls.c']
witness_link_args = []
witness_libraries = []
foreach name : ['glib-2.0', 'jansson', 'openssl']
  witness_libraries += dependency(name, static: witness_is_static)
endforeach
if witness_is_static
  witness_sources += 'no_lookups.c'
  witness_link_args += ['-static-pie', '-Wl,--gc-sections']
  foreach name : ['dlopen', 'getaddrinfo', 'gethostbyname', 'getpwnam_r', 'getpwuid', 'getpwuid_r']
    witness_link_args += '-Wl,--wrap=' + name
  endforeach
endif
witness_server = static_library('witness-server', witness_sources, dependencies: witness_libraries,
  objects: [
    base.extract_objects('error.c', 'text_lines.c'), witness_core.extract_objects('register.c'),
    sys.extract_objects('clock.c', 'file.c', 'log.c', 'loop.c', 'service_notify.c'),
  ])
witness_server_dep = declare_dependency(link_whole: witness_server, link_args: witness_link_args,
  dependencies: witness_libraries)
