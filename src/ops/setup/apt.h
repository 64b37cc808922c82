#pragma once
#include "setup/files.h"

/** setup_apt_edit: applies setup_edit_sources() to the sources in the directory @from.
 *  @to: (nullable): the directory for the result, which may be @from */
bool setup_apt_edit(const char *from, const char *to, SetupSources *sources, GError **error);

/** setup_apt_check: whether apt could install @packages after that edit. It fetches package lists
 *  into the directory @scratch, which it creates and removes, and changes nothing else. */
bool setup_apt_check(const char *from, const char *scratch, bool add_contrib,
                     const char *const *packages, GError **error);
