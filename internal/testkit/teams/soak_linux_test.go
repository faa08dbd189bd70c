//go:build integration

package teams

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	answers "github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/trend"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

var soakTime = flag.Duration("soak", 0, "run the soak for this `time`, and judge its use of memory and disk")

const (
	// soakRetention outlasts the checks of the slowest purchase. After a kill, its cancellation awaits the lost attempt for 40 seconds.
	soakRetention = 90 * time.Second
	// soakTimeMin lets the retention fill within the first third of the calm, which a trend leaves out.
	soakTimeMin = 10 * soakRetention

	purchasePause = 100 * time.Millisecond
	mebibyte      = 1 << 20

	// blowsMin gives each application both signals, even if a busy machine delays them.
	blowsMin = 4

	// logMiBMax is the guide's allowance for the log, which can take hours to reach its full size.
	logMiBMax = 400e6 / mebibyte
	// emptyBytesMax bounds the files of a store that has only the rows of its partitions, which take about 9 KiB.
	emptyBytesMax = 32 << 10
)

// gauge is a column of the samples.
type gauge struct {
	name  string
	noise float64 // a rise that means nothing
	scope scope
}

// scope says how a gauge is judged.
type scope int

const (
	ofProcess scope = iota // a restart resets it, so it must level off during the calm
	ofStore                // it must level off during the whole soak
	ofEntries              // the same, and it must be 0 after the retention
	ofWork                 // the same, but its peaks follow the outages
	ofAnswers              // their peaks do so too, but they outlast the work by the retention
	ofIdle                 // a restart extends their TTL by an eighth, so they must level off during the calm, and be 0 after the retention
	ofLog                  // it must stay within logMiBMax
)

// A leak of one entry for each purchase adds 3,000 in a third of the shortest soak.
var gauges = []gauge{
	{"heap-MiB", 2, ofProcess}, {"resident-MiB", 16, ofProcess}, {"goroutines", 50, ofProcess}, {"in-memory", 100, ofProcess},
	{"state-MiB", 1, ofStore}, {"log-MiB", 0, ofLog},
	{"keys", 100, ofEntries}, {"keys-KiB", 100, ofEntries}, {"deputies", 100, ofEntries},
	{"entities", 100, ofIdle}, {"runs", 100, ofEntries},
	{"ferries", 20, ofWork}, {"lookouts", 20, ofWork}, {"timers", 20, ofWork}, {"activities", 20, ofWork}, {"messages", 20, ofWork},
	{"waiting", 20, ofWork}, {"repeats", 20, ofWork}, {"answers", 100, ofAnswers},
}

// sample has the values of one application, by the names of the gauges.
type sample map[string]float64

func (s sample) cell(g gauge) string { return fmt.Sprintf("%.5g", s[g.name]) }

// soak is a fleet under a steady load.
type soak struct {
	*fleet
	length time.Duration
	pause  time.Duration // between two samples
	reread time.Duration // between the two checks of a purchase

	purchases    int
	kills, stops int
	peakMiB      map[team]float64 // of the resident size, over all processes of an application
	foundMiB     map[team]float64 // the limit that an application has last reported
	samples      map[team][]sample
	calm         map[team][]sample // those of the middle, in which no process ends

	mu      sync.Mutex
	checked map[string]int // the purchases that have had the right values, by the names of their fates
}

func (s *soak) blows() int { return s.kills + s.stops }

// Goal: calls between applications stay exact and leak nothing, however long they go on, through kills and an operator's
// cancellations and restarts. Method: with a short retention, a steady load has a constant state. So each gauge must level
// off, each process must stay within its limit of memory, and the stores must be empty after the load.
// Without -soak, the test is too short for trends.
func TestSoakLeavesNothingBehind(t *testing.T) {
	isLong := *soakTime != 0
	if isLong && *soakTime < soakTimeMin {
		t.Fatalf("-soak is %v: it must be at least %v", *soakTime, soakTimeMin)
	}
	s := &soak{length: *soakTime, pause: 5 * time.Second, reread: 20 * time.Second,
		peakMiB: map[team]float64{}, foundMiB: map[team]float64{}, samples: map[team][]sample{}, calm: map[team][]sample{}, checked: map[string]int{}}
	if !isLong {
		fulltest.Slow(t, "kills processes")
		s.length = 18 * time.Second
		s.pause = 500 * time.Millisecond
		s.reread = time.Second
	}
	s.launchOffices(t)
	defer s.checkMemory()

	s.run()
	s.checkTotals()
	s.checkCoverage()
	if t.Failed() {
		return
	}

	if isLong {
		s.judgeTrends()
	} else {
		// So short a retention would not outlast an outage, and requests could then take effect twice.
		s.retain(time.Second)
		for _, app := range s.apps() {
			s.stopWatched(app)
			s.start(app)
		}
	}
	s.awaitEmptiness()
}

func (s *soak) launchOffices(t *testing.T) {
	s.fleet = newProcessFleet(t, backOffice(), 1)
	s.pauseMax = 500 * time.Millisecond
	for app := range offices {
		only := slices.Concat(limits[app], []string{"dock", string(app) + "-total", string(app) + "-collector"})
		s.callerTokens[app] = s.addToken(app, "soak", access.Grant{Role: access.Call, Only: only})
	}
	s.retain(soakRetention)
	s.limitMemory()
	s.launch()
}

// retain sets the retention of runs, idle entities and idempotency keys for the next start.
func (s *soak) retain(retention time.Duration) {
	for app := range offices {
		p := s.processes(app)
		p.role.Retention = retention
		p.nodes[0].flags = []string{"--partitions=4", fmt.Sprintf("--memory=%dMiB", soakCacheMiB), "--retention=" + retention.String()}
	}
}

// run takes samples under the load. It ends processes only in the first and the last sixth, because a restart hides their leaks.
func (s *soak) run() {
	var all sync.WaitGroup
	var isOver atomic.Bool
	defer all.Wait()
	defer isOver.Store(true)

	all.Go(func() {
		for ticks := time.Tick(purchasePause); !isOver.Load(); <-ticks {
			s.purchases++
			number := s.purchases
			all.Go(func() { s.buyAndCheck(number) })
		}
	})

	s.printRow("time", "app", func(g gauge) string { return g.name })
	began := time.Now()
	for round := 0; !s.t.Failed() && (time.Since(began) < s.length || s.blows() < blowsMin); round++ {
		time.Sleep(s.pause)
		elapsed := time.Since(began)
		isCalm := elapsed > s.length/6 && elapsed < s.length*5/6
		for _, app := range s.apps() {
			use := s.takeSample(app)
			s.printRow(elapsed.Round(time.Second).String(), app, use.cell)
			s.samples[app] = append(s.samples[app], use)
			if isCalm {
				s.calm[app] = append(s.calm[app], use)
			}
		}

		if (!isCalm || s.blows() < blowsMin) && round%2 == 1 {
			s.strike()
		}
	}
}

// strike ends the applications in turn: each with SIGKILL, and then each with SIGTERM.
func (s *soak) strike() {
	app := s.apps()[s.blows()%2]
	if s.blows()%4 < 2 {
		s.notePeak(app)
		s.processes(app).kill()
		s.kills++
	} else {
		s.stopWatched(app)
		s.stops++
	}

	// A sample may miss the short life of a remote outbox. An outage shows that the count can see one.
	if app == shipping {
		livetest.Eventually(s.t, "orders has a ferry", func() bool {
			remoteOutboxes, _ := s.countCouriers(orders)
			return remoteOutboxes > 0
		})
	}
	s.start(app)
}

// buyAndCheck reads the books twice, so that a late repeat shows. They expire before the end of the soak.
func (s *soak) buyAndCheck(number int) {
	fate := fateOf(number)
	on := &stage{venue: s.venue, scenario: fate.name, id: idOf(number), fatalf: func(format string, args ...any) {
		s.t.Errorf(format, args...)
		runtime.Goexit()
	}}

	if fate.operate != nil {
		on.must(errorOf(purchase.Submit(on.orders(), on.id, number)))
		fate.operate(on)
	}
	result, err := purchase.Call(on.orders(), on.id, number)
	outcome := "completed: " + result
	if err != nil {
		outcome = "failed: " + codeOf(err)
	}
	if outcome != fate.outcome {
		on.fatalf("purchase %s: got %q and the error %v, want %s", on.id, result, err, fate.outcome)
	}
	if run := on.lastRun(); run != fate.run {
		on.fatalf("purchase %s: got %q, want %q", on.id, run, fate.run)
	}

	on.wantDepot(fate.depot)
	on.wantPage(page{shipping, depots, on.id + "/stock", "reserved, taken"})
	on.wantPage(page{shipping, depots, on.id + "/route", "announced"})
	time.Sleep(s.reread)
	for _, p := range on.pages {
		if got := p.read(on.shipping()); got != p.want {
			on.fatalf("%v at the second check: got %q, want %q", p, got, p.want)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked[fate.name]++
}

// takeSample reads the store's counters and indexes, so it also finds the entries that have left memory.
func (s *soak) takeSample(app team) sample {
	if process := s.processes(app).nodes[0].process; !process.Running() {
		s.t.Fatalf("%s has ended by itself: %v", app, process.Err())
	}
	s.notePeak(app)

	heap, err := offices[app].heap.Call(s.client(app), "any", holdfast.None)
	s.must(err)
	metrics, err := s.request(app, "GET /metrics")
	s.must(err)
	metric := func(name string) float64 { return s.numberAfter(name+" ", metrics) }
	s.foundMiB[app] = metric("holdfast_memory_limit_bytes") / mebibyte

	var overview answers.Overview
	var kinds answers.Kinds
	var timers answers.TimerPage
	var waiting answers.WaitingPage
	s.get(app, "/v1/overview", &overview)
	s.get(app, "/v1/kinds", &kinds)
	s.get(app, "/v1/timers?limit=1", &timers)
	s.get(app, "/v1/waiting?limit=1", &waiting)

	state := metric("holdfast_store_disk_bytes")
	use := sample{
		"heap-MiB": float64(heap) / mebibyte, "resident-MiB": metric("process_resident_memory_bytes") / mebibyte, "goroutines": metric("go_goroutines"),
		"state-MiB": state / mebibyte, "log-MiB": (float64(overview.DiskBytes) - state) / mebibyte,
		"answers": metric("holdfast_remembered_answers"), "timers": float64(timers.Total), "activities": metric("holdfast_activities"),
		"messages":  float64(overview.Waiting) + metric("holdfast_outbox_messages"),
		"in-memory": metric("holdfast_store_instances_in_memory"), "entities": float64(overview.Entities), "waiting": float64(waiting.Total),
	}
	for _, runs := range overview.Workflows {
		use["runs"] += float64(runs.Count)
	}

	// No list has the queue of repeats itself. A ticket that outlives its request shows in the size of the empty store.
	for _, trouble := range overview.Troubles {
		if trouble.Type == answers.TroubleRemote {
			use["repeats"] += float64(trouble.Count)
		}
	}
	for _, k := range kinds.Kinds {
		use["keys"] += float64(k.Keys)
		use["keys-KiB"] += float64(k.Bytes) / (1 << 10)
		if k.Application != "" {
			use["deputies"] += float64(k.Keys)
		}
	}
	use["ferries"], use["lookouts"] = s.countCouriers(app)

	if parked, letters := metric("holdfast_parked_entities"), s.letters(""); parked > 0 || len(letters) > 0 {
		s.t.Fatalf("got %v parked entities in %s and the dead letters %+v, want none: %s", parked, app, letters, s.troubles(app))
	}
	return use
}

// countCouriers sorts the stored entities of an application's Remote, up to a page of them.
func (s *soak) countCouriers(app team) (remoteOutboxes, remotePollers float64) {
	other := map[team]team{orders: shipping, shipping: orders}[app]
	var stored struct{ Entities []string }
	s.get(app, "/v1/entities/remote."+string(other)+"?limit=1000", &stored)

	for _, key := range stored.Entities {
		if strings.Contains(key, "-waits-") {
			remotePollers++
		} else {
			remoteOutboxes++
		}
	}
	return remoteOutboxes, remotePollers
}

func (s *soak) printRow(clock string, app team, cell func(gauge) string) {
	cells := []string{fmt.Sprintf("%-7s %-8s", clock, app)}
	for _, g := range gauges {
		cells = append(cells, fmt.Sprintf("%*s", len(g.name), cell(g)))
	}
	fmt.Fprintln(s.t.Output(), strings.Join(cells, "  "))
}

// checkTotals compares the effects on the shared keys with the purchases, when nothing more can arrive.
func (s *soak) checkTotals() {
	s.t.Logf("%d purchases under %d SIGKILLs and %d SIGTERMs", s.purchases, s.kills, s.stops)
	if s.t.Failed() {
		return
	}
	s.awaitZero("the work in progress", ofWork)

	// A sample is no snapshot, so a last effect may be under way. A longer wait would report that a wrong total has expired.
	on := s.afterLoad()
	on.patience = 20 * time.Second

	all := total{Count: s.purchases, Sum: s.purchases * (s.purchases + 1) / 2}
	var refunded total
	for number := 1; number <= s.purchases; number++ {
		if fateOf(number).refunds {
			refunded.Count++
			refunded.Sum += number
		}
	}

	wanted := map[team]map[string]total{orders: {"collected": all}, shipping: {"collected": all, "sent": all, "called": all, "refunded": refunded}}
	for app, totals := range wanted {
		for key, want := range totals {
			on.await(fmt.Sprintf("the total %q of %s", key, app), fmt.Sprint(want, nil), func() string {
				got, _, err := offices[app].totals.Inspect(s.client(app), key)
				return fmt.Sprint(got, err)
			})
		}
	}
}

// checkCoverage shows that each fate has happened, that the samples can see what must be gone at the end, and that the
// collectors have begun again.
func (s *soak) checkCoverage() {
	for _, f := range fates {
		s.t.Logf("purchases with the fate %q: %d", f.name, s.checked[f.name])
		if s.checked[f.name] == 0 {
			s.t.Errorf("no purchase has had the fate %q", f.name)
		}
	}
	for _, name := range []string{"keys", "deputies", "answers", "entities", "runs", "lookouts", "timers", "activities", "waiting", "repeats"} {
		if slices.Max(seriesOf(s.samples[orders], name)) == 0 {
			s.t.Errorf("no sample of orders has any %s", name)
		}
	}
	for app, o := range offices {
		if runs, err := o.collector.Runs(s.client(app), "0"); err != nil || len(runs) < 2 {
			s.t.Errorf("a collector of %s: got %d runs and the error %v, want several", app, len(runs), err)
		}
	}
}

func seriesOf(samples []sample, name string) (series []float64) {
	for _, use := range samples {
		series = append(series, use[name])
	}
	return series
}

func (s *soak) judgeTrends() {
	for _, app := range s.apps() {
		for _, g := range gauges {
			series := seriesOf(s.samples[app], g.name)
			if g.scope == ofProcess || g.scope == ofIdle {
				series = seriesOf(s.calm[app], g.name)
			}
			course, err := trend.Of(series)
			s.must(err)
			s.t.Logf("%s of %s: %.5g in the middle third, %.5g in the last", g.name, app, course.Middle, course.Last)

			if g.scope == ofWork || g.scope == ofAnswers {
				course = course.Floors()
			}
			switch {
			case g.scope == ofLog && slices.Max(series) > logMiBMax:
				s.t.Errorf("%s of %s: got %.0f, want at most %.0f", g.name, app, slices.Max(series), logMiBMax)
			case g.scope != ofLog && course.Grows(g.noise):
				s.t.Errorf("%s of %s does not level off: it rises by %.5g, and %.5g is tolerated", g.name, app, course.Rise(), course.Tolerance(g.noise))
			}
		}
	}
}

func (s *soak) afterLoad() *stage {
	return &stage{venue: s.venue, fatalf: s.t.Fatalf, scenario: "after the load"}
}

// awaitZero waits until the gauges of some scopes are 0 in both applications.
func (s *soak) awaitZero(what string, scopes ...scope) {
	s.afterLoad().await(what, "", func() string {
		var left []string
		for _, app := range s.apps() {
			use := s.takeSample(app)
			for _, g := range gauges {
				if slices.Contains(scopes, g.scope) && use[g.name] != 0 {
					left = append(left, fmt.Sprintf("%s has %.5g %s", app, use[g.name], g.name))
				}
			}
		}
		return strings.Join(left, "; ")
	})
}

// awaitEmptiness waits for the end of the retention. A compaction then shows even the rows that no list has.
func (s *soak) awaitEmptiness() {
	// A partition drops its expired answers with its next record. These entities give each a record after the retention.
	for _, app := range s.apps() {
		for n := range 32 {
			_, err := s.request(app, fmt.Sprintf("POST /v1/entities/%s-total/last-%d/touch", app, n))
			s.must(err)
		}
	}

	s.awaitZero("the stored entries", ofEntries, ofAnswers, ofIdle, ofWork)
	for _, app := range s.apps() {
		s.command(app, "compact", "--server", s.processes(app).nodes[0].address)
		use := s.takeSample(app)
		s.printRow("end", app, use.cell)
		if size := use["state-MiB"] * mebibyte; size > emptyBytesMax {
			s.t.Errorf("the rows of %s: got %.0f bytes after a compaction, want at most %d", app, size, emptyBytesMax)
		}
	}
}
