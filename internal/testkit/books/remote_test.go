//go:build integration

package books

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a request to another application is in the description of its run, in the overview and in a metric while it
// waits, and an erasure names it. Method: two servers in virtual time, with a network that fails on command.

var (
	purses    = holdfast.NewEntity[int]("purse")
	debit     = holdfast.NewUpdate[int, int](purses, "debit")
	inscribe  = holdfast.NewUpdate[string, int](purses, "inscribe")
	parcels   = holdfast.NewWorkflow[int, int]("parcel")
	arrived   = holdfast.NewSignal[int](parcels, "arrived")
	errBroke  = holdfast.NewError("broke", holdfast.Conflict)
	purchases = holdfast.NewWorkflow[string, int]("purchase")
	done      = holdfast.NewSignal[int](purchases, "done")
	clerks    = holdfast.NewEntity[int]("clerk")
	bill      = holdfast.NewUpdate[int, int](clerks, "bill")
)

// partnerApp refuses negative amounts. A parcel fails if its signal has one.
func partnerApp() *holdfast.App {
	return holdfast.NewApp("partner",
		debit.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			if cents < 0 {
				return 0, errBroke.Withf("the purse is empty")
			}
			ctx.State += cents
			return ctx.State, nil
		}),
		inscribe.Handle(func(*holdfast.UpdateContext[int], string) (int, error) { return 0, nil }),
		parcels.Handle(func(ctx *holdfast.WorkflowContext, _ int) (int, error) {
			n, err := arrived.Receive(ctx).Await(ctx)
			if n < 0 {
				return 0, errors.New("the van has sunk")
			}
			return n, err
		}))
}

// buy does the thing that its input names, with the purse or parcel of its own id.
func buy(ctx *holdfast.WorkflowContext, what string) (int, error) {
	switch id := ctx.ID(); what {
	case "call":
		return debit.Call(ctx, id, 5)
	case "child":
		return parcels.Call(ctx, id, 0)
	case "refused":
		debit.Send(ctx, id, -5)
		return 0, nil
	case "later":
		debit.Send(ctx, id, 5, holdfast.After(time.Hour))
		return 0, nil
	default:
		debit.Send(ctx, id, 5)
		debit.Send(ctx, id, 6)
		parcels.Send(ctx, id, 0)
		arrived.Send(ctx, id, 1)
		return done.Receive(ctx).Await(ctx)
	}
}

// The conditions of the network to the partner.
const (
	networkUp int32 = iota
	networkDown
	networkSilent
)

// partner is the other application with the network to it.
type partner struct {
	server   atomic.Pointer[server.Server]
	stop     func() error
	network  atomic.Int32
	received atomic.Int32
}

func (p *partner) RoundTrip(r *http.Request) (*http.Response, error) {
	switch p.network.Load() {
	case networkSilent:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case networkDown:
		return nil, errors.New("connection refused")
	}

	p.received.Add(1)
	w := httptest.NewRecorder()
	arriving := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), r.Body)
	arriving.Header = r.Header
	livetest.Direct(p.server.Load().Handler()).ServeHTTP(w, arriving)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// startEmpty starts the partner without data.
func (p *partner) startEmpty(s *site) {
	opened, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 2}}).Open()
	s.must(err)
	made, err := server.New(server.Config{
		App: partnerApp(), Host: opened, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff, Logger: slog.New(slog.DiscardHandler),
	})
	s.must(err)
	p.stop = livetest.Serve(s, made)
	p.server.Store(made)
}

func (p *partner) client(s *site) *holdfast.ClientContext {
	return p.server.Load().Client().With(s.Context())
}

func withPartner(t *testing.T, test func(*site, *partner), more ...holdfast.Part) {
	p := new(partner)
	dialled := holdfast.Dial("http://localhost", client.WithHTTPClient(&http.Client{Transport: p}))
	app := holdfast.NewApp("shop", holdfast.Parts(more), holdfast.Remote("partner", dialled, purses, parcels), purchases.Handle(buy),
		bill.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (int, error) {
			debit.Send(ctx, ctx.Key(), cents)
			return 0, nil
		}))
	inSite(t, app, func(s *site) {
		p.startEmpty(s)
		defer func() { s.must(p.stop()) }()
		test(s, p)
	})
}

// purchase starts a run for each thing that buy does, with that word as its id, and lets a minute pass.
func (s *site) purchase(things ...string) {
	s.Helper()
	for _, what := range things {
		s.want(fmt.Sprintf("POST /v1/workflows/purchase/%s?wait=0 %q", what, what), "^20")
	}
	time.Sleep(time.Minute)
}

// wantWaits compares the pending steps and the cause of a run. Each "!" stands for an error with a text.
func (s *site) wantWaits(run, failure, cause string, want ...string) {
	s.Helper()
	described := get[answer.Description[client.PendingStep]](s, "/v1/workflows/"+run)
	var got []string
	for _, step := range described.PendingSteps {
		text := step.Kind + " " + step.Name
		if step.Target != nil {
			text += fmt.Sprintf(" %s/%s %s %s", step.Target.Kind, step.Target.Key, step.State, step.Reason)
		}
		if e := step.LastError; e != nil && strings.Contains(e.Message, failure) && step.Attempt > 1 {
			text += "!"
		}
		got = append(got, strings.Join(strings.Fields(text), " "))
	}
	if !slices.Equal(got, want) || !regexp.MustCompile("^"+cause+"$").MatchString(described.Cause.String()) {
		s.Errorf("%s: got %q because it %q, want %q and %q", run, got, described.Cause, want, cause)
	}
}

func (s *site) troubles() []answer.Trouble { return get[answer.Overview](s, "/v1/overview").Troubles }

func TestStepsNameTheApplicationAndTheCauseOfTheirWait(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		const ofChild, refused = "waits for parcel/child in application partner", "connection refused"
		s.purchase("child")
		s.wantWaits("purchase/child", "", ofChild, "child parcel/child remote partner")

		p.network.Store(networkDown)
		s.purchase("call", "sends")
		s.want(`POST /v1/workflows/purchase/unborn?wait=0 "child"`, "^20")
		s.crash()
		time.Sleep(time.Minute)
		s.wantWaits("purchase/child", refused, ofChild+"; last error: .*"+refused+".*", "child parcel/child remote partner!")
		s.wantWaits("purchase/unborn", refused, ".*"+refused+".*", "child parcel/unborn remote partner!")
		s.wantWaits("remote.partner.parcel/child", refused, ofChild+"; .*", "call parcel/child remote partner!")
		s.wantWaits("purchase/call", refused, "waits for debit of purse/call in application partner; .*", "call debit purse/call remote partner!")
		s.wantWaits("purchase/sends", refused, "",
			"send debit purse/sends remote partner!", "send debit purse/sends remote partner!", "send run parcel/sends remote partner!", "signal done")
		s.want("GET /v1/workflows/purchase/call/steps", `"target":\{"kind":"purse","key":"call"\}.*"retries":\d+.*"application":"partner"`)

		p.network.Store(networkUp)
		time.Sleep(time.Minute)
		s.wantWaits("purchase/child", "", ofChild, "child parcel/child remote partner")
		s.wantWaits("purchase/sends", "", "", "signal done")
		s.want("POST /v1/workflows/remote.partner.parcel/child/pause", "^20")
		s.wantWaits("purchase/child", "", "waits for remote.partner.parcel/child, which is paused", "child remote.partner.parcel/child paused")
	})
}

func TestAddressesInTheCauseAreConcealedLikeOtherErrors(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.config.VerboseErrors = new(false)
		s.deploy(s.config.App)
		p.network.Store(networkDown)
		s.purchase("call")
		if got := s.want("GET /v1/workflows/purchase/call", "application partner.*error_id.*"); strings.Contains(got, "connection refused") {
			t.Errorf("got %s, want no text of the network", got)
		}
	})
}

func TestLostRunIsShownAtItsParentWithARemedyThatWorks(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("child")
		s.must(p.stop())
		p.startEmpty(s)
		time.Sleep(2 * time.Minute)

		s.wantWaits("purchase/child", "is lost", ".*parcel/child is lost.*", "child parcel/child remote partner!")
		run := strings.ReplaceAll(s.want("GET /v1/workflows/purchase/child", `holdfast workflow fail ([\w.]+ \w+),`), " ", "/")
		step := s.want("GET /v1/workflows/"+run, `"step":(\d+),"kind":"activity"`)
		s.want("POST /v1/workflows/"+run+"/steps/"+step+"/fail", "^20")
		time.Sleep(time.Second)
		s.want("GET /v1/workflows/purchase/child", `"status":"failed"`)
	})
}

func TestLostRunStartsAgainAfterARestartOfItsParent(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.want(`POST /v1/workflows/purchase/a$b?wait=0 "child"`, "^20")
		time.Sleep(time.Minute)
		s.must(p.stop())
		p.startEmpty(s)
		time.Sleep(2 * time.Minute)

		s.want("GET /v1/workflows/purchase/a$b", `fail remote.partner.parcel 'a\$b', .*holdfast workflow restart PARENT ID --from STEP`)
		s.want("POST /v1/workflows/purchase/a$b/restart?force=true&from=1", "^20")
		time.Sleep(2 * time.Minute)
		s.must(arrived.Submit(p.client(s), "a$b", 7))
		time.Sleep(time.Minute)
		s.want("GET /v1/workflows/purchase/a$b", `"result":7`)
	})
}

func TestStepNamesTheRemoteUnderWhichItsRequestIsStranded(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		original := s.config.App
		p.network.Store(networkDown)
		s.purchase("call")

		dialled := holdfast.Dial("http://localhost", client.WithHTTPClient(&http.Client{Transport: p}))
		s.deploy(holdfast.NewApp("shop", holdfast.Remote("ally", dialled, purses, parcels), purchases.Handle(buy)))
		s.want(`POST /v1/workflows/purchase/neighbour?wait=0 "call"`, "^20")
		time.Sleep(time.Minute)
		const stranded = `waits for debit of purse/call in application partner; last error: the request is stored for Remote\("partner"\), which this program lacks.*`
		s.wantWaits("purchase/call", "", stranded, "call debit purse/call remote partner")
		s.want("GET /v1/workflows/purchase/call/steps", `"application":"partner"`)
		s.wantWaits("purchase/neighbour", "connection refused", ".* in application ally; .*", "call debit purse/neighbour remote ally!")

		p.network.Store(networkUp)
		s.deploy(original)
		time.Sleep(time.Hour)
		s.want("GET /v1/workflows/purchase/call", `"status":"completed"`)
	})
}

func TestFiltersFindARequestByTheTargetThatListsShow(t *testing.T) {
	memo := holdfast.NewWorkflow[int, int]("memo").Handle(func(ctx *holdfast.WorkflowContext, size int) (int, error) {
		return inscribe.Call(ctx, `L,"input/2`, strings.Repeat("x", size))
	})
	withPartner(t, func(s *site, p *partner) {
		s.purchase("refused")
		p.network.Store(networkDown)
		s.want("POST /v1/workflows/memo/large?wait=0 10000", "^20")
		s.purchase("call", "later", "child")

		large := url.QueryEscape(`purse/L,"input/2`)
		for range 2 {
			for list, want := range map[string]int{
				"dead-letters?key=purse/refused":                     1,
				"dead-letters?kind=remote.partner&key=purse/refused": 1,
				"dead-letters?key=purse/ref":                         0,
				"waiting?key=purse/call":                             1,
				"waiting?kind=remote.partner&key=purse/call":         1,
				"waiting?kind=remote.partner&key=purse/later":        1,
				"waiting?kind=remote.partner&key=parcel/child":       1,
				"waiting?kind=remote.partner&key=purse/cal":          0,
				"waiting?kind=purchase&key=purse/call":               0,
				"waiting?find=purse/later":                           1,
				"waiting?find=" + large:                              1,
				"waiting?key=" + large:                               1,
			} {
				if got := s.total("/v1/" + list); got != want {
					s.Errorf("%s: got %d rows, want %d", list, got, want)
				}
			}
			s.want("GET /v1/waiting?key="+large, `"name":"inscribe","sender":"memo/large"`)
			s.want("GET /v1/overview", `"type":"dead_letter".*"key":"purse/refused"`)
			s.deploy(s.config.App) // The second round reads the store.
		}

		s.want("POST /v1/bulk/waiting/end?kind=remote.partner&key=purse/call&until=0s", `"matched":1,"done":1`)
		s.want("POST /v1/bulk/dead-letters/discard?key=purse/refused&until=0s", `"matched":1,"done":1`)
	}, memo)
}

func TestLogOfAnOutageNamesTheTargetOfARequest(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		var log strings.Builder
		s.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s.deploy(s.config.App)
		p.network.Store(networkDown)
		s.purchase("call")

		// The old server must not write while the test reads.
		s.config.Logger = slog.New(slog.DiscardHandler)
		s.deploy(s.config.App)
		if !regexp.MustCompile(`attempts of an activity fail.* key=purse/call `).MatchString(log.String()) {
			s.Errorf("got %s, want a line with purse/call", &log)
		}
	})
}

func TestOutageIsOneTroubleAndAFailedChildCountsOnce(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("child")
		p.network.Store(networkDown)
		began := time.Now()
		s.purchase("call", "sends")

		// Two purses, a sent start, and the question about the child.
		o := get[answer.Overview](s, "/v1/overview")
		if len(o.Troubles) != 1 || o.Entities != 0 {
			t.Fatalf("got %d entities and the troubles %+v, want none and one", o.Entities, o.Troubles)
		}
		got := o.Troubles[0]
		if got.Type != answer.TroubleRemote || got.Application != "partner" || got.Count != 4 || got.Waiting != 1 ||
			!strings.Contains(got.Error.Message, "connection refused") || got.First.Sub(began).Abs() > time.Second {
			t.Errorf("got %+v, want 4 requests and a child of partner since %v", got, began)
		}
		s.want("GET /v1/waiting?kind=remote.partner&find=sends", `"name":"debit","sender":"purchase/sends","input":"5".*"remote":\{"application":"partner","kind":"purse","key":"sends"\}`)
		s.want("GET /v1/waiting?kind=purse", "^404 .*application partner serves purse.*remote.partner")

		p.network.Store(networkUp)
		time.Sleep(time.Minute)
		if got := s.troubles(); len(got) != 0 {
			t.Errorf("got %+v after the outage", got)
		}

		s.must(arrived.Submit(p.client(s), "child", -1))
		time.Sleep(time.Minute)
		o = get[answer.Overview](s, "/v1/overview")
		isOfRemoteChild := func(c answer.RunCount) bool { return c.Name != "purchase" }
		if len(o.Troubles) != 1 || o.Troubles[0].Kind != "purchase" || slices.ContainsFunc(o.Workflows, isOfRemoteChild) {
			t.Errorf("got %+v and %+v, want only the runs of purchase", o.Troubles, o.Workflows)
		}
	})
}

func TestDeadLetterOfASendShowsTheMessageOfItsSender(t *testing.T) {
	withPartner(t, func(s *site, _ *partner) {
		s.purchase("refused")
		letters := get[answer.DeadLetterPage](s, "/v1/dead-letters").DeadLetters
		if len(letters) != 1 || letters[0].Remote == nil {
			t.Fatalf("got %+v, want one for the partner", letters)
		}
		l := letters[0]
		const want = "{partner purse refused} debit -5 purchase/refused debit of purse/refused has failed in application partner: broke: the purse is empty\n"
		if got := fmt.Sprintln(*l.Remote, l.Handler, string(l.Input), l.Sender, l.Reason); got != want {
			t.Errorf("got  %swant %s", got, want)
		}
	})
}

// wantOldest compares the metric with an age, to the second.
func (s *site) wantOldest(want time.Duration) {
	s.Helper()
	got, err := strconv.ParseFloat(s.want("GET /metrics", `holdfast_remote_oldest_request_seconds\{application="partner"\} (\S+)`), 64)
	s.must(err)
	if got < want.Seconds()-1 || got > want.Seconds()+1 {
		s.Errorf("got an age of %v s, want %v", got, want)
	}
}

func TestMetricHasTheAgeOfTheOldestRequest(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("child", "later")
		s.wantOldest(0) // Neither a run that is awaited nor a delayed message is late.

		p.network.Store(networkDown)
		for range 2 {
			s.want("POST /v1/entities/clerk/a/bill 1", "^200")
			time.Sleep(time.Minute)
		}
		s.wantOldest(2 * time.Minute)
		s.crash()
		s.wantOldest(2 * time.Minute)

		// The second request has waited since before its first attempt.
		first := get[answer.WaitingPage](s, "/v1/waiting?find=clerk/a").Waiting[0]
		s.want("POST /v1/waiting/remote.partner/"+first.Key+"/"+first.ID+"/end", "^20")
		time.Sleep(time.Minute)
		s.wantOldest(2 * time.Minute)

		p.network.Store(networkUp)
		time.Sleep(time.Minute)
		s.wantOldest(0)
	})
}

func TestMetricCountsRequestsThatHaveHadNoAttempt(t *testing.T) {
	fulltest.Slow(t, "sends more requests than a node has slots")
	withPartner(t, func(s *site, p *partner) {
		p.network.Store(networkSilent)
		for n := range 600 {
			s.want(fmt.Sprintf("POST /v1/entities/clerk/%d/bill 1", n), "^200")
			time.Sleep(time.Millisecond)
		}

		// Only those that have waited for a slot are left, and they all have begun later than they were made.
		time.Sleep(time.Second) // before the slots turn over
		for _, item := range get[answer.WaitingPage](s, "/v1/waiting?limit=1000").Waiting {
			if item.For == "running" {
				s.want("POST /v1/waiting/remote.partner/"+item.Key+"/"+item.ID+"/end", "^20")
			}
		}
		time.Sleep(5 * time.Second)
		if left := s.total("/v1/waiting"); left != 600-512 {
			t.Fatalf("got %d requests, want those beyond the 512 slots", left)
		}
		s.wantOldest(6 * time.Second)
	})
}

func TestProgramWithoutRemoteHasNoSuchMetric(t *testing.T) {
	inSite(t, partnerApp(), func(s *site) {
		if got := s.want("GET /metrics", ".*"); strings.Contains(got, "holdfast_remote") {
			t.Errorf("got %s", got)
		}
	})
}

// erase erases a purchase with its children, compares the types and kinds of the things that are left, and returns those.
func (s *site) erase(id string, want ...string) []answer.Left {
	s.Helper()
	left := decode[answer.Erasure](s, s.want("POST /v1/erase/purchase/"+id+"?children=true", "^200 (.*)")).Left
	var got []string
	for _, l := range left {
		got = append(got, l.Type+" "+l.Kind)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		s.Fatalf("%s: got %+v, want %q", id, left, want)
	}
	return left
}

func TestErasureTakesTheCopyOfAChildAndNamesItsRun(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("child", "sends")
		for _, id := range []string{"child", "sends"} {
			if l := s.erase(id, "remote parcel")[0]; l.Key != id || !strings.Contains(l.Remedy, "application partner") {
				t.Errorf("got %+v, want parcel/%s of partner", l, id)
			}
			s.must(parcels.Erase(p.client(s), id))
		}

		time.Sleep(time.Minute)
		s.want("GET /v1/workflows/remote.partner.parcel/child/history", `"code":"erased"`)
		s.want("GET /v1/entities/remote.partner", `"entities":\[\]`)
		if got := s.troubles(); len(got) > 0 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestErasureNamesOpenRequestsAndDeadLettersWithRemediesThatWork(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("refused")
		letter := s.erase("refused", "dead_letter remote.partner")[0].Remedy
		s.want("DELETE /v1/dead-letters/"+letter[strings.LastIndex(letter, " ")+1:], "^20")

		p.network.Store(networkDown)
		s.purchase("call", "child", "sends", "later")
		s.want(`POST /v1/workflows/purchase/neighbour?wait=0 "call"`, "^20")
		const waiting = "waiting remote.partner"
		left := slices.Concat(s.erase("call", waiting), s.erase("later", waiting), s.erase("child", "remote parcel", waiting), s.erase("sends", "remote parcel", waiting, waiting))

		for _, l := range slices.DeleteFunc(left, func(l answer.Left) bool { return l.Type != answer.LeftWaiting }) {
			s.want("POST /v1/erase/"+l.Kind+"/"+l.Key, "^409 .*requests for application partner")
			for list := "/v1/waiting?kind=" + l.Kind + "&key=" + l.Key; s.total(list) > 0; time.Sleep(time.Second) {
				s.want("POST /v1/waiting/"+l.Kind+"/"+l.Key+"/"+s.want("GET "+list, `"id":"(\S+?)"`)+"/end", "^20")
			}
		}
		s.want("POST /v1/bulk/dead-letters/discard?kind=remote.partner&until=0s", `"failed":0`)
		for _, id := range []string{"call", "later", "refused"} {
			s.erase(id)
		}
		for _, id := range []string{"child", "sends"} {
			s.erase(id, "remote parcel") // no request is left
		}

		before := p.received.Load()
		p.network.Store(networkUp)
		time.Sleep(2 * time.Hour)
		s.want("GET /v1/workflows/purchase/neighbour", `"status":"completed"`)
		if got := p.received.Load(); got != before+1 {
			t.Errorf("the partner has got %d more requests, want only that of the neighbour", got-before)
		}
	})
}

func TestWaitsForAnotherApplicationCannotBeErased(t *testing.T) {
	withPartner(t, func(s *site, p *partner) {
		s.purchase("child")
		key := s.want("GET /v1/entities/remote.partner", `"entities":\["(\S+?)"\]`)
		s.want("POST /v1/erase/remote.partner/"+key, "^409 .*application partner")
		s.must(arrived.Submit(p.client(s), "child", 7))
		time.Sleep(time.Minute)
		s.want("GET /v1/workflows/purchase/child", `"result":7`)
	})
}
