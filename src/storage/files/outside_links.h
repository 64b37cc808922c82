#pragma once
#include "storage/core/storage_cfg.h"

/** storage_outside_links: the symbolic links among the volumes and directories of a storage that
 *  lead outside it. It reads directories only, and may block on a server that does not respond.
 *  Returns: (transfer full) (element-type utf8): their paths, sorted */
GPtrArray *storage_outside_links(const QSection *section);

/** storage_links_to_approve: the same for the links that an untrusted storage follows only with an
 *  approval, which includes absolute ones that lead back inside */
GPtrArray *storage_links_to_approve(const QSection *section);
