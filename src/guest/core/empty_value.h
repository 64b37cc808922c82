#pragma once
#include "guest/core/config.h"
#include "guest/core/schema.h"

/** guest_key_unset_by_empty: whether an empty value of @key (nullable) in a request means "not
 *  set". Clients send such values for options that their configuration leaves out. */
bool guest_key_unset_by_empty(const GuestKey *key);

/** guest_value_unsets: whether @value is such a value of the option @name */
bool guest_value_unsets(const char *name, const char *value);

/** guest_empty_value_keeps: whether such a value leaves the option of an existing VM unchanged */
bool guest_empty_value_keeps(const GuestSection *section, const char *name);
