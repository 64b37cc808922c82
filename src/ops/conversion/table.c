#include "ops/conversion/table.h"
#include <syslog.h>
#include "base/error.h"
#include "cfs/client/conversion.h"
#include "cfs/client/read_optional.h"
#include "ops/conversion/disk_lists.h"
#include "ops/conversion/options.h"
#include "guest/core/confine_rule.h"
#include "ops/conversion/confine.h"
#include "ops/conversion/encoding.h"
#include "ops/conversion/corosync.h"
#include "ops/conversion/shares.h"
#include "storage/files/approvals.h"

typedef struct {
    const char *name; /* as stored in CONVERSION_FILE */
    ConversionFunc *convert;
} ConversionRow;

static const ConversionRow rows[] = {
    { "utf-8", conversion_encoding }, /* first, because the others read the files */
    { "pve-compat", conversion_remove_compat },
    { GUEST_CONFINE_CONVERSION, conversion_confine },
    { "disk-lists", conversion_list_disks },
    { "link-mode", conversion_link_mode },
    { "former-hosts", conversion_former_hosts },
    { APPROVALS_CONVERSION, conversion_approve_shares },
    {},
};

void
conversion_note(const Conversion *conversion, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    g_autofree char *line = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    cfs_log(conversion->cfs, LOG_NOTICE, "conversion", "root@pam", line);
    if (conversion->say != nullptr) {
        conversion->say(line, conversion->data);
    }
}

/* Adds @name to the record, or removes the record if @name is NULL. If it is gone, another node has
 * completed all rows. */
static bool
record_progress(CfsClient *cfs, const char *name, GError **error)
{
    g_autofree char *record = nullptr;
    uint64_t version = 0;

    if (!cfs_read_optional(cfs, CONVERSION_FILE, &record, &version, error)) {
        return false;
    }
    if (record == nullptr || (name != nullptr && conversion_record_has(record, name))) {
        return true;
    }
    CfsTxn *txn = cfs_txn_new();
    cfs_txn_if_version(txn, CONVERSION_FILE, version);
    if (name != nullptr) {
        g_autofree char *text = g_strconcat(record, name, "\n", nullptr);

        cfs_txn_write(txn, CONVERSION_FILE, text);
    } else {
        cfs_txn_remove(txn, CONVERSION_FILE);
    }
    return cfs_txn_commit(cfs, txn, nullptr, error);
}

static bool
run_row(const Conversion *conversion, const ConversionRow *row, GError **error)
{
    g_autofree char *record = nullptr;

    if (!cfs_read_optional(conversion->cfs, CONVERSION_FILE, &record, nullptr, error)) {
        return false;
    }
    if (record == nullptr || conversion_record_has(record, row->name)) {
        return true;
    }
    return (row->convert(conversion, error) && record_progress(conversion->cfs, row->name, error))
           || q_prefix_error(error, "the conversion '%s' is not complete: ", row->name);
}

bool
conversion_run(const Conversion *conversion, GError **error)
{
    bool is_complete = true;

    for (const ConversionRow *row = rows; row->name != nullptr; row++) {
        is_complete &= run_row(conversion, row, is_complete ? error : nullptr);
    }
    return is_complete && record_progress(conversion->cfs, nullptr, error);
}
