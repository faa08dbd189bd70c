//go:build integration

package doctest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	sdkPage    = "docs/guide/how-to/sdks.md"
	sdkExample = "internal/testkit/libraries/payments/payments.go"

	temporalPage   = "docs/guide/concepts/coming-from-temporal.md"
	testifyExample = "internal/testkit/libraries/testify/testify_test.go"
)

// needsLibraries reports whether a block can only be built in the module of real libraries.
func needsLibraries(b block) bool { return onSDKPage(b) || usesTestify(b) }

func onSDKPage(b block) bool { return b.document == sdkPage && b.language == "go" }

func usesTestify(b block) bool {
	return b.document == temporalPage && b.language == "go" && strings.Contains(b.text, "mock.Mock")
}

func TestThePageOnTemporalShowsTheFakeThatIsTested(t *testing.T) {
	shown := slices.DeleteFunc(documents(t), func(b block) bool { return !usesTestify(b) })
	if len(shown) != 1 || !strings.Contains(contents(t, testifyExample), shown[0].text) {
		t.Errorf("got the blocks %v with testify, want one that is in %s", shown, testifyExample)
	}
}

// TestThePageOnSDKsShowsTheExampleThatIsTested requires that the page has the whole file, in any order, and no other code.
func TestThePageOnSDKsShowsTheExampleThatIsTested(t *testing.T) {
	example, err := os.ReadFile(filepath.Join(moduleRoot(t), filepath.FromSlash(sdkExample)))
	if err != nil {
		t.Fatal(err)
	}

	rest := string(example)
	for _, b := range documents(t) {
		if !onSDKPage(b) {
			continue
		}
		before, after, found := strings.Cut(rest, b.text)
		if !found {
			t.Errorf("%s:%d: the block is not in %s", b.document, b.line, sdkExample)
		}
		rest = before + after
	}

	if rest = strings.TrimSpace(rest); rest != "" {
		t.Errorf("%s lacks this part of %s:\n%s", sdkPage, sdkExample, rest)
	}
}
