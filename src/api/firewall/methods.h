#pragma once
#include "api/method.h"

/* The firewall of the cluster, of nodes, of VMs and of vnets. */
extern const ApiMethod *const api_firewall_rule_methods[];
extern const ApiMethod *const api_firewall_name_methods[];
extern const ApiMethod *const api_firewall_entry_methods[];
extern const ApiMethod *const api_firewall_option_methods[];
extern const ApiMethod *const api_firewall_status_methods[];
extern const ApiMethod *const api_firewall_simulate_methods[];
extern const ApiMethod *const api_firewall_log_methods[];
extern const ApiMethod *const api_firewall_command_methods[];

/* For pve-firewall. */
extern const ApiMethod api_firewall_confirm, api_firewall_local_status, api_firewall_local_simulate;
extern const ApiMethod api_firewall_compile, api_firewall_localnet;
extern const ApiMethod api_firewall_start, api_firewall_stop, api_firewall_restart;
