#include "base/section_syntax.h"
#include <string.h>
#include "base/section_repeat.h"

#define BLANKS " \t"

/* The section types of each file. They tell a header that is indented or commented out from a key
 * or a remark. */
static const char *const file_types[] = {
    "vm ct",
    "node-affinity resource-affinity",
    "group",
    "local",
    "pam pve ldap ad openid",
    "cpu-model",
    "vzdump realm-sync",
    "sendmail smtp gotify webhook matcher",
    "simple vlan qinq vxlan evpn faucet bgp isis",
    "vnet",
    "subnet",
    ("dir btrfs nfs cifs cephfs glusterfs zfspool zfs lvm lvmthin iscsi iscsidirect rbd pbs esxi "
     "restic"),
};

/* Keys whose values are keywords, in any letter case. */
static const char keyword_keys[] = "state affinity content resources depends storage-loss max-loss "
                                   "network-loss on-poweroff format preallocation remove_job mode "
                                   "sslversion scope";

/* Keys whose values contain neither quotes nor " #", so that these can only be decoration. */
static const char plain_keys[] =
    "nodes group target source schedule rate disable strict restricted nofailback failback "
    "max_restart max_relocate path export server server1 server2 port pool vgname thinpool shared "
    "sparse mountpoint is_mountpoint blocksize bwlimit options mkdir create-base-path "
    "create-subdirs content-dirs prune-backups tagged_only saferemove krbd data-pool default "
    "secure verify user_attr case-sensitive autocreate issuer-url username-claim reported-model";

/* Other keys that are known; their values are taken literally. */
static const char literal_keys[] =
    "comment probe base_dn bind_dn group_dn group_classes group_filter group_name_attr "
    "user_classes "
    "sync_attributes sync-defaults-options acr-values audiences client-id client-key "
    "groups-autocreate groups-claim groups-overwrite query-userinfo";

static const char repeating_keys[] = "dhcp-range exclude-path";

/* The end of the key or type at the start of @text. */
static size_t
name_length(const char *text)
{
    size_t length = 0;

    while (g_ascii_isalpha(text[length])
           || (length > 0
               && (g_ascii_isdigit(text[length]) || text[length] == '-' || text[length] == '_'))) {
        length++;
    }
    return length;
}

static char
folded(char c)
{
    return c == '_' ? '-' : g_ascii_isupper(c) ? g_ascii_tolower(c) : c;
}

/* The place of @name in @words, regardless of letter case and of "-" or "_"; NULL: not there. */
static const char *
find_word(const char *words, const char *name, size_t length)
{
    if (length == 0) {
        return NULL;
    }
    char first = folded(name[0]); /* a letter; those of @words are in lower case */
    for (const char *word = strchr(words, first); word != NULL; word = strchr(word + 1, first)) {
        size_t same = 1;

        if (word != words && word[-1] != ' ') {
            continue;
        }
        while (same < length
               && (word[same] == name[same] || folded(word[same]) == folded(name[same]))) {
            same++;
        }
        if (same == length && (word[same] == ' ' || word[same] == '\0')) {
            return word;
        }
    }
    return NULL;
}

static const char *
find_key(const char *name, size_t length)
{
    const char *known = find_word(keyword_keys, name, length);

    known = known != NULL ? known : find_word(plain_keys, name, length);
    return known != NULL ? known : find_word(literal_keys, name, length);
}

/* The types of the file that has sections of type @name; NULL: no such type is known. */
static QSectionFile
file_of(const char *name, size_t length)
{
    for (size_t i = 0; i < G_N_ELEMENTS(file_types); i++) {
        if (find_word(file_types[i], name, length) != NULL) {
            return file_types[i];
        }
    }
    return NULL;
}

QSectionFile
q_section_file_of(const char *type)
{
    return file_of(type, name_length(type));
}

/* Whether @name is a type of @file; of any file if that is not known. */
static bool
is_type(const char *name, size_t length, QSectionFile file)
{
    return (file != NULL ? find_word(file, name, length) : file_of(name, length)) != NULL;
}

static char *
lowered(char *text)
{
    for (char *letter = text; *letter != '\0'; letter++) {
        if (g_ascii_isupper(*letter)) {
            *letter = g_ascii_tolower(*letter);
        }
    }
    return text;
}

static const char *
skip_blanks(const char *text)
{
    return text + strspn(text, BLANKS);
}

bool
q_section_line_is_comment(const char *line)
{
    return line[0] == '#' || line[0] == ';' || (line[0] == '/' && line[1] == '/');
}

bool
q_section_line_has_known_key(const char *line)
{
    return find_key(line, name_length(line)) != NULL;
}

bool
q_section_key_repeats(const char *key)
{
    return find_word(repeating_keys, key, strlen(key)) != NULL;
}

bool
q_section_line_header(const char *line, bool indented, QSectionFile file, GStringChunk *strings,
                      char **type, char **id, char **remark)
{
    size_t length = name_length(line);
    const char *colon = skip_blanks(line + length);

    if (length == 0 || *colon != ':') {
        return false;
    }
    const char *name = skip_blanks(colon + 1);
    size_t id_length = strcspn(name, BLANKS);
    const char *rest = skip_blanks(name + id_length);
    if (id_length == 0 || (*rest != '\0' && *rest != '#')) {
        return false;
    }
    if (!is_type(line, length, file) && (indented || find_key(line, length) != NULL)) {
        return false;
    }
    *type = lowered(g_string_chunk_insert_len(strings, line, (gssize)length));
    *id = g_string_chunk_insert_len(strings, name, (gssize)id_length);
    *remark = *rest != '\0' ? g_string_chunk_insert(strings, rest) : NULL;
    return true;
}

bool
q_section_line_ends_section(const char *line, QSectionFile file)
{
    const char *text = line + strspn(line, "#;/" BLANKS);
    size_t length = name_length(text);
    const char *id = skip_blanks(text + length);

    if (!is_type(text, length, file)) {
        return false;
    }
    if (text == line) {
        return true;
    }
    bool has_colon = *id == ':';
    id = skip_blanks(id + has_colon);
    const char *rest = skip_blanks(id + strcspn(id, BLANKS));
    /* "# local disks only" and "# vm: the database server" are remarks. */
    return *id != '\0'
           && (has_colon ? g_ascii_isdigit(*id) || !g_ascii_isalpha(*rest)
                         : g_ascii_isdigit(*id) && *rest == '\0');
}

/* Removes a comment at the end of @value, then quotes around it. */
static void
undecorate(char *value)
{
    for (char *hash = strchr(value, '#'); hash != NULL; hash = strchr(hash + 1, '#')) {
        if (hash == value || hash[-1] == ' ' || hash[-1] == '\t') {
            *hash = '\0';
            break;
        }
    }
    size_t length = strlen(g_strchomp(value));
    if (length > 2 && (value[0] == '"' || value[0] == '\'')
        && strchr(value + 1, value[0]) == value + length - 1) {
        memmove(value, value + 1, length - 2);
        value[length - 2] = '\0';
    }
}

bool
q_section_value_needs_quotes(const char *key, const char *value)
{
    return strcmp(key, "comment") == 0 && *value != '\0'
           && (strchr(BLANKS, *value) != NULL || strchr(BLANKS, value[strlen(value) - 1]) != NULL);
}

/* Removes only quotes that the writer would have added; others are part of the text. */
static void
remove_needed_quotes(const char *key, char *value)
{
    size_t length = strlen(value);
    g_autofree char *inner = length > 2 && value[0] == '"' && value[length - 1] == '"'
                                 ? g_strndup(value + 1, length - 2)
                                 : NULL;

    if (inner != NULL && q_section_value_needs_quotes(key, inner)) {
        memcpy(value, inner, length - 1);
    }
}

bool
q_section_line_setting(const char *line, GStringChunk *strings, char **key, char **value)
{
    size_t length = name_length(line);
    const char *end = line + length, *rest = skip_blanks(end);
    const char *keyword = find_word(keyword_keys, line, length);
    const char *plain = keyword != NULL ? keyword : find_word(plain_keys, line, length);
    /* After a blank, ":" and "=" may start the value: "server ::1", "comment = old =". */
    bool has_separator = (*rest == ':' || *rest == '=')
                         && (rest == end || (plain != NULL && (*rest == '=' || rest[1] != ':')));

    if (length == 0 || (rest == end && *rest != '\0' && !has_separator)) {
        return false;
    }
    char *text = g_string_chunk_insert(strings, skip_blanks(rest + has_separator));
    if (plain != NULL) {
        undecorate(text);
    }
    if (*text == '\0' && has_separator) {
        return false;
    }
    const char *known = plain != NULL ? plain : find_word(literal_keys, line, length);
    *key = known != NULL ? g_string_chunk_insert_len(strings, known, (gssize)length)
                         : lowered(g_string_chunk_insert_len(strings, line, (gssize)length));
    remove_needed_quotes(*key, text);
    *value = *text == '\0'     ? g_string_chunk_insert(strings, "1")
             : keyword != NULL ? lowered(text)
                               : text;
    return true;
}
