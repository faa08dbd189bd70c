"""Builds the site of a small repository with the real generator, with and without planted mistakes."""

import re
import tempfile
import unittest
from pathlib import Path

from build import BuildError, build
from pages import REPOSITORY, Manual

DOCUMENTS = {
    "README.md": "# Home\n\nRead [the guide](docs/guide/README.md) and [why](docs/adr/1.md#the-reason).\n",
    "docs/adr/1.md": "# A decision\n\n## The reason\n",
    "docs/guide/README.md": (
        "# Guide\n\n## First\n\n| Page | Task |\n|---|---|\n"
        "| [Steps](how-to/steps.md) | see [its rules](how-to/rules.md) and [more](how-to/more.md) |\n\n"
        "## Second\n\n| Page |\n|---|\n| [More](how-to/more.md) |\n| [Design](../design/README.md) |\n"
    ),
    "docs/design/README.md": "# Design\n\nRead [the log](log.md#frames), [the steps](../guide/how-to/steps.md) and [the log](log.md) again.\n",
    "docs/design/log.md": "# The log\n\n## Frames\n",
    "docs/guide/how-to/more.md": "# More\n\n## The flag `--data`\n",
    "docs/guide/how-to/rules.md": "# Rules\n\nSee [home](../../../README.md) and [the flag](more.md#the-flag---data).\n",
    "docs/guide/how-to/steps.md": (
        "# Steps\n\nCall `f[T](x)`:\n1. One\n   - inner\n2. Two\n\n   ```go\n   g[T](y)\n   ```\n3. Three\n\n"
        "| Flag |\n|---|\n| `a\\|b` |\n"
    ),
}


class SiteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.site = self.root / "site"
        for path, text in DOCUMENTS.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)

    def assert_build_fails(self, planted: str, message: str) -> None:
        with (self.root / "docs/guide/how-to/rules.md").open("a") as page:
            page.write(f"\n{planted}\n")

        with self.assertRaisesRegex(BuildError, message):
            build(self.root, self.site)
        self.assertFalse(self.site.exists())

    def test_pages_read_as_on_github(self) -> None:
        build(self.root, self.site)

        self.assertIn(f'href="{REPOSITORY}/blob/main/docs/adr/1.md#the-reason"', (self.site / "index.html").read_text())
        self.assertFalse((self.site / "adr").exists())
        self.assertTrue((self.site / "design/log/index.html").exists())

        steps = (self.site / "guide/how-to/steps/index.html").read_text().partition("<article")[2].partition("</article>")[0]
        blocks = " ".join(re.findall(r"<(/?ol|/?ul|li|pre)\b", steps))
        self.assertEqual(blocks, "ol li ul li /ul li pre li /ol")
        self.assertIn("<code>f[T](x)</code>", steps)
        self.assertIn("<code>a|b</code>", steps)

    def test_menu_follows_the_contents(self) -> None:
        sections = Manual(self.root).menu()[2:]

        first = {"First": [{"Steps": "guide/how-to/steps.md"}, "guide/how-to/rules.md"]}
        second = {"Second": [{"More": "guide/how-to/more.md"}, {"Design": ["design/README.md", "design/log.md"]}]}
        self.assertEqual(sections, [first, second])

    def test_link_to_a_missing_page_fails(self) -> None:
        self.assert_build_fails("[x](planted.md)", "rules.md: link to planted.md: no such file")

    def test_link_to_a_missing_anchor_fails(self) -> None:
        self.assert_build_fails("[x](more.md#planted)", "anchor does not exist")

    def test_link_to_a_missing_anchor_of_its_own_page_fails(self) -> None:
        self.assert_build_fails("[x](#planted)", "anchor does not exist")

    def test_link_to_a_missing_anchor_outside_of_the_site_fails(self) -> None:
        self.assert_build_fails("[x](../../adr/1.md#planted)", "no such heading")

    def test_picture_from_another_host_fails(self) -> None:
        self.assert_build_fails("![x](https://planted.example/x.png)", "loads https://planted.example/x.png")
