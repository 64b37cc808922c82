quorate_sim = meson.project_build_root() / 'quorate-sim'
foreach what : ['own', 'shared', 'rules', 'fence']
  test('stories-' + what, find_program('run'), args: [quorate_sim, what], suite: 'sim', timeout: 120)
endforeach
test('stories-events', find_program('events'), args: [quorate_sim], suite: 'sim', timeout: 120)
