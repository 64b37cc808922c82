#pragma once
#include "cfs/client/client.h"
#include "firewall/core/inputs.h"

/* Keeps firewall/.good up to date: copies each valid file there, and removes the good version of a
 * file that has been absent or empty for 2 s. Every node does this; conditions decide the races. */
typedef struct FwGood FwGood;

FwGood *fw_good_new(CfsClient *cfs);
void fw_good_free(FwGood *good);

/** fw_good_note: remembers which files @ruleset found valid. */
void fw_good_note(FwGood *good, const FwRuleset *ruleset);
bool fw_good_is_valid(const FwGood *good, const char *path);

/** fw_good_update: after each change. @inputs: (nullable) (borrowed until the next call): those of
 *  the last noted ruleset; %NULL stops all work */
void fw_good_update(FwGood *good, const FwInputs *inputs);
