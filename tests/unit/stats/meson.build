test('stats', executable('test-stats', 'test_figures.c', dependencies: stats_dep), protocol: 'tap')
test('stats-timeline', executable('test-stats-timeline', 'test_timeline.c', dependencies: stats_dep), suite: 'unit', protocol: 'tap')
