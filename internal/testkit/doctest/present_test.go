//go:build integration

package doctest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pagesOnReleases are the only pages in docs that may name a release.
var pagesOnReleases = []string{
	"docs/guide/how-to/upgrading.md",
	"docs/guide/reference/formats.md",
	"docs/guide/reference/log-format.md",
	"docs/guide/reference/row-format.md",
	"docs/guide/reference/backup-format.md",
	"docs/releasing.md",
}

var (
	releaseRow  = regexp.MustCompile("(?m)^\\| (\\d+\\.\\d+\\.\\d+) \\| `(\\w{7})\\w*` \\|$")
	nextRelease = regexp.MustCompile(`The next release is (\d+\.\d+\.\d+)`)
	// versionOrCommit matches whole words, so that neither 10.2.0.1 nor 1.0.5.0 counts as a release.
	versionOrCommit = regexp.MustCompile(`\b(?:v?(\d+(?:\.\d+)+)|([0-9a-f]{7})[0-9a-f]*)\b`)
	// foreignVersion matches the versions of Go modules and of Cloudstate's library for Go, which may equal ours.
	foreignVersion = regexp.MustCompile(`@v[\d.]+|(?:go-support|Cloudstate for Go)\S* (?:\| )?[\d.]+`)
)

// releaseNames returns the version of each release in a changelog, and the first seven digits of its commit.
func releaseNames(t *testing.T, changelog string) (names []string) {
	t.Helper()
	rows, next := releaseRow.FindAllStringSubmatch(changelog, -1), nextRelease.FindStringSubmatch(changelog)
	if rows == nil || next == nil {
		t.Fatal("the changelog lacks its table of releases, or the name of the next one")
	}
	for _, row := range rows {
		names = append(names, row[1:]...)
	}
	return append(names, next[1])
}

// namedReleases returns those names of releases that occur in a text.
func namedReleases(text string, names []string) (found []string) {
	for _, word := range versionOrCommit.FindAllStringSubmatch(foreignVersion.ReplaceAllString(text, ""), -1) {
		if slices.Contains(names, word[1]+word[2]) {
			found = append(found, word[0])
		}
	}
	return found
}

// Goal: the pages describe today's product, so that none of them ages with the next release.
func TestOnlyPagesOnUpgradesAndFormatsNameReleases(t *testing.T) {
	texts := markdown(t)
	names := releaseNames(t, texts["CHANGELOG.md"])
	for document, text := range texts {
		// The code cites the table of decisions, which is no page for users.
		if !strings.HasPrefix(document, "docs/") || strings.HasPrefix(document, "docs/adr/") || slices.Contains(pagesOnReleases, document) {
			continue
		}
		for _, name := range namedReleases(text, names) {
			t.Errorf("%s names the release %s: state the rule in the present, or move it to the upgrade steps or the formats", document, name)
		}
	}
}

func TestANamedReleaseIsFound(t *testing.T) {
	names := releaseNames(t, "| 0.3.0 | `8d2f1f78` |\n\nThe next release is 0.4.0.\n")
	for text, want := range map[string]string{
		"Since 0.3.0, and up to v0.4.0.":             "0.3.0 v0.4.0",
		"go get example.com/log@v0.4.0":              "",
		"Check out `8d2f1f78`.":                      "8d2f1f78",
		"Listen on 10.0.3.0, with Kafka 10.4.0.":     "",
		"It uses `go-support` 0.3.0, also on 0.4.0.": "0.4.0",
	} {
		if got := strings.Join(namedReleases(text, names), " "); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
