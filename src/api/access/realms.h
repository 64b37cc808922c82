#pragma once

/** api_realm_has_key: whether realms of @type use the setting @name */
bool api_realm_has_key(const char *type, const char *name);
