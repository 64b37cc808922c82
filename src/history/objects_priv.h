#pragma once
#include "history/objects.h"

/*
 * A file as a tree of objects. The file's own parser decides what a line means and where it
 * belongs. Each object keeps its lines, so a merged tree is written by joining them.
 */

typedef enum {
    OBJECT_NAMED,   /* its place among its siblings has no meaning */
    OBJECT_RANKED,  /* its place has: a firewall rule, a fence device */
    OBJECT_UNKNOWN, /* a line that the parser rejects */
    OBJECT_COMMENT,
    OBJECT_KINDS,
} ObjectKind;

typedef struct Object Object;
typedef struct ObjectPool ObjectPool; /* owns objects and their strings */

struct Object {
    ObjectPool *pool;
    ObjectKind kind;
    const char *name;  /* unique among its siblings */
    const char *label; /* for messages, so without values that may be secret */
    const char *value; /* its own meaning; NULL: only a parser could tell */
    GString *text;     /* its own lines; a parent's header */
    guint gap;         /* empty lines before it; for the root, at the end of the file */

    GPtrArray *children; /* NULL for a leaf */
    GHashTable *by_name;
    GPtrArray *needs; /* (nullable): names of the root's children that are its parents too */

    bool is_implicit;     /* a section that is the same whether it is empty or absent */
    bool is_typed;        /* with another value, it is another object */
    bool is_exclusive;    /* only one parent may have it, as only one pool may have a VM */
    bool repeats;         /* each of its lines is one value */
    const char *list_key; /* (nullable): it is the option of this name, and its value is a set */

    /** compose: (nullable): its children are fields of one line. Returns: (transfer full): that */
    char *(*compose)(const Object *object);
};

ObjectPool *object_pool_new(void);
void object_pool_free(ObjectPool *pool);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ObjectPool, object_pool_free)

const char *object_printf(ObjectPool *pool, const char *format, ...) G_GNUC_PRINTF(2, 3);
Object *object_new(ObjectPool *pool, ObjectKind kind, const char *name, const char *value);
Object *object_as_parent(Object *object); /* Returns: @object, without children */
void object_append(Object *parent, Object *child);
Object *object_child(const Object *parent, const char *name); /* @parent: (nullable) */

/** object_put: the child @name, which is added if it is new, with the value @value */
Object *object_put(Object *parent, const char *name, const char *value);

/** object_add: a new child. One that repeats a name gets a number after it. */
Object *object_add(Object *parent, ObjectKind kind, const char *name, const char *value);

void object_need(Object *object, const char *name);

/** object_means_same: ignores spelling and comments. Both are nullable. */
bool object_means_same(const Object *a, const Object *b);

/** objects_parse: Returns: (nullable): the root; NULL if no parser reads the file @key */
Object *objects_parse(ObjectPool *pool, const char *key, const char *text);

/** objects_merge: the roots of history_objects_undo(). Returns: (nullable) */
Object *objects_merge(Object *before, Object *after, Object *current, HistoryRefusal *refusal);

/** objects_refuse: @object and @parent are nullable. Returns: false */
bool objects_refuse(HistoryRefusal *refusal, HistoryObstacle obstacle, const Object *object,
                    const char *parent);

/* ------------------------------------------------------------------ for the formats */

/* Hands the lines of a file to its objects, from the first to the last. */
typedef struct {
    Object *root;
    char **lines; /* as they are written, without "\n" */
    char **plain; /* as q_text_lines() has them */
    guint count, at;
    guint gap; /* empty lines before the line `at` */
} ObjectReader;

/** object_reader_next: advances to the next line that is not empty. Returns: false at the end */
bool object_reader_next(ObjectReader *reader);

/** object_reader_give: adds the present line to @object. Returns: @object */
Object *object_reader_give(ObjectReader *reader, Object *object);

/** object_reader_keep: adds the present line to @parent as a comment or an unknown line */
void object_reader_keep(ObjectReader *reader, Object *parent, bool is_comment);

void objects_read_ceph(ObjectReader *reader);
void objects_read_fence(ObjectReader *reader);
void objects_read_firewall(ObjectReader *reader, const char *key, const char *text);
void objects_read_mappings(ObjectReader *reader);
void objects_read_options(ObjectReader *reader);
void objects_read_sections(ObjectReader *reader, const char *text);
void objects_read_users(ObjectReader *reader);
void objects_read_vm(ObjectReader *reader, const char *text);
