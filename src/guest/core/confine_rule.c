#include "guest/core/confine_rule.h"
#include "guest/core/schema.h"

GuestConfineRule
guest_confine_rule(const GuestSection *section, bool by_default)
{
    if (guest_get(section, "confine") != NULL) {
        return guest_get_bool(section, "confine", true) ? GUEST_CONFINE_ON : GUEST_CONFINE_DISABLED;
    }
    if (!by_default) {
        return GUEST_CONFINE_UNSET;
    }
    return guest_get(section, "args") != NULL ? GUEST_CONFINE_HAS_ARGS : GUEST_CONFINE_ON;
}

/* The option itself keeps its present value. */
bool
guest_confine_ends_with(const GuestSection *section, const GuestSection *snapshot, bool by_default)
{
    return guest_confine_rule(section, by_default) == GUEST_CONFINE_ON
           && guest_get(section, "confine") == NULL && guest_get(snapshot, "args") != NULL;
}

/* 0 for off, 2 for on, and 1 for whatever the cluster says. */
static int
strength(const char *value)
{
    g_autofree char *plain = value != NULL ? guest_key_check(guest_key_find("confine", NULL), value,
                                                             Q_PROPERTY_LENIENT, NULL)
                                           : NULL;

    return plain == NULL ? 1 : plain[0] == '1' ? 2 : 0;
}

bool
guest_confine_may_weaken(const char *present, const char *value)
{
    return strength(value) < strength(present);
}
