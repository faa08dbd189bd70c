//go:build integration

package recipes

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

func TestPagesShowTheCodeThatIsTested(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	firstBlock := regexp.MustCompile("(?s)```go\n(?:package .*?\n\\)\n\n)?(.*?)```") // without its package clause and imports

	for _, c := range []struct{ page, heading, file string }{
		{"how-to/repeat.md", "Retry a whole workflow", "repeat_test.go"},
		{"how-to/repeat.md", "Keep the history of passes", "repeat_test.go"},
		{"how-to/repeat.md", "Bill a subscription", "subscription_test.go"},
		{"how-to/sagas.md", "Undo the steps of a child workflow", "saga_test.go"},
		{"how-to/sagas.md", "Let a child clean up", "saga_test.go"},
		{"how-to/schedules.md", "End a schedule", "schedule_test.go"},
		{"how-to/views.md", "Find runs without a view", "find_test.go"},
		{"how-to/workers.md", "Return to the same machine", "worker_test.go"},
		{"how-to/workers.md", "Reserve a worker for a run", "../embedding/reserved_test.go"},
		{"reference/workflows.md", "Handle results as they arrive", "../embedding/select_test.go"},
		{"reference/workflows.md", "A strand for each future", "../embedding/select_test.go"},
		{"reference/errors.md", "A workflow with its own key", "../embedding/later_repeat_test.go"},
		{"concepts/coming-from-actors.md", "A rate limiter", "actor_test.go"},
	} {
		_, section, _ := strings.Cut(read("../../../docs/guide/"+c.page), "# "+c.heading+"\n")
		if block := firstBlock.FindStringSubmatch(section); block == nil || !strings.Contains(read(c.file), block[1]) {
			t.Errorf("%s: the code under %q is not in %s", c.page, c.heading, c.file)
		}
	}
}

// withFaults runs a client in worlds with all faults, on one server and in a cluster.
func withFaults(t *testing.T, app *holdfast.App, test func(*holdfasttest.World, *holdfast.ClientContext)) {
	for name, options := range map[string][]holdfasttest.Option{"single": nil, "cluster": {holdfasttest.Nodes(3)}} {
		t.Run(name, func(t *testing.T) {
			holdfasttest.Run(t, app, func(w *holdfasttest.World) {
				w.Do(func(c *holdfast.ClientContext) { test(w, w.UntilAnswered(c)) })
			}, append(options, holdfasttest.AllFaults(), holdfasttest.Seeds(2))...)
		})
	}
}

// failer is a test or a world.
type failer interface{ Fatalf(string, ...any) }

func must(f failer, err error) {
	if err != nil {
		f.Fatalf("%v", err)
	}
}

// Counters count effects in the state of a world, so that each world has its own counts.
var (
	counters  = holdfast.NewEntity[int]("counter")
	increment = holdfast.NewUpdate[holdfast.Void, int](counters, "increment")
	counting  = increment.Handle(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) (int, error) {
		ctx.State++
		return ctx.State, nil
	})
)

func wantCount(f failer, c *holdfast.ClientContext, key string, want int) {
	if got, _, err := counters.Inspect(c, key); got != want {
		f.Fatalf("%s: got the count %d and %v, want %d", key, got, err, want)
	}
}
