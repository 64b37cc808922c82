#include "storage/core/block_name.h"
#include <string.h>
#include "base/property_string.h"

#define DISK_NUMBERS 1024
#define WORD "[A-Za-z0-9_.\\-]+"

void
block_name_clear(BlockName *name)
{
    g_clear_pointer(&name->name, g_free);
    g_clear_pointer(&name->base, g_free);
}

bool
block_name_parse(const char *text, BlockName *name, GError **error)
{
    const char *slash = strchr(text, '/');
    const char *own = slash != NULL ? slash + 1 : text;
    const char *digits = strchr(own, '-');
    g_autofree char *base = slash != NULL ? g_strndup(text, slash - text) : NULL;
    guint64 vmid = 0;

    if (!q_matches("(vm|base)-[1-9]\\d{2,8}-" WORD, own)
        || (base != NULL && !q_matches("base-\\d+-" WORD, base))) {
        return q_set_error(error, Q_ERROR_INVALID, "unable to parse volume name '%s'", text);
    }
    vmid = g_ascii_strtoull(digits + 1, NULL, 10);
    name->name = g_strdup(own);
    name->base = g_steal_pointer(&base);
    name->vmid = vmid;
    name->is_base = g_str_has_prefix(own, "base-");
    return true;
}

bool
block_name_describe(const char *text, BlockName *name, char **format, uint32_t *vmid,
                    char **content, GError **error)
{
    if (!block_name_parse(text, name, error)) {
        return false;
    }
    if (format != NULL) {
        *format = g_strdup("raw");
    }
    if (vmid != NULL) {
        *vmid = name->vmid;
    }
    if (content != NULL) {
        *content = g_strdup("images");
    }
    return true;
}

static bool
is_used(GPtrArray *used, const char *format, uint32_t vmid, int number)
{
    g_autofree char *name = g_strdup_printf(format, vmid, number);

    return g_ptr_array_find_with_equal_func(used, name, g_str_equal, NULL);
}

char *
block_name_choose(GPtrArray *used, uint32_t vmid, const char *wanted, GError **error)
{
    g_autofree char *prefix = g_strdup_printf("vm-%u-", vmid);

    if (wanted != NULL) {
        g_auto(BlockName) name = { 0 };

        if (!block_name_parse(wanted, &name, NULL) || name.vmid != vmid || name.base != NULL) {
            q_set_error(error, Q_ERROR_INVALID, "illegal name '%s' - should be '%s*'", wanted,
                        prefix);
            return NULL;
        }
        if (g_ptr_array_find_with_equal_func(used, wanted, g_str_equal, NULL)) {
            q_set_error(error, Q_ERROR_EXISTS, "volume '%s' already exists", wanted);
            return NULL;
        }
        return g_strdup(wanted);
    }
    for (int number = 0; number < DISK_NUMBERS; number++) {
        if (!is_used(used, "vm-%u-disk-%d", vmid, number)
            && !is_used(used, "base-%u-disk-%d", vmid, number)) {
            return g_strdup_printf("vm-%u-disk-%d", vmid, number);
        }
    }
    q_set_error(error, Q_ERROR_FULL,
                "unable to allocate an image name for VM %u: all %d are in use", vmid,
                DISK_NUMBERS);
    return NULL;
}

char *
block_name_of_template(const char *name, GError **error)
{
    g_auto(BlockName) parsed = { 0 };

    if (!block_name_parse(name, &parsed, error)) {
        return NULL;
    }
    if (parsed.is_base) {
        q_set_error(error, Q_ERROR_INVALID, "'%s' is already a template", parsed.name);
        return NULL;
    }
    return g_strconcat("base-", parsed.name + strlen("vm-"), NULL);
}

char *
block_name_renamed(const char *name, const char *given)
{
    const char *slash = strchr(name, '/');

    return slash != NULL ? g_strdup_printf("%.*s%s", (int)(slash - name + 1), name, given)
                         : g_strdup(given);
}

bool
block_name_check_raw(const char *type, const char *name, GError **error)
{
    return strcmp(type, "lvm") != 0 || !g_str_has_suffix(name, ".qcow2")
           || q_set_error(
               error, Q_ERROR_UNSUPPORTED,
               "'%s' names a qcow2 image in a logical volume (snapshot-as-volume-chain), "
               "which is not supported: convert it to a raw volume with qemu-img",
               name);
}
