#pragma once

/* The storage.cfg that this process has read last, for code that must not read /etc/pve. */

/** storage_remember_config: called by storage_set_read(). @text: (nullable) */
void storage_remember_config(const char *text);

/** storage_remembered_config: (transfer full): NULL if this process has read none */
char *storage_remembered_config(void);
