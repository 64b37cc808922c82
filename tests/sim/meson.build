quorate_sim = meson.project_build_root() / 'quorate-sim'
test('sim-ha', find_program('ha-fuzz'), args: [quorate_sim, '200'], suite: 'sim', timeout: 900)
test('sim-ha-exhaustive', find_program('ha-exhaustive'), args: [quorate_sim, '96'], suite: 'sim', timeout: 600)
test('sim-ha-mutants-match', find_program('ha-mutants'), args: ['--check'], suite: 'sim', timeout: 120)
# Histories of the filesystem's core with all faults; the seeds are fixed, so a failure repeats.
test('sim-cfs', find_program('cfs-seeds'), args: [quorate_sim, '40'], suite: 'sim', timeout: 900)
test('sim-cfs-mutants-match', find_program('cfs-mutants'), args: ['--check'], suite: 'sim', timeout: 120)
test('sim-volume-mutants-match', find_program('volume-mutants'), args: ['--check'], suite: 'sim', protocol: 'tap')
# More histories than fit into `make check`.
test('more-sim-ha', find_program('ha-fuzz'), args: [quorate_sim], suite: 'lab-more', timeout: 900)
test('more-sim-ha-exhaustive', find_program('ha-exhaustive'), args: [quorate_sim], suite: 'lab-more', timeout: 600)
test('more-sim-cfs', find_program('cfs-seeds'), args: [quorate_sim, '400'], suite: 'lab-more', timeout: 900)
test('soak-sim-cfs', find_program('cfs-seeds'), args: [quorate_sim, '10000'], suite: 'soak', timeout: 3 * 3600)
