#pragma once
#include "access/core/user_cfg.h"

/*
 * What a directory has, into user.cfg: its "ada" is "ada@REALM" here, its group "ops" "ops-REALM".
 * Source: Proxmox VE documentation, pveum, "Syncing LDAP-Based Realms".
 */
enum { SYNC_PROPERTIES = 4 };
extern const char *const sync_properties[SYNC_PROPERTIES]; /* firstname, lastname, email, comment */

/* A user or a group, by the directory's names. */
typedef struct {
    char *name;
    char *properties[SYNC_PROPERTIES]; /* of a user; NULL: it has none */
    GPtrArray *members;                /* of a group: char * */
} SyncEntry;

GPtrArray *sync_entries_new(void);
SyncEntry *sync_entries_add(GPtrArray *entries, const char *name); /* (transfer none) */

typedef struct {
    const char *realm;
    const char *const *realms; /* all that there are: "ops-old-corp" may be of "old-corp" */
    bool any_case;             /* "Ada" is who is here as "ada" */
    bool enable_new;
    bool clear_properties; /* those that the directory does not have */
} SyncRules;

/**
 * sync_users, sync_groups:
 * @said: (element-type utf8): gets a line for each change, and for each name that cannot be had
 * here
 *
 * Adds and updates. Nobody who is here is enabled or loses a second factor; the members of a group
 * are those of the directory who are users here.
 *
 * Returns: (transfer full): ids of the realm in @cfg that are not among @entries; they are left
 * there
 */
char **sync_users(UserCfg *cfg, const SyncRules *rules, const GPtrArray *entries, GPtrArray *said);
char **sync_groups(UserCfg *cfg, const SyncRules *rules, const GPtrArray *entries, GPtrArray *said);
