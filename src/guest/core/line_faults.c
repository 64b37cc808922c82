#include "guest/core/config_priv.h"
#include <string.h>
#include "base/spelling.h"

#define DISK_KEYS "ide sata scsi virtio efidisk tpmstate"
#define SPARE_KEYS "unused vmstate"
#define SIMILAR_KEYS "scsihw virtiofs vmstatestorage"

/* "vm-100-…" or "100/base-100-…" */
static bool
is_volume_name(const char *name)
{
    size_t digits = strspn(name, G_CSET_DIGITS);

    name += digits > 0 && name[digits] == '/' ? digits + 1 : 0;
    if (!g_str_has_prefix(name, "vm-") && !g_str_has_prefix(name, "base-")) {
        return false;
    }
    name = strchr(name, '-') + 1;
    digits = strspn(name, G_CSET_DIGITS);
    return digits > 0 && name[digits] == '-';
}

char *
guest_line_volume(const char *line)
{
    for (const char *colon = strchr(line, ':'); colon != nullptr; colon = strchr(colon + 1, ':')) {
        const char *start = colon;

        while (start > line && (g_ascii_isalnum(start[-1]) || strchr("._-", start[-1]))) {
            start--;
        }
        if (g_ascii_isalpha(*start) && is_volume_name(colon + 1)) {
            return g_strndup(start, strcspn(start, ", \t\"'"));
        }
    }
    return nullptr;
}

/* (transfer full) (nullable): the key without its number that @line most likely begins with */
static char *
meant_family(const char *line)
{
    g_autofree char *word = g_strndup(line, strspn(line, G_CSET_a_2_z G_CSET_A_2_Z));

    return q_nearest_word(DISK_KEYS " " SPARE_KEYS " protection bios " SIMILAR_KEYS, word);
}

static bool
names_image(const char *line)
{
    static const char *const signs[] = { "-disk-", ".raw", ".qcow2", ".vmdk", "/dev/disk/" };

    for (size_t i = 0; i < G_N_ELEMENTS(signs); i++) {
        if (strstr(line, signs[i]) != nullptr) {
            return true;
        }
    }
    return false;
}

void
guest_note_fault(GuestConfig *config, GuestLineFault fault)
{
    const GuestLineFault *known = &config->fault;

    if (known->line == 0 || fault.is_attached > known->is_attached
        || (fault.is_attached == known->is_attached && fault.line < known->line)) {
        config->fault = fault;
    }
}

void
guest_suspect_line(GuestConfig *config, const GuestSection *section, const char *line, int number,
                   const char *cause)
{
    const char *text = line + strspn(line, "#;/ \t");
    g_autofree char *family = meant_family(text);
    g_autofree char *volume = guest_line_volume(text);
    bool is_disk = family != nullptr && q_is_word_of(DISK_KEYS, family);
    bool is_spare = family != nullptr && q_is_word_of(SPARE_KEYS, family);
    bool is_own = section->kind == SECTION_MAIN || section->may_be_main;

    if (section->kind == SECTION_MAIN && g_strcmp0(family, "protection") == 0) {
        guest_note_fault(config, (GuestLineFault){ number, false, "may be its protection" });
    }
    bool is_firmware = is_own && g_strcmp0(family, "bios") == 0;
    if (section->kind == SECTION_SPECIAL || strstr(text, "media=cdrom") != nullptr
        || !(is_disk || is_spare || is_firmware || volume != nullptr || names_image(text))) {
        return;
    }
    cause = is_firmware ? "may select the firmware of its EFI disk, and is not understood" : cause;
    GuestSuspect suspect = { { number, is_own && !is_spare, cause },
                             g_strdup(line),
                             g_steal_pointer(&volume) };
    g_array_append_val(config->suspects, suspect);
}

bool
guest_key_has_volume(const GuestKey *row)
{
    return row != nullptr && row->properties != nullptr
           && (guest_key_is_disk(row) || q_is_word_of("efidisk tpmstate unused", row->name));
}

/* (transfer container): volume -> the key that names it */
static GHashTable *
named_volumes(const GuestSection *section)
{
    GHashTable *volumes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
    g_autoptr(GPtrArray) keys = guest_section_keys(section);

    for (guint i = 0; i < keys->len; i++) {
        const GuestKey *row = guest_key_find(keys->pdata[i], nullptr);
        g_autoptr(QPropertyString) drive =
            guest_key_has_volume(row) ? guest_get_properties(section, keys->pdata[i], nullptr)
                                      : nullptr;
        const char *file = drive != nullptr ? q_property_get(drive, "file", nullptr) : nullptr;

        if (file != nullptr) {
            g_hash_table_insert(volumes, g_strdup(file), keys->pdata[i]);
        }
    }
    return volumes;
}

/* A comment may be the old version of a line. A faulty line may have been replaced by `qm set`. */
static bool
is_superseded(const GuestSuspect *suspect, const GuestSection *section, GHashTable *named)
{
    const char *key =
        suspect->volume != nullptr ? g_hash_table_lookup(named, suspect->volume) : nullptr;
    g_autofree char *family = meant_family(suspect->text);

    if (g_strcmp0(family, "bios") == 0 && suspect->volume == nullptr) {
        return guest_get(section, "bios") != nullptr || guest_get(section, "efidisk0") == nullptr;
    }
    if (suspect->text[0] != '#') {
        return key != nullptr && (!suspect->fault.is_attached || !g_str_has_prefix(key, "unused"));
    }
    g_autofree char *own = guest_verbatim_key(suspect->text + strspn(suspect->text, "# \t"));
    return key != nullptr || guest_get(section, own) != nullptr;
}

void
guest_judge_suspects(GuestConfig *config, const GuestSection *section)
{
    g_autoptr(GHashTable) named = config->suspects->len > 0 ? named_volumes(section) : nullptr;

    for (guint i = 0; i < config->suspects->len; i++) {
        GuestSuspect *suspect = &g_array_index(config->suspects, GuestSuspect, i);

        suspect->is_fault = !is_superseded(suspect, section, named);
        if (suspect->is_fault) {
            guest_note_fault(config, suspect->fault);
        }
    }
}

void
guest_suspect_clear(gpointer data)
{
    GuestSuspect *suspect = data;

    g_free(suspect->text);
    g_free(suspect->volume);
}

static const char not_utf8[] = "is not UTF-8";

void
guest_config_set_encoding_fault(GuestConfig *config, const char *message)
{
    config->fault = (GuestLineFault){ 1, true, not_utf8 };
    g_ptr_array_set_size(config->warnings, 0);
    g_ptr_array_add(config->warnings, g_strdup(message));
}

const char *
guest_config_encoding_fault(const GuestConfig *config)
{
    return config->fault.cause == not_utf8 ? config->warnings->pdata[0] : nullptr;
}

void
guest_config_set_lossy(GuestConfig *config)
{
    config->is_lossy = true;
}

bool
guest_config_is_lossy(const GuestConfig *config)
{
    return config->is_lossy;
}

const GuestLineFault *
guest_config_fault(const GuestConfig *config)
{
    return config->fault.line != 0 ? &config->fault : nullptr;
}
