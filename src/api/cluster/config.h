#pragma once
#include "api/method.h"

/* Forming, joining and looking at the cluster: /cluster/config, /cluster/status, and pvecm's own.
 */
extern const ApiMethod api_cluster_config_create, api_cluster_config_totem,
    api_cluster_config_nodes, api_cluster_config_apiversion, api_cluster_config_join_info;
extern const ApiMethod api_cluster_config_add_node, api_cluster_config_token_join,
    api_cluster_config_join_conf, api_cluster_config_join_undo, api_cluster_config_delete_node;
extern const ApiMethod api_cluster_config_join, api_pvecm_add, api_pvecm_leave,
    api_cluster_config_leave;
extern const ApiMethod api_cluster_config_qdevice, api_pvecm_qdevice_setup,
    api_pvecm_qdevice_remove, api_pvecm_recover, api_pvecm_import, api_node_copy_position,
    api_node_moved_disks;
extern const ApiMethod api_cluster_links, api_nodes_addresses, api_nodes_corosync_conf,
    api_cluster_config_sealed_conf, api_cluster_config_take_conf, api_pvecm_add_link;
extern const ApiMethod api_cluster_config_add_link, api_cluster_config_qdevice_setup,
    api_cluster_config_qdevice_remove;
extern const ApiMethod api_cluster_status, api_pvecm_status, api_pvecm_nodes, api_pvecm_expected;
extern const ApiMethod api_pvecm_token, api_pvecm_keygen, api_pvecm_updatecerts,
    api_pvecm_config_check, api_pvecm_mtunnel;

extern const ApiMethod *const api_cluster_config_methods[];
