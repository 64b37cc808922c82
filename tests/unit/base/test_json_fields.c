#include "base/json_fields.h"

typedef enum { NO_COLOUR, RED, OTHER_COLOUR } Colour;

typedef struct {
    char *string, *text;
    int64_t integer;
    uint32_t id;
    bool boolean;
    QTristate tristate;
    Colour colour;
    GArray *ids;
    JsonObject *object, *stored;
} Record;

static const char *const colours[] = { "", "red", NULL };
static const QJsonField fields[] = {
    Q_JSON_STORED(Record),
    Q_JSON_FIELD(Record, string, "s", Q_FIELD_STRING),
    Q_JSON_FIELD(Record, text, "t", Q_FIELD_TEXT),
    Q_JSON_FIELD(Record, integer, "i", Q_FIELD_INT, .absent = 7),
    Q_JSON_FIELD(Record, id, "id", Q_FIELD_ID),
    Q_JSON_FIELD(Record, boolean, "b", Q_FIELD_BOOL, .is_required = true),
    Q_JSON_FIELD(Record, tristate, "tri", Q_FIELD_TRISTATE),
    Q_JSON_FIELD(Record, colour, "c", Q_FIELD_ENUM, .words = colours),
    Q_JSON_FIELD(Record, ids, "ids", Q_FIELD_IDS),
    Q_JSON_FIELD(Record, object, "o", Q_FIELD_OBJECT),
    { 0 },
};

/* @text: (nullable): with ' for " */
static JsonObject *
parse(const char *text)
{
    g_autofree char *json = text != NULL ? g_strdelimit(g_strdup(text), "'", '"') : NULL;

    return json != NULL ? q_json_parse_object(json, -1, NULL) : NULL;
}

static void
test_write(void)
{
    static const char all[] =
        "{'b':1,'c':'red','i':0,'id':100,'ids':[1,2],'o':{'x':1},'s':'','t':'a','tri':0}";
    static const char odd[] = "{'b':true,'c':'blue','i':'7','ids':[null],'new':1,'o':2,'s':3}";
    static const struct {
        const char *values, *stored, *expected;
    } cases[] = {
        { NULL, NULL, "{'b':0}" },
        { NULL, "{}", "{}" },
        { all, NULL, all },
        { all, "{}", all },
        { odd, odd, odd },
        { NULL, all, "{'b':0}" },
        { "{'c':'red'}", odd, "{'b':0,'c':'red','i':'7','new':1,'o':2,'s':3}" },
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(JsonObject) values = parse(cases[i].values), stored = parse(cases[i].stored);
        Record record;

        q_json_fields_read(fields, values, &record);
        g_clear_pointer(&record.stored, json_object_unref);
        record.stored = g_steal_pointer(&stored);
        g_autoptr(JsonObject) written = q_json_fields_write(fields, &record);
        g_autofree char *text = q_json_object_text(written, Q_JSON_COMPACT);
        g_assert_cmpstr(g_strdelimit(text, "\"", '\''), ==, cases[i].expected);
        q_json_fields_clear(fields, &record);
    }
}

static void
test_read(void)
{
    g_autoptr(JsonObject) object = parse("{'c':'blue','s':3,'tri':false,'rows':[1,{},null]}");
    g_autoptr(GPtrArray) rows = q_json_objects(object, "rows");
    Record record;

    q_json_fields_read(fields, object, &record);
    g_assert_true(record.string == NULL && record.ids == NULL && record.object == NULL);
    g_assert_cmpstr(record.text, ==, "");
    g_assert_cmpint(record.integer, ==, 7);
    g_assert_cmpint(record.tristate, ==, Q_NO);
    g_assert_cmpint(record.colour, ==, OTHER_COLOUR);
    g_assert_cmpuint(rows->len, ==, 1);
    q_json_fields_clear(fields, &record);
}

static void
test_copy(void)
{
    typedef struct {
        int small;
        double number;
        bool flag;
        Colour colour;
        char *string, **strv;
        GPtrArray *strings;
    } Other;
    static const QJsonField other[] = {
        Q_JSON_FIELD(Other, small, "i", Q_FIELD_INT, .max = 9),
        Q_JSON_FIELD(Other, number, "n", Q_FIELD_NUMBER),
        Q_JSON_FIELD(Other, flag, "f", Q_FIELD_FLAG),
        Q_JSON_FIELD(Other, colour, "c", Q_FIELD_ENUM, .words = colours, .is_closed = true),
        Q_JSON_FIELD(Other, string, "s", Q_FIELD_STRING, .fallback = "x"),
        Q_JSON_FIELD(Other, strv, "v", Q_FIELD_STRV),
        Q_JSON_FIELD(Other, strings, "l", Q_FIELD_STRINGS),
        { 0 },
    };
    g_autoptr(JsonObject) object =
        parse("{'i':1099511627776,'n':0.5,'f':1,'c':'blue','v':['a',1]}");
    Other *record = q_json_fields_new(other, object, sizeof *record);
    Other *copy = q_json_fields_dup(other, record, sizeof *record);

    q_json_fields_free(other, record);
    g_autoptr(JsonObject) written = q_json_fields_write(other, copy);
    g_autofree char *text = q_json_object_text(written, Q_JSON_COMPACT);
    g_assert_cmpstr(g_strdelimit(text, "\"", '\''), ==,
                    "{'f':true,'i':9,'l':[],'n':0.5,'s':'x','v':['a','']}");
    g_assert_cmpint(copy->colour, ==, NO_COLOUR);
    q_json_fields_free(other, copy);
}

static void
record_free(gpointer record)
{
    q_json_fields_free(fields, record);
}

static void
test_nested(void)
{
    typedef struct {
        Record *one;
        GPtrArray *many;
        JsonObject *table, *stored;
        Colour colour;
    } Outer;
    static const QJsonField outer[] = {
        Q_JSON_STORED(Outer),
        Q_JSON_FIELD(Outer, one, "one", Q_FIELD_RECORD, Q_JSON_NESTED(Record, fields, record_free)),
        Q_JSON_FIELD(Outer, many, "many", Q_FIELD_RECORDS,
                     Q_JSON_NESTED(Record, fields, record_free)),
        Q_JSON_FIELD(Outer, table, "table", Q_FIELD_TABLE),
        Q_JSON_FIELD(Outer, colour, "c", Q_FIELD_ENUM, .words = colours, .absent = RED),
        { 0 },
    };
    g_autoptr(JsonObject) object = parse("{'one':{'new':1},'many':[1,{'new':2}],'table':{'a':1}}");
    Outer *full = q_json_fields_new(outer, object, sizeof *full);
    Outer *empty = q_json_fields_parse(outer, "{}", sizeof *empty);

    full->one->id = 100;
    ((Record *)full->many->pdata[0])->id = 101;
    json_object_set_int_member(full->table, "b", 2);
    g_autofree char *changed = q_json_fields_text(outer, full);
    g_assert_cmpstr(g_strdelimit(changed, "\"", '\''), ==,
                    "{'many':[{'id':101,'new':2}],'one':{'id':100,'new':1},'table':{'a':1,'b':2}}");
    g_autofree char *unchanged = q_json_fields_text(outer, empty);
    g_assert_cmpstr(unchanged, ==, "{\"many\":[]}");
    g_assert_true(empty->one == NULL && empty->table != NULL && empty->colour == RED);
    g_assert_null(q_json_fields_parse(outer, "[]", sizeof(Outer)));
    g_assert_null(q_json_fields_parse(outer, NULL, sizeof(Outer)));
    q_json_fields_free(outer, full);
    q_json_fields_free(outer, empty);
}

int
main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/json-fields/read", test_read);
    g_test_add_func("/json-fields/write", test_write);
    g_test_add_func("/json-fields/copy", test_copy);
    g_test_add_func("/json-fields/nested", test_nested);
    return g_test_run();
}
