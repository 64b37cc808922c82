#pragma once

/* The parts of a manual page that do not come from the table of commands. */
typedef struct {
    const char *program;
    const char *description;
    const char *examples[13]; /* pairs of a command line and what it does, then NULL */
    const char *files[13];    /* pairs of a path and what it holds, then NULL */
} CliManText;

/** cli_man_text: every program must have one. */
const CliManText *cli_man_text(const char *program);
