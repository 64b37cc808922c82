test('stats', executable('test-stats', 'test_figures.c', kwargs: test_build, dependencies: stats_dep), protocol: 'tap')
test('stats-timeline', executable('test-stats-timeline', 'test_timeline.c', kwargs: test_build, dependencies: stats_dep), suite: 'unit', protocol: 'tap')
