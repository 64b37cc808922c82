#pragma once
#include "firewall/core/inputs.h"
#include "firewall/core/rule.h"

/*
 * A firewall file, parsed. Parsing never fails and loses nothing: every line is kept as it is, and
 * a line that cannot be read carries an error. Names that refer to other lines or files are checked
 * later (check.h).
 */

#define FW_GROUP_NAME_MAX 18
#define FW_NAME_MAX 64 /* of an alias or an IP set */
/* Each one can split a network into more than a hundred prefixes. */
#define FW_IPV6_EXCLUSIONS_MAX 4096

typedef enum {
    FW_SECTION_OPTIONS,
    FW_SECTION_ALIASES,
    FW_SECTION_IPSET,
    FW_SECTION_RULES,
    FW_SECTION_GROUP,
} FwSectionKind;

/* A line of a section: an option, an alias, an entry of an IP set, or a rule. */
typedef struct {
    int line;            /* from 1 */
    bool negated;        /* "!" of an entry, "|" of a rule */
    QCidr prefix;        /* of an alias or an entry, masked; family 0 if the entry names an alias */
    const char *name;    /* of an option or an alias; the entry; the rule's text */
    const char *value;   /* of an option or an alias */
    const char *comment; /* or NULL */
    FwRuleWords *words;  /* of a rule */
    const char *error;   /* or NULL */
    const char *error_field;
} FwItem;

typedef struct FwSetCache FwSetCache;

/* Sections with the same header are one section. */
typedef struct {
    FwSectionKind kind;
    const char *name;    /* of a set or group, in lower case */
    const char *comment; /* or NULL */
    GArray *headers;     /* int: the lines of its headers; empty if the file lacks the section */
    GArray *items;       /* FwItem */
    GArray *indirect;    /* guint: the indexes of a set's entries that are not plain addresses */
    FwSetCache *cache;   /* of a set: see set.h */
} FwSection;

struct FwFile {
    FwFileKind kind;
    GPtrArray *lines; /* as they are in the file, without "\n" and a byte order mark */
    bool has_bom, has_crlf, has_comments;

    FwSection *options, *aliases, *rules;
    GPtrArray *sets, *groups; /* FwSection, in the order of the file */
    GArray *strays;           /* FwItem with an error: bad headers, and lines outside a section */
    GArray *ignored;          /* int: the lines below a bad header */

    /* In any case. Only valid lines; of an option that is given twice, the last. */
    GHashTable *option_names, *alias_names; /* -> FwItem */
    GHashTable *set_names, *group_names;    /* -> FwSection */

    GStringChunk *strings;
};

FwFile *fw_file_parse(FwFileKind kind, const char *text); /* @text NULL: an empty file */
FwFile *fw_file_ref(FwFile *file);
void fw_file_unref(FwFile *file); /* NULL is fine */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(FwFile, fw_file_unref)

const char *fw_file_line(const FwFile *file, int line); /* from 1 */
/** fw_file_has_content: false if there is nothing but blank lines and headers without a name */
bool fw_file_has_content(const FwFile *file);

static inline const FwItem *
fw_section_item(const FwSection *section, guint index)
{
    return &g_array_index(section->items, FwItem, index);
}

/* The parsed versions of @source, which keeps them. NULL if that version is absent or blank. */
const FwFile *fw_source_text(FwSource *source);
const FwFile *fw_source_good(FwSource *source);
