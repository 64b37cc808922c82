#pragma once
#include "storage/restic/core/crypto.h"

/*
 * Reads JSON in place. Indexes and trees hold millions of IDs, for which a JSON library would need
 * gigabytes. After a syntax error every function does nothing, so a caller checks once, at the end.
 */
typedef struct {
    const char *at, *end;
    bool has_failed;
    bool is_first;   /* of the object or array that was just opened */
    const char *key; /* of the current member, not terminated */
    size_t key_bytes;
} ResticScanner;

ResticScanner restic_scanner_of(GBytes *text); /* borrows @text */

/** restic_scanner_enter: opens an object or an array. Returns: false for null.
 *  @bracket: '{' or '[' */
bool restic_scanner_enter(ResticScanner *scanner, char bracket);

/* These return false at the closing bracket. After true, read or skip exactly one value. */
bool restic_scanner_member(ResticScanner *scanner);
bool restic_scanner_element(ResticScanner *scanner);

bool restic_scanner_key_is(const ResticScanner *scanner, const char *key);

ResticId restic_scanner_id(ResticScanner *scanner);
uint64_t restic_scanner_number(ResticScanner *scanner, uint64_t max);
char *restic_scanner_string(ResticScanner *scanner); /* (transfer full): with its escapes */
bool restic_scanner_string_is(ResticScanner *scanner, const char *word);
void restic_scanner_skip(ResticScanner *scanner);

/** restic_scanner_finish: whether the text was valid, and has been read to its end. */
[[nodiscard]] bool restic_scanner_finish(ResticScanner *scanner);
