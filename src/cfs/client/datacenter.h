#pragma once
#include "base/datacenter_cfg.h"
#include "cfs/client/client.h"
#include "cluster/corosync_conf.h"
#include "ha/core/model/env.h"

/* /etc/pve/datacenter.cfg: reading it and changing it. */

/** datacenter_read: Returns: (transfer full): datacenter.cfg, as GET answers it. No file:
 * empty.
 */
JsonObject *datacenter_read(CfsClient *cfs, GError **error);

/** datacenter_parse: Returns: (transfer full): options in their types: text formats are
 *  objects (but bwlimit), lists of tags arrays, booleans 0 and 1. What we do not know is text. */
JsonObject *datacenter_parse(const char *text);

/** datacenter_parse_ha: (transfer full): the options that HA uses. @text (nullable): the file.
 *  @warnings (nullable): gets a line for each bad value, whose default then applies. */
HaDatacenter *datacenter_parse_ha(const char *text, GPtrArray *warnings);

/** datacenter_ha_timing: the HA times that follow from @options and @conf (nullable: a single
 *  node), for a watchdog that is at most 1 s late. Errors: those of ha_timing() */
bool datacenter_ha_timing(const HaDatacenter *options, const CorosyncConf *conf, HaTiming *timing,
                          GError **error);

/** datacenter_update: sets @options (name to text) and removes those in @delete (nullable).
 *  @may_keep: as for datacenter_merge() */
bool datacenter_update(CfsClient *cfs, GHashTable *options, char **delete, bool may_keep,
                       GError **error);

/* The functions below treat an unreadable file, or a NULL @cfs, as an empty file. */

char *datacenter_text(CfsClient *cfs); /* (transfer full) (nullable): the file as it is written */

/** datacenter_get: (transfer full) (nullable): datacenter_value() of the option @key */
char *datacenter_get(CfsClient *cfs, const char *key);

/** datacenter_get_mounted: the same through /etc/pve, for code that has no client of cfsd */
char *datacenter_get_mounted(const char *key);

HaDatacenter *datacenter_read_ha(CfsClient *cfs); /* (transfer full) */

/** datacenter_network: (transfer full) (nullable): the CIDR for @key, "migration" or "replication".
 *  Replication falls back to the migration network. NULL: use the cluster network. */
char *datacenter_network(CfsClient *cfs, const char *key);

/** datacenter_is_insecure: whether @key, "migration" or "replication", has type=insecure. */
bool datacenter_is_insecure(CfsClient *cfs, const char *key);

bool datacenter_postcopy(CfsClient *cfs);
double datacenter_max_downtime_s(CfsClient *cfs); /* of a migration that does not converge */
int datacenter_max_workers(CfsClient *cfs, int fallback); /* at least 1 */
