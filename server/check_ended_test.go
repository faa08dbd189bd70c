//go:build integration

package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: the check fails if the deployment would have parked a run in the last hour, and otherwise ended runs do not
// matter. Method: one version of a short workflow leaves ended runs, and others are checked against them.

type importPage struct {
	Size int
	At   time.Time
}

type importFunction = func(*holdfast.WorkflowContext, string) (string, error)

// importer is a version of an app whose workflow fetches one page. The input of a run decides how it ends.
type importer struct {
	size    int
	clock   bool // the input of the step has the time of the machine
	varies  []string
	last    string                          // a note that the last turn sends
	before  func(*holdfast.WorkflowContext) // may be nil
	edition int
	earlier *importer // edition 1; may be nil
	queries bool
	effects *atomic.Int64 // may be nil
}

func (v importer) app() *holdfast.App {
	var options []holdfast.HandleOption
	if v.varies != nil {
		options = append(options, holdfast.Varies(v.varies...))
	}
	run := holdfast.NewWorkflow[string, string]("import")
	fetch := holdfast.NewActivity[importPage, string]("fetch", options...)
	note := holdfast.NewActivity[string, string]("note")
	proceed := holdfast.NewSignal[holdfast.Void](run, "proceed")
	if v.queries {
		holdfast.NewQuery[holdfast.Void, int](run, "size")
	}

	function := func(v importer) importFunction {
		return func(ctx *holdfast.WorkflowContext, end string) (string, error) {
			if end == "at once" {
				note.Send(ctx, fmt.Sprint(v.size))
				return "", nil
			}
			if v.before != nil {
				v.before(ctx)
			}

			page := importPage{Size: v.size}
			if v.clock {
				page.At = time.Now()
			}
			_, err := fetch.Call(ctx, page)
			if end == "wait" && err == nil {
				_, err = proceed.Receive(ctx).Await(ctx)
			}
			if end == "fail" {
				return "", errors.New("the import has failed")
			}
			if next, isTail := strings.CutPrefix(end, "tail, "); isTail {
				return run.Tail(ctx, ctx.ID(), next)
			}
			if v.last != "" {
				note.Send(ctx, v.last)
			}
			return "", err
		}
	}

	binding := run.Handle(function(v)).Edition(cmp.Or(v.edition, 1))
	if v.earlier != nil {
		binding.Earlier(1, function(*v.earlier))
	}
	return holdfast.NewApp("imports", binding, note.Handle(echo), fetch.Handle(func(context.Context, importPage) (string, error) {
		if v.effects != nil {
			v.effects.Add(1)
		}
		return "", nil
	}))
}

var (
	smallPages = importer{size: 25}
	largePages = importer{size: 40}
	importRun  = holdfast.NewWorkflow[string, string]("import")
)

// serveImports starts a server of a version, whose clock is behind by some time.
func serveImports(t testing.TB, dir string, v importer, behind time.Duration) *runningServer {
	t.Helper()
	c := Config{DataDir: dir, App: v.app(), Partitions: 4, wall: func() time.Time { return time.Now().Add(-behind) }}
	return startServer(t, c).waitReady()
}

// runImports lets some runs complete, one after the other.
func (r *runningServer) runImports(input string, ids ...string) {
	r.t.Helper()
	for _, id := range ids {
		if _, err := importRun.Call(r.Client().With(r.t.Context()), id, input); err != nil {
			r.t.Fatal(err)
		}
	}
}

// awaitImport starts a run that waits after its step.
func (r *runningServer) awaitImport(id string) {
	r.t.Helper()
	r.does("POST workflows/import/" + id + ` "wait"`)
	r.answerWith("workflows?is=awaiting", `"id":"`+id+`"`)
}

func numberedIDs(prefix string, count int) (ids []string) {
	for n := range count {
		ids = append(ids, fmt.Sprint(prefix, n))
	}
	return ids
}

// inEachPlace runs a test against a server, against its directory, and against a server that has the runs only on disk.
func inEachPlace(t *testing.T, s *runningServer, v importer, test func(where ...string)) {
	t.Helper()
	test("--server", s.Addr())
	endAll(t, s)
	test("--data", s.config.DataDir)

	s = serveImports(t, s.config.DataDir, v, 0)
	test("--server", s.Addr())
	endAll(t, s)
}

func TestCheckFailsIfARunLikeAnEndedOneWouldBeParked(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports("", "acme")

	var effects atomic.Int64
	inEachPlace(t, s, smallPages, func(where ...string) {
		wantCheck(t, largePages.app(), 1, "import/acme: the run has ended, but a run like it would be parked: workflow import/acme does not match its journal: step 1", where...)
		wantCheck(t, largePages.app(), 1, "Size was 25 and is now 40; name the field in Varies, or make the change in a new edition, or behind Patch; "+
			"--open-only leaves ended runs out\n1 ended run, 0 states, 0 waiting inputs and 0 runs checked, 1 problem\n", where...)

		found := checked(t, importer{size: 40, effects: &effects}.app(), 1, where...)
		if len(found) != 1 {
			t.Fatalf("got %+v, want one finding", found)
		}
		if f := found[0]; !f.Ended || f.Acceptable || f.Warning || fmt.Sprint(f.Of, f.Workflow, f.ID, f.Step, f.Field, f.Old, f.New) != "runimportacme1Size2540" {
			t.Errorf("got %+v, want the field Size in step 1 of the ended run import/acme", f)
		}
		wantCheck(t, largePages.app(), 1, `"ended":true`, append(where, "--json")...)
		wantCheck(t, largePages.app(), 0, "0 runs checked, 0 problems\n", append(where, "--open-only")...)
	})
	if effects.Load() > 0 {
		t.Error("the replay has called the activity")
	}
}

func TestCheckFailsOnCodeThatNoRestartSurvives(t *testing.T) {
	t.Parallel()
	withClock := importer{size: 25, clock: true}
	s := serveImports(t, t.TempDir(), withClock, 0)
	s.runImports("", "acme")

	inEachPlace(t, s, withClock, func(where ...string) {
		wantCheck(t, withClock.app(), 1, ": At was ", where...)
		wantCheck(t, importer{size: 25, clock: true, varies: []string{"At"}}.app(), 0, "1 ended run,", where...)
	})
}

func TestCheckPassesTheSafeChangesOfAnEndedRun(t *testing.T) {
	t.Parallel()
	first := importer{size: 25, last: "done"}
	s := serveImports(t, t.TempDir(), first, 0)
	s.runImports("", "acme")
	sleep := func(ctx *holdfast.WorkflowContext) { _ = ctx.Sleep(time.Second) }
	patched := func(ctx *holdfast.WorkflowContext) {
		if ctx.Patch("pause") {
			sleep(ctx)
		}
	}

	inEachPlace(t, s, first, func(where ...string) {
		for name, v := range map[string]importer{
			"the same code":              first,
			"Varies":                     {size: 40, varies: []string{"Size"}},
			"Patch":                      {size: 25, before: patched},
			"an edition with Earlier":    {size: 40, edition: 2, earlier: &first},
			"a message of the last turn": {size: 25, last: "finished"},
		} {
			t.Log(name)
			wantCheck(t, v.app(), 0, "1 ended run, 0 states", where...)
		}

		// These make the check fail if they are replayed.
		wantCheck(t, importer{size: 25, before: sleep}.app(), 1, "for timer", where...)
		wantCheck(t, importer{size: 25, edition: 2, earlier: &largePages}.app(), 1, "Size was 25", where...)

		wantCheck(t, importer{size: 40, edition: 2}.app(), 0, "new runs take it\n0 states", where...)
		wantCheck(t, holdfast.NewApp("imports", holdfast.NewActivity[string, string]("note").Handle(echo)), 0, "0 runs checked, 0 problems\n", where...)
	})
}

func TestCheckReplaysTheRunsThatTheirCodeHasEndedAfterAWait(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports("", "completed", "erased")
	s.runImports("at once", "one-turn")
	for _, id := range []string{"cancelled", "terminated", "open"} {
		s.awaitImport(id)
	}
	s.does(`POST workflows/import/failed "fail"`, "POST workflows/import/cancelled/cancel", "POST workflows/import/terminated/terminate")
	s.answerWith("workflows/import/failed", `"status":"failed"`)
	s.answerWith("workflows/import/cancelled", `"status":"cancelled"`)
	if err := importRun.Erase(s.Client().With(t.Context()), "erased"); err != nil {
		t.Fatal(err)
	}

	const ended = ": the run has ended, but"
	inEachPlace(t, s, smallPages, func(where ...string) {
		wantFindings(t, checked(t, largePages.app(), 1, where...), "completed"+ended, "failed"+ended, "cancelled"+ended, "open: workflow import/open")
		wantCheck(t, largePages.app(), 1, "3 ended runs, such as import/", where...)
		wantCheck(t, largePages.app(), 1, "and 1 run checked, 4 problems\n", where...)
		wantFindings(t, checked(t, largePages.app(), 1, append(where, "--open-only")...), "open: workflow import/open")
	})
}

func TestCheckLooksBackOneHourFromTheServersClockOrTheNewestRecord(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := serveImports(t, dir, smallPages, 2*time.Hour)
	s.runImports("", "old")
	s.awaitImport("long")
	endAll(t, s)
	wantFindings(t, checked(t, largePages.app(), 1, "--data", dir), "old: the run has ended", "long: workflow")

	s = serveImports(t, dir, smallPages, 0)
	s.does("POST workflows/import/long/signals/proceed")
	s.answerWith("workflows/import/long", `"status":"completed"`)
	inEachPlace(t, s, smallPages, func(where ...string) { wantFindings(t, checked(t, largePages.app(), 0, where...)) })
}

func TestCheckJudgesAnEndedRunByItsPresentJournal(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports("", "restarted")
	s.awaitImport("accepted")
	s.awaitImport("moved")

	// Edition 1 has changed in place, and edition 2 has the earlier code.
	second := importer{size: 25, edition: 2, earlier: &largePages}
	s = s.deploy(t, second.app())
	defer endAll(t, s)
	s.does("POST workflows/import/accepted/accept", "POST workflows/import/moved/set-edition?to=2")
	s.does("POST workflows/import/accepted/signals/proceed", "POST workflows/import/moved/signals/proceed")
	s.answerWith("workflows/import/accepted", `"status":"completed"`)
	s.answerWith("workflows/import/moved", `"status":"completed"`)
	wantCheck(t, second.app(), 1, "import/restarted: the run has ended", "--server", s.Addr())
	wantCheck(t, second.app(), 1, "3 ended runs, 0 states, 0 waiting inputs and 0 runs checked, 1 problem\n", "--server", s.Addr())

	s.does("POST workflows/import/restarted/restart?force=true")
	s.answerWith("workflows/import/restarted", `"status":"completed"`)
	wantCheck(t, second.app(), 0, "3 ended runs, 0 states", "--server", s.Addr())
}

func TestCheckReplaysOnlyTheLastPassOfARun(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports("tail, ", "last-pass-fetches")
	s.runImports("tail, at once", "first-pass-fetches")

	inEachPlace(t, s, smallPages, func(where ...string) {
		wantFindings(t, checked(t, largePages.app(), 1, where...), "last-pass-fetches: the run has ended")
	})
}

func TestCheckFailsOnAnEndedRunWhoseStepsAVariableOfTheProcessHasDecided(t *testing.T) {
	t.Parallel()
	var isWarm atomic.Bool
	v := importer{size: 25, before: func(ctx *holdfast.WorkflowContext) {
		if isWarm.Load() {
			_ = ctx.Sleep(time.Second)
		}
	}}
	s := serveImports(t, t.TempDir(), v, 0)
	defer endAll(t, s)
	s.runImports("", "acme")
	wantCheck(t, v.app(), 0, "1 ended run,", "--server", s.Addr())

	isWarm.Store(true)

	wantCheck(t, v.app(), 1, "import/acme: the run has ended", "--server", s.Addr())
}

// The formats 1 and 2 have ended runs in checkpoints, and no index of runs. Format 7 lacks that of open work.
func TestCheckReplaysTheEndedRunsInTheDataOfARelease(t *testing.T) {
	skipUnderRace(t, "opens the data of an older release")
	changed := holdfast.NewApp("depot", ship.Handle(func(ctx *holdfast.WorkflowContext, s shipment) (crate, error) {
		return s.Parcel, ctx.Sleep(time.Second)
	}))
	for format, keys := range map[int][]string{1: laterKeys, 2: laterKeys, 3: depotKeys, 6: depotKeys, 7: depotKeys} {
		t.Run(fmt.Sprint("format", format), func(t *testing.T) {
			t.Parallel()
			dir := unpack(t, readGolden(t, fmt.Sprintf("testdata/releases/0.9.0/directory-format%d.txt", format)))
			endedProblems := func(app *holdfast.App) (ids []string) {
				for _, f := range checked(t, app, 1, "--data", dir) { // both apps lack some kinds of the data
					if f.Ended && !f.Warning {
						ids = append(ids, f.ID)
					}
				}
				return ids
			}

			if got := endedProblems(depotApp()); len(got) > 0 {
				t.Errorf("with the same code: got problems of the ended runs %v, want none", got)
			}
			got := endedProblems(changed)
			for _, key := range keys {
				if !slices.Contains(got, key+"-completed") || !slices.Contains(got, key+"-failed") {
					t.Errorf("with other steps: got problems of the ended runs %v, want the completed and the failed run of %s", got, key)
				}
			}
		})
	}
}

// billing returns an app whose workflow has an input and a result of some types, and passes neither on.
func billing[In, Result any](result Result, options ...holdfast.HandleOption) *holdfast.App {
	price := holdfast.NewActivity[string, Result]("price")
	return holdfast.NewApp("billing", price.Handle(func(context.Context, string) (Result, error) { return result, nil }),
		holdfast.NewWorkflow[In, string]("bill", options...).Handle(func(ctx *holdfast.WorkflowContext, _ In) (string, error) {
			_, err := price.Call(ctx, "tea")
			return "", cmp.Or(err, ctx.Sleep(time.Millisecond))
		}))
}

func TestCheckFailsOnlyOnTheLostFieldsThatWouldParkARunLikeAnEndedOne(t *testing.T) {
	t.Parallel()
	s := startServer(t, Config{DataDir: t.TempDir(), App: billing[feeInCents](feeInCents{7})}).waitReady()
	defer endAll(t, s)
	s.does(`POST workflows/bill/a {"Cents":777}`)
	s.answerWith("workflows/bill/a", `"status":"completed"`)

	wantCheck(t, billing[feeAsAmount](feeInCents{}), 1, "would be parked: the input of workflow bill/a has lost a field", "--server", s.Addr())
	wantCheck(t, billing[feeInCents](feeAsAmount{}), 1, "would be parked: the result of activity price in workflow bill/a has lost a field", "--server", s.Addr())
	wantCheck(t, billing[feeAsAmount](feeAsAmount{}, holdfast.Drops("Cents")), 0, "1 ended run,", "--server", s.Addr())
	wantCheck(t, billing[struct{}](struct{}{}), 0, "1 ended run,", "--server", s.Addr())
}

// vaultCodec is JSON that depends on a store.
type vaultCodec struct{ outage error }

func (vaultCodec) ContentType() string { return "application/x-vault" }

func (vaultCodec) Marshal(v any) ([]byte, error) { return json.Marshal(v) }

func (c vaultCodec) Unmarshal(b []byte, v any) error { return cmp.Or(c.outage, json.Unmarshal(b, v)) }

func TestCheckDoesNotBlameTheCodeOfAnEndedRunForTheOutageOfACodec(t *testing.T) {
	t.Parallel()
	app := func(outage error) *holdfast.App {
		return billing[feeInCents](feeInCents{7}, holdfast.WithCodec(vaultCodec{outage}))
	}
	s := startServer(t, Config{DataDir: t.TempDir(), App: app(nil)}).waitReady()
	defer endAll(t, s)
	bill := holdfast.NewWorkflow[feeInCents, string]("bill", holdfast.WithCodec(vaultCodec{}))
	if _, err := bill.Call(s.Client().With(t.Context()), "a", feeInCents{777}); err != nil {
		t.Fatal(err)
	}

	down := app(holdfast.ErrUnavailable.Withf("the vault is down"))
	wantCheck(t, down, 1, "bill/a: the run has ended, and could not be replayed: ", "--server", s.Addr())
	wantCheck(t, down, 0, "0 problems", "--server", s.Addr(), "--open-only")
}

func TestCheckReplaysTheNewestRunsOfAllPartitionsAndWarnsOfTheOthers(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports("", "oldest")
	s = s.deploy(t, largePages.app())
	s.runImports("", numberedIDs(strings.Repeat("long-id-", 50), inventory.RecentRunsMax-1)...)
	wantFindings(t, checked(t, largePages.app(), 1, "--server", s.Addr()), "oldest: the run has ended")

	s.runImports("", "newest")
	inEachPlace(t, s, largePages, func(where ...string) {
		wantCheck(t, largePages.app(), 0, "warning: not checked: the ended runs of workflow import in the last hour, beyond the newest 100\n"+
			"100 ended runs, 0 states, 0 waiting inputs and 0 runs checked, 0 problems, 1 warning\n", where...)
	})
}

func TestCheckReadsALimitedSizeOfJournals(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	s.runImports(strings.Repeat("x", 900<<10), numberedIDs("large-", 20)...)

	received := 0
	checkedWithPartitions(t, s, smallPages.app(), 4, func(_ int, _ inventory.Part, page *inventory.Page) {
		received += len(page.Ended)
	})
	if received != 18 {
		t.Errorf("got %d journals of 900 KiB, want the 18 that fit into 16 MiB", received)
	}
	inEachPlace(t, s, smallPages, func(where ...string) {
		wantCheck(t, smallPages.app(), 0, "in the last hour, beyond 16 MiB of journals\n18 ended runs, ", where...)
	})
}

func TestCheckReadsAnEndedRunOnceForItsQueriesAndItsReplay(t *testing.T) {
	t.Parallel()
	first := importer{size: 25, queries: true}
	s := serveImports(t, t.TempDir(), first, 0)
	defer endAll(t, s)
	s.runImports("", "acme")
	changed := importer{size: 25, queries: true, before: func(ctx *holdfast.WorkflowContext) { _ = ctx.Sleep(time.Second) }}

	received := 0
	found := checkedWithPartitions(t, s, changed.app(), 4, func(_ int, _ inventory.Part, page *inventory.Page) { received += len(page.Ended) })

	const queries = "acme: the queries of 1 ended run would fail"
	wantFindings(t, found, "acme: the run has ended", queries)
	wantFindings(t, checked(t, changed.app(), 0, "--server", s.Addr(), "--open-only"), queries)
	if received != 1 {
		t.Errorf("got the journal %d times, want once", received)
	}
}

func TestCheckFindsTheSentActivityOfOneAmongManyEndedRuns(t *testing.T) {
	t.Parallel()
	mail := holdfast.NewActivity[string, string]("mail")
	sends := importRun.Handle(func(ctx *holdfast.WorkflowContext, to string) (string, error) {
		if to != "" {
			mail.Send(ctx, to)
		}
		return "", nil
	})
	c := Config{DataDir: t.TempDir(), App: holdfast.NewApp("imports", sends, mail.Handle(never)), Partitions: 1, ShutdownTimeout: 200 * time.Millisecond}
	s := startServer(t, c).waitReady()
	s.runImports("", numberedIDs("plain-", 20)...)
	s.runImports("ann", "mailing")
	_ = s.end() // the activity still runs

	s = startServer(t, c).waitReady()
	wantFindings(t, checked(t, smallPages.app(), 1, "--server", s.Addr()), "mailing: activity mail has no code")
	_ = s.end()
	wantFindings(t, checked(t, smallPages.app(), 1, "--data", c.DataDir), "mailing: activity mail has no code")
}

func TestCheckWarnsOfAServerThatCannotListRecentRuns(t *testing.T) {
	t.Parallel()
	s := serveImports(t, t.TempDir(), smallPages, 0)
	defer endAll(t, s)
	s.runImports("", "acme")

	found := checkedWithPartitions(t, s, largePages.app(), 4, func(_ int, asked inventory.Part, page *inventory.Page) {
		page.HasRecent = false
		page.Now = 0
		if asked > inventory.PartField {
			t.Errorf("got a request for part %d, which release 0.9.0 refuses", asked)
		}
	})

	if len(found) != 1 || !found[0].Warning || !strings.HasPrefix(found[0].Problem, "the server is too old to list the ended runs") {
		t.Errorf("got %+v, want one warning", found)
	}
}

func TestJournalsOfEndedRunsNeedTheRoleForThoseOfOpenRuns(t *testing.T) {
	t.Parallel()
	site := accesstest.NewSite(t)
	h := serveGuests(t, site, memoryConfig(t)).Handler()
	refused := []string{site.Token("caller", access.Call), site.Token("limited", access.Operate, "visit")}
	operator := site.Token("operator", access.Operate)

	wanted := []inventory.Wanted{{Ref: msg.Ref{Kind: "visit", Key: "a"}, BytesMax: 1 << 20}}
	for _, from := range []inventory.Cursor{{Part: inventory.PartState}, {Part: inventory.PartRecent}, {Part: inventory.PartJournal, Runs: wanted}} {
		line := "GET " + inventory.Path + "?after=" + base64.RawURLEncoding.EncodeToString(codec.Append(nil, &from))
		for n, token := range refused {
			if got := statusAs(h, token, line); got != http.StatusForbidden {
				t.Errorf("part %d with token %d: got %d, want 403", from.Part, n, got)
			}
		}
		if got := statusAs(h, operator, line); got == http.StatusForbidden {
			t.Errorf("part %d: got 403 for an operator", from.Part)
		}
	}
}

// wantEndedRunsThroughEach completes some runs, and wants that each node gives the check all of them.
func wantEndedRunsThroughEach(t *testing.T, servers []*runningServer) {
	t.Helper()
	defer endAll(t, servers...)
	for _, id := range numberedIDs("run-", 8) {
		livetest.Eventually(t, "the run completes", func() bool {
			_, err := importRun.Call(servers[0].Client().With(t.Context()), id, "")
			return err == nil
		})
	}

	for _, s := range servers {
		livetest.Eventually(t, "a check that no change of owners interrupts finds all runs", func() bool {
			var out bytes.Buffer
			code := CheckWorkflows(t.Context(), largePages.app(), []string{"--server", s.Addr()}, &out, &out)
			return code == 1 && strings.HasSuffix(out.String(), "8 ended runs, 0 states, 0 waiting inputs and 0 runs checked, 8 problems\n")
		})
	}
}

func TestCheckReplaysEndedRunsThroughEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for an election in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	for n := range configs {
		configs[n].App = smallPages.app()
	}
	wantEndedRunsThroughEach(t, startAll(t, configs[:]))
}

func TestCheckReplaysEndedRunsThroughEachNodeOfACluster(t *testing.T) {
	fulltest.Drill(t)
	url := database.ForTest(t).URL()
	var servers []*runningServer
	for range 2 {
		servers = append(servers, startServer(t, Config{Cluster: url, Groups: 2, Partitions: 4, App: smallPages.app()}).waitReady())
	}
	wantEndedRunsThroughEach(t, servers)
}
