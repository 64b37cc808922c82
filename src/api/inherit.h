#pragma once
#include "api/method.h"
#include "base/section_config.h"

/* An HA resource or a job inherits Quorate's own settings from the one that it replaces, unless the
 * request names them (ops/vm/retained.h). */

/** api_inherit_retain: call it before @section, an object of the VM, is deleted. */
bool api_inherit_retain(ApiCall *call, uint32_t vmid, const QSection *section, GError **error);

typedef struct {
    char *predecessor; /* (nullable): its ID */
    GPtrArray *keys;   /* (nullable): char *, those that were set */
} ApiInherited;
void api_inherited_clear(ApiInherited *inherited);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ApiInherited, api_inherited_clear)

/** api_inherit: sets the keys that the request does not name in @created, a section of @present. */
bool api_inherit(ApiCall *call, uint32_t vmid, const QSectionConfig *present, QSection *created,
                 ApiInherited *inherited, GError **error);

/** api_inherit_end: after the commit: reports what @created has inherited, and forgets it. */
void api_inherit_end(ApiCall *call, uint32_t vmid, const QSection *created,
                     const ApiInherited *inherited);
