#pragma once
#include "api/method.h"

/* Virtual machines: /nodes/{node}/qemu/…, and what only `qm` has. */
extern const ApiMethod api_qemu_list;
extern const ApiMethod api_qemu_create;
extern const ApiMethod api_qemu_destroy;
extern const ApiMethod api_qemu_config;
extern const ApiMethod api_qemu_config_set;   /* at once */
extern const ApiMethod api_qemu_config_async; /* as a task */
extern const ApiMethod api_qemu_pending;
extern const ApiMethod api_qemu_status;
extern const ApiMethod api_qm_status; /* of qm: on this node */
extern const ApiMethod api_qemu_start;
extern const ApiMethod api_qemu_stop;
extern const ApiMethod api_qemu_shutdown;
extern const ApiMethod api_qemu_reboot;
extern const ApiMethod api_qemu_reset;
extern const ApiMethod api_qemu_suspend;
extern const ApiMethod api_qemu_resume;
extern const ApiMethod api_qemu_monitor;
extern const ApiMethod api_qemu_showcmd;
extern const ApiMethod api_qemu_unlock;
extern const ApiMethod api_qemu_recover;
extern const ApiMethod api_qemu_migrate;
extern const ApiMethod api_qemu_migrate_check;
extern const ApiMethod api_qemu_placement;
extern const ApiMethod api_qemu_incoming; /* between nodes */
extern const ApiMethod api_qemu_incoming_bitmaps;
extern const ApiMethod api_qemu_incoming_connections; /* between nodes */
extern const ApiMethod api_qemu_incoming_state;       /* between nodes */

extern const ApiMethod api_qemu_sendkey;
extern const ApiMethod api_qm_monitor; /* of qm, at a terminal */
extern const ApiMethod api_qm_wait;
extern const ApiMethod api_qm_cleanup;
extern const ApiMethod api_qm_nbdstop;
extern const ApiMethod api_qm_terminal;
extern const ApiMethod api_qm_vncproxy;
extern const ApiMethod api_qm_guest_exec;
extern const ApiMethod api_qm_guest_passwd;
extern const ApiMethod api_qemu_cloudinit_pending;
extern const ApiMethod api_qemu_cloudinit_update;
extern const ApiMethod api_qemu_cloudinit_dump;
extern const ApiMethod api_qemu_clone;
extern const ApiMethod api_qemu_template;
extern const ApiMethod api_qemu_import;
extern const ApiMethod api_qemu_resize;
extern const ApiMethod api_qemu_accept_disk;
extern const ApiMethod api_qemu_move_disk;
extern const ApiMethod api_qemu_unlink;
extern const ApiMethod api_qemu_rescan;
extern const ApiMethod api_qemu_snapshots;
extern const ApiMethod api_qemu_snapshot;
extern const ApiMethod api_qemu_snapshot_delete;
extern const ApiMethod api_qemu_rollback;
extern const ApiMethod api_qemu_agent; /* any command by name */
extern const ApiMethod api_qemu_agent_exec;
extern const ApiMethod api_qemu_agent_exec_status;
extern const ApiMethod api_qemu_agent_password;

extern const ApiMethod *const api_qemu_methods[];
extern const ApiMethod *const api_qemu_agent_methods[];
extern const ApiMethod *const api_qemu_snapshot_methods[];
extern const ApiMethod *const api_qemu_disk_methods[];
extern const ApiMethod *const api_qemu_clone_methods[];
extern const ApiMethod *const api_qemu_cloudinit_methods[];
extern const ApiMethod *const api_qemu_shell_methods[];
