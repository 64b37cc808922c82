#include "guest/core/confine_rule.h"
#include "base/text_lines.h"
#include "guest/core/confine_args.h"
#include "guest/core/schema.h"

bool
guest_is_exempt(const GuestSection *section)
{
    return !guest_get_bool(section, "confine", true);
}

bool
guest_confine_check(const GuestSection *section, const GuestSection *with_args, GError **error)
{
    g_autofree char *cause =
        guest_is_exempt(section) ? NULL : confine_args_need_root(guest_get(with_args, "args"));

    return cause == NULL
           || q_set_error(error, Q_ERROR_INVALID,
                          "a confined VM cannot have these args: %s. To run its QEMU as root, give "
                          "the VM the option 'confine: 0' with --confine 0",
                          cause);
}

static bool
is_off(const char *value)
{
    g_autofree char *plain = value != NULL ? guest_key_check(guest_key_find("confine", NULL), value,
                                                             Q_PROPERTY_LENIENT, NULL)
                                           : NULL;

    return plain != NULL && plain[0] != '1';
}

bool
guest_confine_may_weaken(const char *present, const char *value)
{
    return is_off(value) && !is_off(present);
}

static bool
cluster_has(const char *datacenter, bool wanted)
{
    g_autofree char *value = q_text_option(datacenter, "confine");
    bool is_on = false;

    if (value != NULL) {
        value[strcspn(value, " \t")] = '\0'; /* a comment may follow */
    }
    return value != NULL && q_parse_bool(value, &is_on) && is_on == wanted;
}

bool
guest_confine_was_on(const GuestSection *section, const char *datacenter)
{
    return guest_get(section, "confine") != NULL
               ? !guest_is_exempt(section)
               : cluster_has(datacenter, true) && guest_get(section, "args") == NULL;
}

bool
guest_confine_was_off(const GuestSection *section, const char *datacenter)
{
    return guest_get(section, "confine") == NULL && cluster_has(datacenter, false);
}
