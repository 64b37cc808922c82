#include "guest/config/unlisted.h"
#include "cfs/client/queries.h"
#include "guest/core/references.h"
#include "guest/core/volumes.h"

static bool
names(const GPtrArray *references, const char *volume)
{
    for (guint i = 0; i < references->len; i++) {
        if (g_str_equal(((const VolumeReference *)references->pdata[i])->volume, volume)) {
            return true;
        }
    }
    return false;
}

/* During a disk move, a drive has claims on both volumes. */
static bool
has_listed_claim(const GPtrArray *claims, const VolumeClaim *claim, const GPtrArray *references)
{
    for (guint i = 0; i < claims->len; i++) {
        const VolumeClaim *other = claims->pdata[i];

        if (other->vmid == claim->vmid && g_str_equal(other->key, claim->key)
            && names(references, other->volume)) {
            return true;
        }
    }
    return false;
}

GPtrArray *
guest_unlisted_claims(CfsClient *cfs, uint32_t vmid, const char *text, char **run)
{
    g_autofree char *path = g_strdup_printf(CLAIM_DIR "/%u", vmid);
    g_autofree char *stored = cfs_read_or_empty(cfs, path, nullptr, nullptr);

    if (stored == nullptr) {
        return nullptr;
    }
    g_autoptr(ClaimFile) file = claim_file_parse(stored);
    g_autoptr(GPtrArray) references = guest_references(text, nullptr);
    GPtrArray *unlisted = volume_claims_new();
    for (guint i = 0; i < file->claims->len; i++) {
        const VolumeClaim *claim = file->claims->pdata[i];

        if (claim->vmid == vmid && claim->mode != CLAIM_READ
            && !guest_volume_is_cloudinit(claim->volume)
            && !has_listed_claim(file->claims, claim, references)) {
            g_ptr_array_add(unlisted, volume_claim_copy(claim));
        }
    }
    *run = g_strdup(file->run);
    return unlisted;
}
