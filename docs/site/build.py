"""Builds the manual as a static site with search. "make site" installs the tools and runs this."""

import argparse
import json
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
from html.parser import HTMLParser
from pathlib import Path

from pages import REPOSITORY, Manual

HERE = Path(__file__).resolve().parent
MERMAID = HERE / "node_modules/@mermaid-js/tiny"


class BuildError(Exception):
    """A mistake in the documents, with a line for each place."""


def build(root: Path, output: Path, url: str = "") -> None:
    """Replaces the directory output with the site of the repository at root, unless the documents have a mistake."""
    with tempfile.TemporaryDirectory() as scratch:
        project = Path(scratch)
        manual = Manual(root)
        write_pages(manual, project / "docs")
        write_theme(project / "overrides")
        settings = write_settings(manual, project, url)

        # In strict mode, a link to a missing page or anchor of the site is an error.
        command = [sys.executable, "-m", "zensical", "build", "--strict", "--config-file", str(settings)]
        generator = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8")
        problems = manual.problems + foreign_resources(project / "site")
        if generator.returncode != 0:
            problems.append(generator.stdout)
        if problems:
            raise BuildError("\n".join(problems))

        if output.exists():
            shutil.rmtree(output)
        shutil.copytree(project / "site", output)


def write_pages(manual: Manual, directory: Path) -> None:
    for path, name in manual.names.items():
        file = directory / name
        file.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".md":
            file.write_text(manual.page(path), encoding="utf-8")
        else:
            shutil.copy(manual.root / path, file)


def write_theme(directory: Path) -> None:
    """Writes our additions to the theme, and Mermaid with its licences."""
    shutil.copytree(HERE / "overrides", directory)
    mermaid = directory / "assets/mermaid"
    mermaid.mkdir()
    for name in ("dist/mermaid.tiny.js", "LICENSE", "THIRD_PARTY_NOTICES"):
        shutil.copy(MERMAID / name, mermaid)


def write_settings(manual: Manual, project: Path, url: str) -> Path:
    settings = tomllib.loads((HERE / "settings.toml").read_text(encoding="utf-8"))
    settings["nav"] = manual.menu()
    settings["extra"] = {"social": [{"icon": "fontawesome/brands/github", "link": REPOSITORY, "name": "Source code"}]}
    if url:
        settings["site_url"] = url

    # Python cannot write TOML, but the generator also reads YAML, which includes JSON.
    file = project / "mkdocs.yml"
    file.write_text(json.dumps(settings), encoding="utf-8")
    return file


class Resources(HTMLParser):
    """Collects the addresses that a browser loads together with a page."""

    def __init__(self) -> None:
        super().__init__()
        self.addresses: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        loads_link = tag == "link" and attributes.get("rel") != "canonical"
        if address := attributes.get("href" if loads_link else "src"):
            self.addresses.append(address)


def foreign_resources(site: Path) -> list[str]:
    """Describes each script, style or picture that a page would load from another host."""
    problems = []
    for file in sorted(site.rglob("*.html")):
        resources = Resources()
        resources.feed(file.read_text(encoding="utf-8"))
        for address in resources.addresses:
            if re.match(r"(https?:)?//", address):
                problems.append(f"{file.relative_to(site)}: loads {address} from another host: put the file into docs")
    return problems


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--url", default="", help="address at which the site will be published, for its sitemap and its error page")
    url = parser.parse_args().url

    root = HERE.parent.parent
    try:
        build(root, root / "dist/site", url)
    except BuildError as error:
        sys.exit(str(error))
    print("The site is in dist/site.")


if __name__ == "__main__":
    main()
