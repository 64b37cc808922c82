crypt_dep = cc.find_library('crypt')
lab = static_library('lab',
  'bmc.c', 'cgroup.c', 'cgroup_list.c', 'cluster.c', 'commands.c', 'daemon.c', 'delay.c', 'disk.c', 'enter.c',
  'faults.c', 'fence_agent.c',
  'forward.c', 'guest_image.c', 'hardware.c', 'history.c', 'host.c', 'host_mount.c', 'init.c',
  'init_client.c', 'init_requests.c', 'lab.c', 'leftovers.c', 'machine.c', 'net.c', 'power.c', 'server.c',
  'socket.c', 'status.c', 'system_disk.c', 'up.c', 'watch.c', 'watchdog.c',
  dependencies: [base_dep, sys_dep, gio_dep, crypt_dep])
lab_dep = declare_dependency(link_with: lab, dependencies: [base_dep, sys_dep, crypt_dep])
