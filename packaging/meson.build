units = 'lib' / 'systemd' / 'system'
foreach name : ['apid', 'cfsd', 'crmd', 'guests', 'lrmd', 'netd', 'proxyd', 'schedd', 'watchdogd', 'witnessd']
  install_data('systemd' / 'quorate-' + name + '.service', install_dir: units)
endforeach
install_data('systemd/corosync.service.d/quorate.conf', install_dir: units / 'corosync.service.d')
install_data('systemd/wait-for-lrm', install_dir: get_option('libexecdir') / 'quorate', install_mode: 'rwxr-xr-x')
install_data('sysusers.conf', rename: 'quorate.conf', install_dir: 'lib/sysusers.d')
install_data('sysusers-witness.conf', rename: 'quorate-witness.conf', install_dir: 'lib/sysusers.d')
install_data('tmpfiles.conf', rename: 'quorate.conf', install_dir: 'lib/tmpfiles.d')
install_data('udev/59-quorate-disks.rules', install_dir: 'lib/udev/rules.d')

install_data('pam/proxmox-ve-auth', install_dir: get_option('sysconfdir') / 'pam.d')
install_data('network/quorate-vlans', install_dir: get_option('sysconfdir') / 'network' / 'if-up.d', install_mode: 'rwxr-xr-x')
foreach phase : ['pre-up', 'up', 'post-down'] # the name sorts before the hooks of bridge-utils and ifenslave
  install_data('network/quorate-devices', rename: '00-quorate-devices', install_mode: 'rwxr-xr-x',
    install_dir: get_option('sysconfdir') / 'network' / 'if-' + phase + '.d')
endforeach
install_data('quorate.conf', install_dir: get_option('sysconfdir') / 'quorate')
install_data('multipath/quorate.conf', install_dir: get_option('sysconfdir') / 'multipath' / 'conf.d')
install_data('logrotate', rename: 'quorate', install_dir: get_option('sysconfdir') / 'logrotate.d')
install_data('prometheus/quorate.rules.yml', install_dir: get_option('datadir') / 'quorate' / 'prometheus')
install_data('softdog/modules-load.conf', 'softdog/sysctl.conf',
  install_dir: get_option('datadir') / 'quorate' / 'softdog')
install_data('ipmi/modules-load.conf', 'ipmi/modprobe.conf', install_dir: get_option('datadir') / 'quorate' / 'ipmi')
# People call it by hand: 'quorate-witnessd setup ADDRESS'.
install_symlink('quorate-witnessd', pointing_to: get_option('prefix') / get_option('libexecdir') / 'quorate' / 'quorate-witnessd',
  install_dir: get_option('sbindir'))

# Messages and quorate(1) name this directory.
install_subdir('../docs', strip_directory: true, install_dir: get_option('datadir') / 'doc' / 'quorate')

install_man('man/quorate.1', 'man/quorate-sim.1', 'man/quorate-cfsd.8', 'man/quorate-lab.8', 'man/quorate-witnessd.8') # those of the commands are made from their tables

completions = get_option('datadir') / 'bash-completion' / 'completions'
install_data('completions/quorate', install_dir: completions)
foreach link : command_links
  install_symlink(link, pointing_to: 'quorate', install_dir: completions)
endforeach
