#pragma once
#include "setup/files.h"

/** setup_apt_edit: applies setup_edit_sources() to the sources in the directory @from.
 *  @to: (nullable): the directory for the result, which may be @from */
bool setup_apt_edit(const char *from, const char *to, SetupSources *sources, GError **error);

/* Fresh package lists for the edited sources, in a directory of their own. Nothing else changes. */
typedef struct SetupApt SetupApt;

/** setup_apt_open: creates the directory @scratch, which setup_apt_close() removes. */
SetupApt *setup_apt_open(const char *from, const char *scratch, bool add_contrib, GError **error);
void setup_apt_close(SetupApt *apt);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(SetupApt, setup_apt_close)

bool setup_apt_has_failed(const SetupApt *apt); /* to fetch one of the lists */

/** setup_apt_query: (transfer full): the output of `apt-cache @verb @package`, or "". "show" is
 *  about the version that apt would install. */
char *setup_apt_query(const SetupApt *apt, const char *verb, const char *package);

/** setup_apt_simulate: whether apt could install @packages */
bool setup_apt_simulate(const SetupApt *apt, const char *const *packages, GError **error);
