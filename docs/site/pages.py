"""Turns the Markdown that GitHub shows into the pages and the menu of the site.

All paths are relative to the root of the repository, unless they are called a page's name.
"""

import posixpath
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

from markdown_it import MarkdownIt

REPOSITORY = "https://github.com/holdfast-io/holdfast"
CONTENTS = "docs/guide/README.md"

# The table in docs/adr is for readers of the code, whose comments cite its numbers.
LEFT_OUT = re.compile(r"docs/(adr|site)/")
PUBLISHED_SUFFIXES = {".md", ".png", ".svg"}

CODE_SPAN = r"(?P<ticks>`+)(?s:.+?)(?<!`)(?P=ticks)(?!`)"
# A code span comes first, because Go's f[T](x) looks like a link.
CODE_OR_TARGET = re.compile(CODE_SPAN + r"|\]\((?P<target>[^)\s]+)\)")
LINK = re.compile(r"(?P<cell>\| )?\[(?P<text>[^\]]+)\]\((?P<target>[^)\s]+)\)")

GITHUB = MarkdownIt("commonmark").enable("table")

# An entry of the menu is a page's name, or a title with a name or with more entries.
Entry = str | dict[str, "str | list[Entry]"]


class Manual:
    """The documents of a repository. Its problems are the broken links that it has met."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.problems: list[str] = []

        # This maps the path of each published file to its name in the site.
        self.names = {"README.md": "index.md"}
        for file in sorted((root / "docs").rglob("*")):
            path = file.relative_to(root).as_posix()
            if file.suffix in PUBLISHED_SUFFIXES and not LEFT_OUT.match(path):
                self.names[path] = path.removeprefix("docs/")

    def read(self, path: str) -> str:
        return (self.root / path).read_text(encoding="utf-8")

    def page(self, path: str) -> str:
        """Returns a document as the generator needs it."""
        text = self.read(path)
        lines = text.split("\n")

        def relink(match: re.Match[str]) -> str:
            return f"]({self.target(path, match['target'])})" if match["target"] else match[0]

        for start, end, in_table in prose(text):
            block = CODE_OR_TARGET.sub(relink, "\n".join(lines[start:end]))
            if in_table:
                # GitHub drops the backslash that protects a bar in a cell's code, but Python-Markdown would show it.
                block = re.sub(CODE_SPAN, lambda code: code[0].replace(r"\|", "|"), block)
            lines[start:end] = block.split("\n")
        return with_wide_lists("\n".join(lines))

    def target(self, path: str, link: str) -> str:
        """Returns where a link of a document leads in the site. The generator checks those that stay inside."""
        if re.match(r"#|[a-z]+:", link):
            return link

        file, mark, anchor = link.partition("#")
        to = resolve(path, file)
        name = self.names.get(to) or self.names.get(f"{to}/README.md")
        if name:
            return posixpath.relpath(name, posixpath.dirname(self.names[path]) or ".") + mark + anchor

        if to.startswith(("..", "/")) or not (self.root / to).exists():
            self.problems.append(f"{path}: link to {link}: no such file in the repository")
        elif anchor and to.endswith(".md") and anchor not in anchors(self.read(to)):
            self.problems.append(f"{path}: link to {link}: no such heading or anchor")
        view = "tree" if (self.root / to).is_dir() else "blob"
        return f"{REPOSITORY}/{view}/main/{to}{mark}{anchor}"

    def menu(self) -> list[Entry]:
        """Returns a section for each heading of the guide's contents, with the pages that are linked below it."""
        contents = self.read(CONTENTS)
        menu: list[Entry] = [{"Home": "index.md"}, {"Contents": self.names[CONTENTS]}]

        # A page belongs where a table has a row for it, even if an earlier row mentions it.
        with_row = {link["target"] for link in LINK.finditer(contents) if link["cell"]}
        listed = {"README.md", CONTENTS}

        for section in contents.split("\n## ")[1:]:
            heading, _, body = section.partition("\n")
            entries: list[Entry] = []
            for link in LINK.finditer(body):
                path = resolve(CONTENTS, link["target"])
                only_mentioned = not link["cell"] and link["target"] in with_row
                if path not in self.names or path in listed or only_mentioned:
                    continue
                if pages := self.chapter(path):
                    pages = [page for page in pages if page not in listed]
                    listed.update(pages)
                    entries.append({link["text"]: [self.names[page] for page in pages]})
                    continue
                listed.add(path)

                # The words of a link in a sentence make no title, so such a page keeps its own.
                entries.append({link["text"]: self.names[path]} if link["cell"] else self.names[path])
            if entries:
                menu.append({heading: entries})
        return menu

    def chapter(self, path: str) -> list[str]:
        """Returns a README, followed by the pages of its directory to which it links. Any other page has no chapter."""
        directory, file = posixpath.split(path)
        if file != "README.md":
            return []

        linked = [resolve(path, link["target"].partition("#")[0]) for link in LINK.finditer(self.read(path))]
        own = [page for page in linked if page in self.names and page.endswith(".md") and posixpath.dirname(page) == directory]
        return list(dict.fromkeys([path, *own]))


def resolve(path: str, link: str) -> str:
    """Returns the path of the file that a link in a document names."""
    return posixpath.normpath(posixpath.join(posixpath.dirname(path), unquote(link)))


def prose(text: str) -> Iterator[tuple[int, int, bool]]:
    """Yields the range of lines of each paragraph, heading and row of a table, and whether it is a row."""
    for token in GITHUB.parse(text):
        if token.map and token.type in ("paragraph_open", "heading_open", "tr_open"):
            yield token.map[0], token.map[1], token.type == "tr_open"


def anchors(text: str) -> set[str]:
    """Returns the anchors that a document has on GitHub."""
    tokens = GITHUB.parse(text)
    headings = [tokens[i + 1].content for i, token in enumerate(tokens) if token.type == "heading_open"]
    slugs = {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}
    return slugs | set(re.findall(r'<a id="([^"]+)">', text))


def with_wide_lists(text: str) -> str:
    """Lays out lists so that Python-Markdown reads them as GitHub does.

    It needs four spaces for each level, and an empty line before a list and after an item with several blocks.
    """
    lines = text.split("\n")
    needs_gap: set[int] = set()

    # Inner items come last. Going backwards, each item moves its lines together with those of its inner items.
    for token in reversed(GITHUB.parse(text)):
        if not token.map:
            continue
        start, end = token.map
        if token.type in ("bullet_list_open", "ordered_list_open") and token.level == 0:
            needs_gap.add(start)

        marker = re.match(r" *([-*+]|\d+\.) +", lines[start])
        if token.type != "list_item_open" or not marker:
            continue
        missing = " " * (marker.start(1) + 4 - marker.end())
        for number in range(start + 1, end):
            if lines[number].startswith(" " * marker.end()):
                lines[number] = missing + lines[number]
        if "" in lines[start:end]:
            needs_gap.add(end)

    return "\n".join("\n" + line if number in needs_gap else line for number, line in enumerate(lines))
