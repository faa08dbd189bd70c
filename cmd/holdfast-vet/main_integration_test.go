//go:build integration

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestAModuleWithoutMistakesPassesInSilence(t *testing.T) {
	fulltest.Slow(t, "runs go vet")
	corrected := strings.NewReplacer("calendar.Late(due)", "ctx.Now().After(due)", "time.Sleep(", "_ = ctx.Sleep(",
		"\t\"shop/calendar\"\n", "").Replace(mistakes)
	dir := module(t, map[string]string{"main.go": corrected})
	if output, code := goVet(t, dir, "./..."); output != "" || code != 0 {
		t.Errorf("got exit code %d and %q, want 0 and nothing", code, output)
	}
}

// before is the part of the guide's program that the guide leaves out.
const before = `package main

import "time"
import "github.com/holdfast-io/holdfast"

type Order struct { Due time.Time; Lines map[string]int }
var Reserve = holdfast.NewUpdate[int, int](holdfast.NewEntity[int]("article"), "reserve")
func main() { holdfast.NewWorkflow[Order, string]("ship").Handle(shipping) }
`

func TestTheGuideShowsWhatTheToolSays(t *testing.T) {
	fulltest.Slow(t, "runs go vet")
	guide, err := os.ReadFile(filepath.Join(repository, "docs", "guide", "how-to", "vet.md"))
	if err != nil {
		t.Fatal(err)
	}
	blocks := strings.Split(string(guide), "```")
	at := slices.IndexFunc(blocks, func(b string) bool { return strings.HasPrefix(b, "text\nfunc shipping(") })
	if at < 0 || at+2 >= len(blocks) {
		t.Fatal("the guide has no program with output")
	}
	program, want := strings.TrimPrefix(blocks[at], "text\n"), strings.TrimPrefix(blocks[at+2], "text\n")
	output, _ := goVet(t, module(t, map[string]string{"shipping.go": before + program}), ".")
	if got := findings(output); !slices.Equal(got, findings(want)) {
		t.Errorf("got %q, want what the guide shows:\n%s", got, want)
	}
}
