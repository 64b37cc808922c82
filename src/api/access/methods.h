#pragma once
#include "access/core/user_cfg.h"
#include "api/section_file.h"

typedef bool (*AccessChange)(ApiCall *call, UserCfg *cfg, const void *args, GError **error);

/* A method that only changes user.cfg. Clients recognize a failure by its prefix,
 * "@action failed: ", which permission and parameter errors do not get. */
typedef struct {
    ApiMethod method;
    const char *action;
    AccessChange change;
} AccessChangeMethod;

/* Logins, users, second factors, roles, permissions. */
extern const ApiMethod api_access_index;
extern const ApiMethod api_access_ticket_get;
extern const ApiMethod api_access_ticket_create;
extern const ApiMethod api_access_ticket_delete;
extern const ApiMethod api_access_vncticket;
extern const ApiMethod api_access_openid_index;
extern const ApiMethod api_access_openid_begin;
extern const ApiMethod api_access_openid_login;
extern const ApiMethod api_access_password;
extern const ApiMethod api_access_permissions;
extern const ApiMethod api_access_greeting; /* in no table: GET /access/ticket of our own page */
extern const ApiSectionFile api_access_realms;
extern const ApiMethod api_access_domain_sync;
extern const ApiMethod api_access_users;
extern const ApiMethod api_access_user_create;
extern const ApiMethod api_access_user_read;
extern const ApiMethod api_access_user_update;
extern const ApiMethod api_access_user_delete;
extern const ApiMethod api_access_tokens;
extern const ApiMethod api_access_token_create;
extern const ApiMethod api_access_token_read;
extern const ApiMethod api_access_token_update;
extern const ApiMethod api_access_token_delete;
extern const ApiMethod api_access_factors;
extern const ApiMethod api_access_user_factors;
extern const ApiMethod api_access_factor_types;
extern const ApiMethod api_access_factor_add;
extern const ApiMethod api_access_factor_read;
extern const ApiMethod api_access_factor_update;
extern const ApiMethod api_access_factor_delete;
extern const ApiMethod api_access_unlock;
extern const ApiMethod api_access_groups;
extern const AccessChangeMethod api_access_group_create;
extern const ApiMethod api_access_group_read;
extern const AccessChangeMethod api_access_group_update;
extern const AccessChangeMethod api_access_group_delete;
extern const ApiMethod api_access_roles;
extern const AccessChangeMethod api_access_role_create;
extern const ApiMethod api_access_role_read;
extern const AccessChangeMethod api_access_role_update;
extern const AccessChangeMethod api_access_role_delete;
extern const ApiMethod api_access_acl;
extern const ApiMethod api_access_acl_update;
extern const ApiMethod api_pveum_passwd;
extern const ApiMethod api_pveum_ticket;
extern const ApiMethod api_pveum_user_permissions;
extern const ApiMethod api_pveum_token_permissions;
extern const ApiMethod api_pveum_tfa_list;
extern const ApiMethod api_pveum_tfa_delete;
extern const ApiMethod *const api_access_methods[];
