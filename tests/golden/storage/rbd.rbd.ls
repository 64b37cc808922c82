["vm-100-disk-0","base-900-disk-0"]
