#pragma once
#include "api/method.h"
#include "base/section_config.h"

/*
 * The methods that list, read, create, update and delete the sections of a file in /etc/pve. An
 * ApiSectionFile has their rows, and hooks for what is special about that file. The parameters
 * `type`, `delete` and `digest` work in each method that has them. CONTRIBUTING.md has a recipe.
 */
typedef struct ApiSectionFile ApiSectionFile;

/* One attempt of a request. After a conflicting write, the request starts again with a new one. */
typedef struct {
    ApiCall *call;
    CfsClient *cfs;
    const ApiSectionFile *file;
    const void *args; /* the method's struct of arguments */
    bool is_new;      /* the request creates the section */
    char *id;         /* of the section */
    const char *type; /* the parameter, or else the file's type */
    GArray *keys;     /* ApiParam, in the order in which they are written */

    /* These are set after .begin. */
    GHashTable *values;  /* name -> text, of the keys that a change gives */
    const char *deleted; /* (nullable): the parameter `delete` */
    char *text, *digest;
    QSectionConfig *config;
    QSection *section;  /* nullptr until a new one is added */
    guint place;        /* in a list, from 1; else 0 */
    CfsTxn *txn;        /* fails if the file has changed; a hook may add other files */
    JsonNode *response; /* (nullable): of a change */
} ApiSection;

typedef bool (*ApiSectionHook)(ApiSection *s, GError **error);

struct ApiSectionFile {
    ApiMethod list, read, create, update, remove; /* by the macros below */

    const char *path; /* below /etc/pve */
    const char *id;   /* the name of the ID, as a parameter and in a response */
    const char *type; /* (nullable): of a new section, unless the request has one */

    /* Parameters of .update, separated by blanks. */
    const char *keys;     /* those that are stored; nullptr: those of its splice */
    const char *stripped; /* (nullable): stored without surrounding blanks */
    const char *flags;    /* (nullable): booleans that are stored only if they are on */

    const char *missing, *exists; /* formats, for the ID; .exists also gets the type */
    bool blames_id;               /* .exists is an error of the parameter, not Q_ERROR_EXISTS */
    bool checks_digest_first;     /* a deleted section is a conflict, if the request has a digest */
    bool hides_unknown_keys;      /* in responses */
    bool invalid_is_on;           /* how a response shows a boolean that cannot be read */
    bool has_own_syntax; /* hooks find, list and check its entries in .text; it has no sections */

    /* All hooks are nullable. */
    ApiSectionHook begin; /* before the file is read, but not for a list; checks rights */
    QSectionConfig *(*parse)(const char *text);
    QSection *(*find)(const ApiSection *s, GError **error); /* instead of .missing */
    JsonObject *(*to_json)(const ApiSection *s); /* nullptr leaves the section out of a list */
    GCompareFunc compare;                        /* the order of a list, for QSection ** */
    bool (*finish_list)(const ApiSection *s, JsonArray *rows, GError **error);

    /* Each of these ends with a commit. Without .add, .change also creates. Without .change, the
     * request is applied; without .erase, the section is removed. */
    ApiSectionHook add, change, erase;
};

/* The rows, in the initializer of an ApiSectionFile. Each needs .doc and .access. */
#define API_SECTION_LIST(PATH, ...)                                                                \
    .list = { API_GET, PATH, .returns = API_ROWS, .run = api_section_list_run, __VA_ARGS__ }
#define API_SECTION_READ(PATH, ...)                                                                \
    .read = { API_GET, PATH, .returns = API_OBJECT, .run = api_section_read_run, __VA_ARGS__ }
#define API_SECTION_CREATE(PATH, ...) .create = API_SECTION_WRITE(API_POST, PATH, __VA_ARGS__)
#define API_SECTION_UPDATE(PATH, ...) .update = API_SECTION_WRITE(API_PUT, PATH, __VA_ARGS__)
#define API_SECTION_DELETE(PATH, ...) .remove = API_SECTION_WRITE(API_DELETE, PATH, __VA_ARGS__)
#define API_SECTION_WRITE(VERB, PATH, ...)                                                         \
    {                                                                                              \
        VERB, PATH, .as_root = true, .needs_quorum = true, .again = true,                          \
                    .run = api_section_write_run, __VA_ARGS__                                      \
    }
JsonNode *api_section_list_run(ApiCall *call, const void *args, GError **error);
JsonNode *api_section_read_run(ApiCall *call, const void *args, GError **error);
JsonNode *api_section_write_run(ApiCall *call, const void *args, GError **error);

/* For the table of an area. */
#define API_SECTION_METHODS(f) &(f).list, &(f).create, &(f).read, &(f).update, &(f).remove

/** api_section_rows: (transfer full): the list of @file. @args: (nullable): for its hooks */
JsonArray *api_section_rows(ApiCall *call, const ApiSectionFile *file, const void *args,
                            GError **error);

/* ------------------------------------------------------------------ for hooks */

/** api_section_json: (transfer full): the keys except secret ones, the ID, `type` and `digest` */
JsonObject *api_section_json(const ApiSection *s);

/** api_section_warn: tells a command about unreadable lines, and what @check (nullable) finds. */
void api_section_warn(const ApiSection *s, void (*check)(const QSection *, GPtrArray *warnings));

/** api_section_require: blames each of the parameters @names that a request to create lacks. */
[[nodiscard]] bool api_section_require(const ApiSection *s, const char *names, GError **error);

const char *api_section_value(const ApiSection *s, const char *key); /* nullptr: not given */
void api_section_replace_value(ApiSection *s, const char *key, char *value); /* (transfer full) */

bool api_section_add(ApiSection *s, GError **error); /* an empty section, unless there is one */

/**
 * api_section_apply:
 * @deletable: the keys that `delete` may name, separated by blanks; nullptr: all of the file's;
 *   "*": unknown ones too
 *
 * Adds the section if it is new, deletes keys, and stores the values. Defaults are not stored,
 * because a later version may change them.
 */
[[nodiscard]] bool api_section_apply(ApiSection *s, const char *deletable, GError **error);

bool api_section_commit(ApiSection *s, GError **error) Q_MUST_CHECK;
bool api_section_erase(ApiSection *s, GError **error) Q_MUST_CHECK; /* removes it, and commits */

/** api_section_commit_text: for a file with a syntax of its own. */
bool api_section_commit_text(ApiSection *s, const char *text, GError **error) Q_MUST_CHECK;
