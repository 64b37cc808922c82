#pragma once

/** monitor_host_conditions_start: starts the thread that publishes this node's conditions
 *  root-space, storage-space, zfs-degraded and no-kvm, and its foreign firewall rules.
 *  It runs as long as the process. */
void monitor_host_conditions_start(const char *program);
