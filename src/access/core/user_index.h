#pragma once
#include "access/core/user_cfg.h"

/*
 * Lookup tables that make one permission check independent of the size of user.cfg. They hold
 * copies and describe the file as it was parsed: later changes to the UserCfg are not in them, so a
 * request is always checked against the permissions from before its own change.
 */

UserIndex *user_index_new(const UserCfg *cfg);
void user_index_free(UserIndex *index);

/** user_index_entries: Returns: (nullable) (element-type AccessEntry): the ACL entries of @subject
 *  on exactly @path */
const GPtrArray *user_index_entries(const UserIndex *index, const char *path, const char *subject);

/** user_index_groups: Returns: (element-type char *): the groups of @user, sorted, without "@" */
const GPtrArray *user_index_groups(const UserIndex *index, const char *user);

/** user_index_group_entries: Returns: (transfer container) (element-type AccessEntry): the ACL
 *  entries on exactly @path of all groups that @user is in */
GPtrArray *user_index_group_entries(const UserIndex *index, const char *path, const char *user);

/**
 * user_index_pools:
 * @path: "/vms/100" or "/storage/nas"
 *
 * A storage may be in several pools. A VM is in one: if the file lists it in more, the first by
 * name counts.
 *
 * Returns: (element-type char *): the ACL paths of the pools that contain @path
 */
const GPtrArray *user_index_pools(const UserIndex *index, const char *path);

/** user_index_is_restricted: whether an ACL entry of @subject or of its groups may take VM.Audit
 *  on some VM away, although @subject has it below /vms */
bool user_index_is_restricted(const UserIndex *index, const char *subject);
