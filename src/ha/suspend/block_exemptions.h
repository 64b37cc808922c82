#pragma once
#include <glib.h>
#include <stdint.h>

/*
 * The traffic that passes a storage block (safety.md S55): what the node needs to regain quorum and
 * to fence others.
 */
typedef struct {
    uint8_t protocol; /* IPPROTO_TCP or IPPROTO_UDP */
    uint16_t port;
    bool is_source; /* the responses of a server on this host */
} BlockPort;

typedef struct {
    GArray *ports; /* BlockPort */
    char **links;  /* this node's Corosync addresses */
} BlockExemptions;

/* The texts of the cluster's files; each is nullable. */
typedef struct {
    const char *node;
    const char *corosync_conf;
    const char *witness_cfg;
    const char *fence_cfg;
} BlockSources;

BlockExemptions *block_exemptions_new(const BlockSources *sources);
void block_exemptions_free(BlockExemptions *exemptions); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BlockExemptions, block_exemptions_free)
