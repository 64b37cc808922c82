#include "storage/core/storage_fault.h"
#include <string.h>
#include "base/section_fault.h"
#include "base/section_lines.h"
#include "storage/core/prune.h"
#include "storage/core/storage_key.h"

/* Without these, a storage has the same volumes on the same nodes. Proxmox VE wrote `maxfiles`. */
#define HARMLESS                                                                                   \
    "authsupported blocksize bwlimit comment format max-protected-backups maxfiles mountpoint "    \
    "preallocation prune-backups saferemove-stepsize saferemove_throughput smbversion sparse"

/* (transfer full): the keys of @type. A key of another type has no effect, as in Proxmox VE, so
 * those that @written has count too. */
static char *
known_keys(const QSection *written)
{
    const StorageType *type = storage_type_of(written);
    GString *words = g_string_new(nullptr);
    QSectionLine line;

    g_string_printf(words, "content disable nodes %s %s", type->required, type->optional);
    for (guint i = 0; q_section_line_at(written, i, &line); i++) {
        if (line.key != nullptr && storage_key_find(line.key) != nullptr
            && !q_is_word_of(words->str, line.key)) {
            g_string_append_printf(words, " %s", line.key);
        }
    }
    return g_string_free(words, FALSE);
}

static bool
has_valid_value(const QSectionLine *line, const char *type)
{
    const QKey *key = line->key != nullptr ? storage_key_find(line->key) : nullptr;

    /* An unknown kind of content only leaves out that kind. */
    if (key == nullptr || key->secret || !storage_key_is_of(key, type)
        || q_is_word_of("content " HARMLESS, key->name)) {
        return true;
    }
    g_autofree char *value = storage_key_check(key, type, line->value, nullptr);
    return value != nullptr;
}

char *
storage_fault_find(const QSection *written)
{
    const char *type = q_section_type(written);
    QSectionLine line;

    if (storage_type_find(type) == nullptr) {
        return nullptr; /* it is not a storage at all */
    }
    for (guint i = 0; q_section_line_at(written, i, &line); i++) {
        if (!has_valid_value(&line, type)) {
            return g_strdup_printf("line %d: the value of '%s' is invalid", line.number, line.key);
        }
    }
    g_autofree char *known = known_keys(written);
    return q_section_fault(written, &(QSectionKeys){ known, "", HARMLESS });
}

bool
storage_retention_is_doubted(const QSection *written)
{
    const char *retention = q_section_get(written, "prune-backups", nullptr);
    StoragePrune rules;

    return q_section_doubted_line(written, "prune-backups") != 0
           || (retention != nullptr && !storage_prune_parse(retention, &rules, nullptr));
}
