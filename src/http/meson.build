http_deps = [api_dep, access_dep, cluster_pki_dep]
http = static_library('http',
  'addresses.c', 'allocation.c', 'answer.c', 'apid.c', 'call.c', 'callers.c', 'certificate.c', 'connection.c', 'credentials.c', 'download.c', 'events.c', 'files.c', 'form.c', 'forward.c', 'gzip.c', 'html.c',
  'head.c', 'identity.c', 'kept.c', 'key_upkeep.c', 'multipart.c', 'proxy.c', 'rejoin.c', 'reply.c', 'request.c', 'seen.c', 'server.c', 'session_upkeep.c', 'settings.c', 'shared.c', 'splice.c', 'tls_priority.c', 'upgrade.c', 'upload.c', 'upstream.c', 'websocket.c',
  dependencies: http_deps)
http_dep = declare_dependency(link_with: http, dependencies: http_deps)
