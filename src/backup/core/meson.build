backup_core = static_library('backup-core',
  'age.c', 'arrivals.c', 'job_state.c', 'progress.c', 'recovery.c',
  'selection.c', 'vma_header.c', 'vma_reader.c', 'vma_writer.c',
  dependencies: base_dep)
backup_core_dep = declare_dependency(link_with: backup_core, dependencies: base_dep)
pure += backup_core
