base = static_library('base',
  'data_history.c', 'data_position.c', 'disk_history.c', 'error.c', 'error_json.c', 'flow.c', 'hash.c', 'ip.c', 'image_address.c', 'json.c', 'json_read.c', 'json_write.c', 'node_condition.c', 'presence.c', 'property_string.c', 'random.c', 'ranges.c', 'regex_cache.c', 'round_trip.c', 'section_config.c', 'section_syntax.c', 'numbers.c', 'sorted.c', 'string_list.c', 'text_lines.c', 'wire.c',
  'datacenter_cfg.c', 'datacenter_good.c', 'format_version.c', 'network_fs.c', 'schema.c', 'shared_record.c',
  'cfs_generation.c', 'json_fields.c', 'section_fault.c', 'key.c', 'shorten.c', 'spelling.c', 'text_encoding.c',
  dependencies: [glib_dep, json_dep])
base_dep = declare_dependency(link_with: base, dependencies: [glib_dep, json_dep])
pure += base
