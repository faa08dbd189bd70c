//go:build integration

package consoletest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the scenes in which a person looks for something, and reads it.

type ledger struct {
	Note  string
	Lines holdfast.Map[string, string]
	Marks map[string]int
}

// bookings is the input that adds lines to a ledger.
type bookings struct{ From, Count, Bytes int }

var (
	ledgers  = holdfast.NewEntity[ledger]("ledger")
	annotate = holdfast.NewUpdate[string, holdfast.Void](ledgers, "annotate")
	bookMany = holdfast.NewUpdate[bookings, holdfast.Void](ledgers, "book")
	mark     = holdfast.NewUpdate[bool, holdfast.Void](ledgers, "mark")
	audit    = holdfast.NewUpdate[string, holdfast.Void](ledgers, "audit")
	notesOf  = holdfast.NewView[string, string]("notes-of")
	bills    = holdfast.NewTopic[string]("bills")
)

// withLedgers adds entities for long values. The view has a ledger in the group of its key's first word.
func withLedgers(c *server.Config) {
	type update = *holdfast.UpdateContext[ledger]
	c.App = holdfast.NewApp("shop", c.App,
		annotate.Handle(holdfast.NoResult(func(ctx update, note string) error { ctx.State.Note = note; return nil })),
		bookMany.Handle(holdfast.NoResult(func(ctx update, b bookings) error {
			for n := range b.Count {
				ctx.State.Lines.Put(fmt.Sprintf("line-%04d", b.From+n), strings.Repeat("x", b.Bytes))
			}
			return nil
		})),
		mark.Handle(holdfast.NoResult(func(ctx update, made bool) error {
			if ctx.State.Marks, ctx.State.Note = nil, fmt.Sprint(made); made {
				ctx.State.Marks = map[string]int{}
			}
			return nil
		})),
		audit.Handle(holdfast.NoResult(func(update, string) error { return errors.New("the books do not balance") })),
		holdfast.Index(ledgers, notesOf, 1, func(key string, l ledger, rows *holdfast.Rows[string, string]) {
			group, _, _ := strings.Cut(key, "-")
			rows.Add(group, key, l.Note)
		}))
}

// Ledgers has an empty application with ledgers, queues and pools.
func (scenes) Ledgers(t *testing.T) scene {
	s := serve(t, query.SQL(), withLedgers, withQueues(t), withPools, trustsProxy)
	s.until("/v1/views/notes-of", `"ready"`)
	return scene{"server": s.behindProxy(), "start a renderer": func() { s.work("renderers") }, "schedule": func() {
		must(0, marches.PutSchedule(s.client, "odd", holdfast.Plan{When: holdfast.Every(time.Hour + 30*time.Second)}, 0))
		must(0, marches.PutSchedule(s.client, "even", holdfast.Plan{When: holdfast.Cron("0 3 * * *")}, 0))
	}}
}

// Tour is the program examples/tour.
func (scenes) Tour(t *testing.T) scene {
	program := filepath.Join(t.TempDir(), "tour")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../../examples/tour").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	tour := exec.CommandContext(t.Context(), program, "--data", t.TempDir(), "--listen", "127.0.0.1:0")
	tour.Cancel, tour.WaitDelay = func() error { return tour.Process.Signal(os.Interrupt) }, patience
	lines := bufio.NewScanner(must(tour.StdoutPipe()))
	must(0, tour.Start())
	t.Cleanup(func() {
		if err := tour.Wait(); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v after Ctrl-C, want the exit code 0", err)
		}
	})

	for lines.Scan() {
		if address := regexp.MustCompile(`http://[^/]+`).FindString(lines.Text()); address != "" {
			return scene{"server": address}
		}
	}
	t.Fatal("the tour has printed no address")
	return nil
}

// numbersIn follows all pages of a list, and returns the first group of each match in them.
func (s *site) numbersIn(path, pattern string) (found []string) {
	for page := s.open(path); ; page = page.follow("Next page") {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(page.isText().html, -1) {
			found = append(found, match[1])
		}
		if !strings.Contains(page.html, "Next page") {
			return found
		}
	}
}

func TestPagesOfTopicsAndFeedsLoseNothingAroundLargeAndErasedValues(t *testing.T) {
	t.Parallel()
	s := serve(t)
	var all, ofAda, entries []string
	for n := range 160 {
		subject, text := []string{"ada", "bob", "eve", "eve"}[n%4], fmt.Sprintf("text-%d ", n)
		if n%40 < 12 { // these end a page before it has all its rows
			text += strings.Repeat("x", 60<<10)
		}
		must(0, bills.Submit(s.client, subject, text+strings.Repeat(text, 3)))
		must(notices.Submit(s.client, "ada", text))
		entries = append([]string{fmt.Sprint(n)}, entries...)
		if subject != "eve" {
			all = append([]string{fmt.Sprint(n)}, all...)
		}
		if subject == "ada" {
			ofAda = append([]string{fmt.Sprint(n)}, ofAda...)
		}
	}
	s.post("/ui/ask?do=erase-events&topic=bills&subject=eve", nil).confirm("typed=erase")

	for path, want := range map[string][]string{
		"/ui/topics/bills": all, "/ui/topics/bills?subject=ada": ofAda, "/ui/topics/bills?subject=eve": nil, "/ui/feeds/notices/ada": entries,
	} {
		if got := s.numbersIn(path, `<code class="id">(?:<details class="long"><summary><span>)?text-(\d+)`); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestListsRefuseParametersThatContradictEachOther(t *testing.T) {
	t.Parallel()
	s := serve(t, withLedgers)
	must(0, bills.Submit(s.client, "ada", "one"))
	for _, path := range []string{
		"topics/bills/events?before=x", "topics/bills/events?before=2&from=1", "feeds/notices/ada?before=x", "feeds/notices/ada?before=now&after=0",
		"feeds/notices/ada?before=now&wait=1s", "views/notes-of?groups=true&limit=0",
	} {
		if v := s.open("/v1/" + path); v.status != http.StatusBadRequest {
			t.Errorf("%s: got status %d and %s, want 400", path, v.status, v.html)
		}
	}
}
