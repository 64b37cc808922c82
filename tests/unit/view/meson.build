test('view', executable('test-view', 'test_rows.c', 'test_feed.c', kwargs: test_build, dependencies: view_dep),
  suite: 'unit', protocol: 'tap')
