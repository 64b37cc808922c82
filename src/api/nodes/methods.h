#pragma once
#include "api/method.h"

/* Nodes: the list, one node's figures. */
extern const ApiMethod api_nodes_list;
extern const ApiMethod api_nodes_index;
extern const ApiMethod api_nodes_status;
extern const ApiMethod api_nodes_time;

/* system.c */
extern const ApiMethod api_nodes_command;
extern const ApiMethod api_nodes_lxc;

/* services.c */
extern const ApiMethod api_nodes_services;
extern const ApiMethod api_nodes_service_index;
extern const ApiMethod api_nodes_service_state;
extern const ApiMethod api_nodes_service_start;
extern const ApiMethod api_nodes_service_stop;
extern const ApiMethod api_nodes_service_restart;
extern const ApiMethod api_nodes_service_reload;

/* log.c */
extern const ApiMethod api_nodes_syslog;
extern const ApiMethod api_nodes_journal;

/* network.c */
extern const ApiMethod api_nodes_network;
extern const ApiMethod api_nodes_network_read;
extern const ApiMethod api_nodes_network_create;
extern const ApiMethod api_nodes_network_update;
extern const ApiMethod api_nodes_network_delete;
extern const ApiMethod api_nodes_network_revert;

/* network_apply.c */
extern const ApiMethod api_nodes_network_reload;

/* host.c */
extern const ApiMethod api_nodes_dns;
extern const ApiMethod api_nodes_set_dns;
extern const ApiMethod api_nodes_hosts;
extern const ApiMethod api_nodes_set_hosts;
extern const ApiMethod api_nodes_set_time;
extern const ApiMethod api_nodes_subscription;

/* capabilities.c */
extern const ApiMethod api_nodes_capabilities;
extern const ApiMethod api_nodes_capabilities_qemu;
extern const ApiMethod api_nodes_capabilities_cpu;
extern const ApiMethod api_nodes_capabilities_flags;
extern const ApiMethod api_nodes_capabilities_machines;

/* certificates.c */
extern const ApiMethod api_nodes_certificates_info;
extern const ApiMethod api_nodes_certificates_upload;
extern const ApiMethod api_nodes_certificates_delete;

/* config.c */
extern const ApiMethod api_nodes_config;
extern const ApiMethod api_nodes_set_config;

extern const ApiMethod *const api_nodes_methods[];
/* /nodes/{node}/apt: pending package updates. */
extern const ApiMethod *const api_nodes_apt_methods[];
/* /nodes/{node}/certificates: the node's certificates, and the custom one for port 8006. */
extern const ApiMethod *const api_nodes_certificates_methods[];
/* /nodes/{node}/disks: physical disks, their SMART data, and ZFS pools. */
extern const ApiMethod *const api_nodes_disks_methods[];
