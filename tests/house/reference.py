"""Checks a command line against docs/reference, which test-reference compares with the program."""
import pathlib
import re

source = pathlib.Path(__file__).resolve().parents[2]
programs = "qm|pve-firewall|pvecm|pvenode|pvesm|pvesr|pveum|pvesh|ha-manager"
verbs = {"get": "GET", "set": "PUT", "create": "POST", "delete": "DELETE"}


def sections(name):
    """The parts of a page of the reference by their headings."""
    text = (source / f"docs/reference/{name}.md").read_text()
    return {part.split("\n", 1)[0]: part for part in re.split(r"^## ", text, flags=re.M)[1:]}


commands = {heading: part for name in programs.split("|") for heading, part in sections(name).items()}
methods = sections("api")


def described(program, words):
    """The reference of a command that is called with these words; None: there is no such command."""
    if program == "pvesh":
        for heading, part in methods.items():
            verb, path = heading.split(" ")
            if verb == verbs.get(words[0]) and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", path), words[1]):
                return part
        return None
    line = " ".join([program, *words, ""])
    # The longest: `ha-manager rules add`. A part of one, `pvecm qdevice`, is a way to speak of all that begin so.
    found = [heading for heading in commands if line.startswith(heading + " ")]
    return commands[max(found, key=len)] if found else next((line for heading in commands if heading.startswith(line)), None)


def command_offence(program, arguments):
    """What is wrong with a command; None: it exists, and has these options."""
    usage = described(program, arguments.split())
    if usage is None:
        return "no such command"
    for option in re.findall(r"\s--([a-z][\w-]*)", arguments):
        # --scsi1 is described as --scsi[n], and one of the API as `name`.
        if not re.search(rf"(--|`){re.sub(r'[0-9]+$', '', option)}(\[n\]|[0-9]*)[\s`]", usage) and option != "output-format":
            return f"no option --{option}"
    return None
