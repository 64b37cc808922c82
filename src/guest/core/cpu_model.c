#include "guest/core/cpu_model.h"
#include <string.h>
#include "guest/core/machine.h"

#define VARIANT "(-noTSX)?(-IBRS|-IBPB)?(-v[1-9])?"

/* clang-format off */
static const struct {
    const char *pattern, *vendor;
} families[] = {
    { "(486|pentium[23]?|coreduo|core2duo|n270|Conroe|Penryn|Nehalem|Westmere|SandyBridge|IvyBridge|Haswell|Broadwell|"
      "(Skylake|Icelake)-(Client|Server)|Cascadelake-Server|Cooperlake|KnightsMill|SapphireRapids|GraniteRapids|"
      "DiamondRapids|SierraForest|ClearwaterForest|Denverton|Snowridge)" VARIANT, "GenuineIntel" },
    { "(athlon|phenom|Opteron_G[1-5]|EPYC(-Rome|-Milan|-Genoa|-Turin)?)" VARIANT, "AuthenticAMD" },
    { "Dhyana" VARIANT, "HygonGenuine" },
    { "(kvm|qemu)(32|64)(-v1)?|host|max", NULL },
};
static const struct {
    const char *name, *flags;
} levels[] = {
    { "x86-64-v2",     "+popcnt;+pni;+sse4.1;+sse4.2;+ssse3" },
    { "x86-64-v2-AES", "+aes;+popcnt;+pni;+sse4.1;+sse4.2;+ssse3" },
    { "x86-64-v3",     "+abm;+aes;+avx;+avx2;+bmi1;+bmi2;+f16c;+fma;+movbe;+popcnt;+pni;+sse4.1;+sse4.2;+ssse3;+xsave" },
    { "x86-64-v4",     "+abm;+aes;+avx;+avx2;+avx512bw;+avx512cd;+avx512dq;+avx512f;+avx512vl;+bmi1;+bmi2;+f16c;+fma;"
                       "+movbe;+popcnt;+pni;+sse4.1;+sse4.2;+ssse3;+xsave" },
};
/* clang-format on */

bool
guest_cpu_family(const char *name, const char **vendor)
{
    for (size_t i = 0; i < G_N_ELEMENTS(families); i++) {
        if (q_matches(families[i].pattern, name)) {
            if (vendor != NULL) {
                *vendor = families[i].vendor;
            }
            return true;
        }
    }
    return false;
}

const char *
guest_cpu_level_flags(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(levels); i++) {
        if (strcmp(levels[i].name, name) == 0) {
            return levels[i].flags;
        }
    }
    return NULL;
}

const char *
guest_cpu_level_at(size_t n)
{
    return n < G_N_ELEMENTS(levels) ? levels[n].name : NULL;
}

const char *
guest_cpu_qemu_name(const char *name)
{
    if (strcmp(name, "host") == 0 || g_str_has_prefix(name, "custom-")) {
        return NULL;
    }
    if (guest_cpu_level_flags(name) != NULL) {
        return "qemu64";
    }
    /* QEMU 7.1 removed these two. Proxmox VE substitutes the server models. */
    if (q_is_word_of("Icelake-Client Icelake-Client-noTSX", name)) {
        return g_str_has_suffix(name, "-noTSX") ? "Icelake-Server-noTSX" : "Icelake-Server";
    }
    return name;
}

char *
guest_needed_cpu(const GuestSection *section)
{
    g_autoptr(QPropertyString) cpu = guest_get_properties(section, "cpu", NULL);
    const char *name = cpu != NULL ? q_property_get(cpu, "cputype", NULL) : NULL;

    return name != NULL && !guest_is_arm(section) ? g_strdup(guest_cpu_qemu_name(name)) : NULL;
}

char *
guest_cpu_parse_help(const char *text)
{
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    GString *names = g_string_new(NULL);

    /* Older versions start each line with "x86 ", newer ones indent it. Flags follow a blank line.
     */
    for (char **line = lines; *line != NULL && **line != '\0'; line++) {
        const char *name = *line + (g_str_has_prefix(*line, "x86 ") ? strlen("x86") : 0);

        if (*name == ' ') {
            name += strspn(name, " ");
            g_string_append_printf(names, "%s%.*s", names->len > 0 ? " " : "",
                                   (int)strcspn(name, " "), name);
        }
    }
    return g_string_free(names, FALSE);
}
