#include "guest/core/efi_vars.h"
#include <string.h>

enum {
    VOLUME_SIGNATURE_AT = 40,
    VOLUME_HEADER_LENGTH_AT = 48,
    STORE_SIZE_AT = 16,
    STORE_HEADER_BYTES = 28,

    /* The header of an authenticated variable. Name and data follow it. */
    VARIABLE_START = 0x55aa,
    VARIABLE_STATE_AT = 2,
    VARIABLE_NAME_SIZE_AT = 36,
    VARIABLE_DATA_SIZE_AT = 40,
    VARIABLE_VENDOR_AT = 44,
    VARIABLE_HEADER_BYTES = 60,
    STATE_ADDED = 0x3f,
    STATE_DELETED = 0x3c,

    LIST_SIZE_AT = 16,
    LIST_HEADER_BYTES = 28,
    LIST_OWNER_BYTES = 16,
    ERASED = 0xff,
};

/* The first field of the GUIDs of the authenticated store, and of the vendors of KEK and db. */
#define AUTHENTICATED_STORE 0xaaf32c78U
#define GLOBAL_VENDOR 0x8be4df61U
#define SECURITY_VENDOR 0xd719b2cbU

/* Offsets into a store. */
typedef struct {
    size_t at, data_at, data_bytes; /* of the variable; at is 0 if it does not exist */
    size_t free_at, end;
} Variable;

static size_t
read_number(const guint8 *data, size_t bytes)
{
    size_t value = 0;

    while (bytes-- > 0) {
        value = value << 8 | data[bytes];
    }
    return value;
}

static size_t
align(size_t offset)
{
    return (offset + 3) & ~(size_t)3;
}

static bool
is_named(const guint8 *header, const char *name)
{
    size_t length = strlen(name) + 1;
    bool same = read_number(header + VARIABLE_NAME_SIZE_AT, 4) == 2 * length
                && read_number(header + VARIABLE_VENDOR_AT, 4)
                       == (strcmp(name, "db") == 0 ? SECURITY_VENDOR : GLOBAL_VENDOR);

    for (size_t i = 0; same && i < length; i++) {
        same = read_number(header + VARIABLE_HEADER_BYTES + 2 * i, 2) == (size_t)name[i];
    }
    return same;
}

/* Returns: false if @store is malformed. The guest writes it, so every size is checked. */
static bool
find_variable(const GByteArray *store, const char *name, Variable *found)
{
    const guint8 *data = store->data;

    *found = (Variable){ 0 };
    if (store->len < VOLUME_HEADER_LENGTH_AT + 2
        || memcmp(data + VOLUME_SIGNATURE_AT, "_FVH", 4) != 0) {
        return false;
    }
    size_t at = read_number(data + VOLUME_HEADER_LENGTH_AT, 2);
    if (at + STORE_HEADER_BYTES > store->len || read_number(data + at, 4) != AUTHENTICATED_STORE) {
        return false;
    }
    found->end = MIN(at + read_number(data + at + STORE_SIZE_AT, 4), store->len);
    at = align(at + STORE_HEADER_BYTES);
    while (at + VARIABLE_HEADER_BYTES <= found->end
           && read_number(data + at, 2) == VARIABLE_START) {
        size_t data_at =
            at + VARIABLE_HEADER_BYTES + read_number(data + at + VARIABLE_NAME_SIZE_AT, 4);
        size_t data_bytes = read_number(data + at + VARIABLE_DATA_SIZE_AT, 4);

        if (data_at + data_bytes > found->end) {
            return false;
        }
        if (data[at + VARIABLE_STATE_AT] == STATE_ADDED && is_named(data + at, name)) {
            found->at = at;
            found->data_at = data_at;
            found->data_bytes = data_bytes;
        }
        at = align(data_at + data_bytes);
    }
    found->free_at = at;
    return true;
}

static bool
contains(const GByteArray *store, const Variable *variable, const void *part, size_t bytes)
{
    for (size_t i = 0; i + bytes <= variable->data_bytes; i++) {
        if (memcmp(store->data + variable->data_at + i, part, bytes) == 0) {
            return true;
        }
    }
    return false;
}

/* Appends to @copy the signature lists of @wanted that @present lacks. Returns: their number */
static int
append_missing(GByteArray *copy, const GByteArray *store, const Variable *present,
               const GByteArray *template, const Variable *wanted)
{
    enum { SKIPPED = LIST_HEADER_BYTES + LIST_OWNER_BYTES };
    int count = 0;

    for (size_t at = 0, bytes; at + SKIPPED < wanted->data_bytes; at += bytes) {
        const guint8 *list = template->data + wanted->data_at + at;

        bytes = read_number(list + LIST_SIZE_AT, 4);
        if (bytes <= SKIPPED || at + bytes > wanted->data_bytes) {
            break;
        }
        if (!contains(store, present, list + SKIPPED, bytes - SKIPPED)) {
            g_byte_array_append(copy, list, (guint)bytes);
            count++;
        }
    }
    return count;
}

/* Updates the variable as the firmware does: a new copy at the end, the old one marked deleted. */
static int
extend(GByteArray *store, const GByteArray *template, const char *name, GError **error)
{
    Variable present, wanted;

    if (!find_variable(store, name, &present) || !find_variable(template, name, &wanted)) {
        q_set_error(error, Q_ERROR_INVALID, "it is not a variable store of OVMF");
        return -1;
    }
    if (present.at == 0) {
        q_set_error(error, Q_ERROR_INVALID, "it has no Secure Boot variable '%s' to extend", name);
        return -1;
    }
    g_autoptr(GByteArray) copy = g_byte_array_new();
    g_byte_array_append(copy, store->data + present.at,
                        (guint)(present.data_at + present.data_bytes - present.at));
    int count = append_missing(copy, store, &present, template, &wanted);
    if (count == 0) {
        return 0;
    }
    for (size_t i = present.free_at; i < present.free_at + copy->len; i++) {
        if (i >= present.end || store->data[i] != ERASED) {
            q_set_error(error, Q_ERROR_FULL,
                        "its variable store is full: boot the VM once, and try again");
            return -1;
        }
    }
    guint32 data_bytes = GUINT32_TO_LE(copy->len - (guint32)(present.data_at - present.at));
    memcpy(copy->data + VARIABLE_DATA_SIZE_AT, &data_bytes, sizeof data_bytes);
    memcpy(store->data + present.free_at, copy->data, copy->len);
    store->data[present.at + VARIABLE_STATE_AT] = STATE_DELETED;
    return count;
}

int
efi_vars_enroll(GByteArray *store, const GByteArray *template, GError **error)
{
    g_autoptr(GByteArray) changed = g_byte_array_new();

    g_byte_array_append(changed, store->data, store->len);
    int exchange_keys = extend(changed, template, "KEK", error);
    int signers = exchange_keys >= 0 ? extend(changed, template, "db", error) : -1;
    if (signers < 0) {
        return -1;
    }
    memcpy(store->data, changed->data, store->len);
    return exchange_keys + signers;
}

bool
efi_vars_mention(const GByteArray *store, const char *name, const char *text)
{
    Variable variable;

    return find_variable(store, name, &variable) && contains(store, &variable, text, strlen(text));
}
