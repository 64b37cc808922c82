#include "storage/restic/core/scanner.h"
#include <stdckdint.h>
#include <string.h>

ResticScanner
restic_scanner_of(GBytes *text)
{
    size_t length = g_bytes_get_size(text);
    const char *start = length > 0 ? g_bytes_get_data(text, nullptr) : "";

    return (ResticScanner){ .at = start, .end = start + length };
}

static bool
fail(ResticScanner *scanner)
{
    scanner->has_failed = true;
    scanner->at = scanner->end;
    return false;
}

/* Returns: the next character that is not a space, or NUL at the end */
static char
peek(ResticScanner *scanner)
{
    while (scanner->at < scanner->end && g_ascii_isspace(*scanner->at)) {
        scanner->at++;
    }
    return scanner->at < scanner->end ? *scanner->at : '\0';
}

static bool
take(ResticScanner *scanner, char character)
{
    bool matches = peek(scanner) == character;

    scanner->at += matches;
    return matches;
}

/* Returns: the text between the quotes; empty after an error */
static const char *
take_string(ResticScanner *scanner, size_t *length)
{
    *length = 0;
    if (take(scanner, '"')) {
        const char *start = scanner->at;
        size_t left = (size_t)(scanner->end - start);

        for (size_t i = 0; i < left; i += start[i] == '\\' ? 2 : 1) {
            if (start[i] == '"') {
                scanner->at = start + i + 1;
                *length = i;
                return start;
            }
        }
    }
    fail(scanner);
    return "";
}

bool
restic_scanner_enter(ResticScanner *scanner, char bracket)
{
    if (peek(scanner) == 'n') {
        restic_scanner_skip(scanner);
        return false;
    }
    scanner->is_first = true;
    return take(scanner, bracket) || fail(scanner);
}

static bool
proceed(ResticScanner *scanner, char closing)
{
    bool is_first = scanner->is_first;

    scanner->is_first = false;
    return !scanner->has_failed && !take(scanner, closing)
           && (is_first || take(scanner, ',') || fail(scanner));
}

bool
restic_scanner_member(ResticScanner *scanner)
{
    if (!proceed(scanner, '}')) {
        return false;
    }
    scanner->key = take_string(scanner, &scanner->key_bytes);
    return take(scanner, ':') || fail(scanner);
}

bool
restic_scanner_element(ResticScanner *scanner)
{
    return proceed(scanner, ']');
}

bool
restic_scanner_key_is(const ResticScanner *scanner, const char *key)
{
    return *scanner->key == *key && strlen(key) == scanner->key_bytes
           && memcmp(scanner->key, key, scanner->key_bytes) == 0;
}

ResticId
restic_scanner_id(ResticScanner *scanner)
{
    ResticId id = {};

    if (take(scanner, '"') && scanner->end - scanner->at > RESTIC_ID_DIGITS
        && scanner->at[RESTIC_ID_DIGITS] == '"' && restic_id_parse(scanner->at, &id)) {
        scanner->at += RESTIC_ID_DIGITS + 1;
    } else {
        fail(scanner);
    }
    return id;
}

uint64_t
restic_scanner_number(ResticScanner *scanner, uint64_t max)
{
    uint64_t number = 0;
    bool is_valid = g_ascii_isdigit(peek(scanner));

    for (; is_valid && scanner->at < scanner->end && g_ascii_isdigit(*scanner->at); scanner->at++) {
        is_valid = !ckd_mul(&number, number, 10) && !ckd_add(&number, number, *scanner->at - '0');
    }
    return (is_valid && number <= max) || fail(scanner) ? number : 0;
}

char *
restic_scanner_string(ResticScanner *scanner)
{
    size_t length = 0;
    const char *text = take_string(scanner, &length);

    return g_strndup(text, length);
}

bool
restic_scanner_string_is(ResticScanner *scanner, const char *word)
{
    size_t length = 0;
    const char *text = take_string(scanner, &length);

    return length == strlen(word) && memcmp(text, word, length) == 0;
}

/* Checks only the nesting of what it skips. */
void
restic_scanner_skip(ResticScanner *scanner)
{
    for (size_t depth = 0, length = 0;;) {
        char next = peek(scanner);

        if (next == '\0') {
            fail(scanner);
            return;
        }
        if (depth == 0 && (next == ',' || next == '}' || next == ']')) {
            return;
        }
        if (next == '"') {
            take_string(scanner, &length);
        } else {
            depth += next == '{' || next == '[';
            depth -= next == '}' || next == ']';
            scanner->at++;
        }
    }
}

bool
restic_scanner_finish(ResticScanner *scanner)
{
    return peek(scanner) == '\0' && scanner->at == scanner->end && !scanner->has_failed;
}
