//go:build integration

package model

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file does the actions of a case about entities, and writes its trace.

const (
	// retriesTime exceeds the pauses between the five attempts of a message.
	retriesTime = 3 * time.Second

	// chainTime exceeds the delays of a chain of messages and reminders.
	chainTime = 21 * time.Second
)

type entitySite struct {
	*site
	root    *script.Node
	release release
	program entityProgram
	unfit   bool          // entities may be parked, so no work has to end
	calmAt  time.Duration // until then, a rush may hold calls

	mu        sync.Mutex
	trace     []exact.Entry
	turns     map[turnContext]int // positions in the trace
	delayed   time.Duration       // until then, locks and retries may hold work back
	trip      int                 // turns until a crash; 0: none
	crashedAt time.Duration       // 0: the store has not crashed since the last start
}

// runEntities runs a case, and returns its trace.
func runEntities(t *testing.T, root *script.Node) []exact.Entry {
	s := &entitySite{site: newSite(t, root), root: root, turns: map[turnContext]int{}}
	s.split()
	s.program = s.release.program(s)
	s.startAll()
	s.pass(pace)
	for _, action := range root.Body {
		s.do(action)
	}
	s.finish()
	s.stopAll()
	return s.trace
}

// startAll starts the servers of all applications. An overdue turn of the first can trip the crash while a later one
// starts. The crash then takes that server too, whether or not it became ready, and settle starts both again.
func (s *entitySite) startAll() {
	for _, side := range s.sides() {
		err := side.tryStart(s.program.app(side))
		if s.hasCrashed() {
			side.crashStore()
		} else {
			s.must(err)
		}
	}
}

// homeOf returns the site whose application has the target of a request.
func (s *entitySite) homeOf(n *script.Node) *site { return s.side(script.IsFar(s.root, n.Word("to"))) }

func (s *entitySite) record(e exact.Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e.At = s.now()
	s.trace = append(s.trace, e)
}

// see adds a text to the record of a turn. The node is that of the turn's input.
func (s *entitySite) see(ctx turnContext, n *script.Node, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if position, known := s.turns[ctx]; known {
		s.trace[position].Text = strings.TrimSpace(s.trace[position].Text + " " + text)
		return
	}
	target := ctx.Info().Target
	e := exact.Entry{Kind: exact.Turn, At: ctx.Now().Sub(s.began), Target: target.Kind + "/" + target.Key, Text: text, Unsure: s.crashedAt > 0}
	e.Waited = s.now() - e.At
	if n.Has("keys") {
		e.Node = n
	}
	s.turns[ctx] = len(s.trace)
	s.trace = append(s.trace, e)
	s.trip--
	if s.trip == 0 {
		s.crash()
	}
}

// crash makes the store crash. The caller holds the mutex.
func (s *entitySite) crash() {
	if s.crashedAt > 0 {
		return
	}
	for _, side := range s.sides() {
		side.crashStore()
	}
	s.crashedAt = s.now()
	for i := len(s.trace) - 1; i >= 0 && s.trace[i].SeenAt() >= s.crashedAt-pace; i-- {
		s.trace[i].Unsure = s.trace[i].Kind == exact.Turn
	}
}

// expectDelay notes that work may be late for a further time.
func (s *entitySite) expectDelay(d time.Duration) {
	s.locked(func() { s.delayed = max(s.delayed, s.now()) + d })
}

func (s *entitySite) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// delay returns the time for which work may still be late.
func (s *entitySite) delay() (d time.Duration) {
	s.locked(func() { d = s.delayed - s.now() })
	return d
}

func (s *entitySite) hasCrashed() (crashed bool) {
	s.locked(func() { crashed = s.crashedAt > 0 })
	return crashed
}

func (s *entitySite) do(n *script.Node) {
	switch n.Op {
	case "state":
		return
	case "sleep":
		s.pass(n.Time("for"))
	case "crash":
		s.locked(s.crash)
		s.restart(n)
	case "restart", "deploy":
		s.restart(n)
	case "trip":
		s.locked(func() { s.trip = n.Int("n") })
	case "hold":
		s.expectDelay(n.Time("for") + retriesTime)
		if _, err := s.program.request(s.client, n); !s.hasCrashed() {
			s.must(err)
		}
	case "rush":
		s.rush(n)
	case "call":
		s.call(n)
	case "redeliver":
		s.redeliver()
	default:
		s.ask(n)
	}
	s.settle(pace)
}

// settle lets time pass, and starts a server again whose store has crashed.
func (s *entitySite) settle(d time.Duration) {
	s.pass(d)
	for s.hasCrashed() {
		s.restart(script.New("restart"))
		s.pass(pace)
	}
	if !s.unfit && s.delay() <= 0 {
		s.record(exact.Entry{Kind: exact.Quiet})
	}
}

func (s *entitySite) restart(n *script.Node) {
	since := s.now()
	s.stopAll()
	if s.delay() > 0 {
		s.expectDelay(s.now() - since + n.Time("down"))
	}
	s.pass(n.Time("down"))
	s.locked(func() {
		if s.crashedAt > 0 {
			since = s.crashedAt
		}
		s.crashedAt = 0
	})
	if n.Op == "deploy" && !s.unfit {
		s.deploy(n)
	}
	s.record(exact.Entry{Kind: exact.Start, Since: since})
	if n.Op == "mend" {
		s.release.layout, s.unfit = "mended", false
		s.program = s.release.program(s)
		s.record(exact.Entry{Kind: exact.Mended})
	}
	s.startAll()
}

// deploy changes the code. MigrateEntry serves only while the entries have never moved.
func (s *entitySite) deploy(n *script.Node) {
	r := &s.release
	r.deaf = n.Has("deaf") && !s.root.Has("affinity") // in an affinity, box would still handle the event
	r.ttl = cmp.Or(n.Time("ttl"), r.ttl)
	switch {
	case n.Has("rename") && r.layout == "":
		r.layout = n.Word("rename")
		s.unfit = true
	case exact.Migrates(n):
		r.migrations = append(slices.Clip(r.migrations), n)
		lazy := n.Has("lazy") && !slices.ContainsFunc(r.migrations, func(m *script.Node) bool { return m.Has("move") || m.Has("layout") })
		s.unfit = r.lazy && !lazy // entries that MigrateEntry has not converted yet
		r.lazy = lazy
		r.layout = n.Word("layout")
	}
	s.record(exact.Entry{Kind: exact.Deploy, Node: n})
	if s.unfit {
		s.record(exact.Entry{Kind: exact.Unfit})
	}
	s.program = r.program(s)
}

// ask sends a request, and records its answer when it arrives.
func (s *entitySite) ask(n *script.Node) {
	if n.Op == "inspect" && s.unfit {
		return
	}
	s.record(exact.Entry{Kind: exact.Request, Node: n})
	if s.release.deaf {
		s.expectDelay(retriesTime)
	}
	home := s.homeOf(n)
	home.requests.Go(func() {
		c := home.client
		if n.Has("leave") {
			ctx, leave := context.WithTimeout(c, n.Time("leave"))
			defer leave()
			c = home.server.Client().With(ctx)
		}
		ask := func() (string, error) { return s.program.request(c, n) }
		if n.Has("http") && !slices.ContainsFunc([]string{"deadline", "leave", "again"}, n.Has) {
			ask = func() (string, error) { return s.askOverHTTP(n) }
		}
		answer, err := ask()
		s.record(exact.Entry{Kind: exact.Answer, Node: n, Text: answerOf(c, answer, err)})
		if err == nil && n.Has("again") {
			s.repeat(n)
		}
	})
}

func (s *entitySite) askOverHTTP(n *script.Node) (string, error) {
	handler := "update"
	if strings.HasPrefix(n.Word("to"), "bot/") {
		handler = exact.MessageOf(n)
	} else if n.Has("creates") {
		handler = "create"
	}
	line := "POST /v1/entities/" + n.Word("to") + "/" + handler
	body, err := json.Marshal(s.program.body(n))
	if err != nil {
		return "", err
	}
	if n.Op == "submit" {
		return exact.Done, s.homeOf(n).request(fmt.Sprintf("%s/send?delay=%v", line, n.Time("after")), string(body), nil)
	}
	var number int
	err = s.homeOf(n).request(line, string(body), &number)
	return fmt.Sprint(number), err
}

func (s *entitySite) redeliver() {
	s.locked(func() { s.trip = 0 })
	letters := s.letters()
	if len(letters) == 0 || s.unfit || s.release.deaf {
		return
	}
	l := letters[0]
	s.record(exact.Entry{Kind: exact.Redeliver, Node: l.node, Target: l.Kind + "/" + l.Key})
	s.must(l.site.request("POST /v1/dead-letters/"+l.ID+"/redeliver", "", nil))
}

// mend deploys code that reads the inputs from before and after a rename. So each message between the two
// applications has to arrive in the end.
func (s *entitySite) mend() {
	s.settle(chainTime)
	s.expectDelay(exact.RemotePause + retriesTime)
	s.restart(script.New("mend"))
	s.settle(exact.RemotePause)
}

// finish lets all work end, and looks at every entity that the case names.
func (s *entitySite) finish() {
	s.locked(func() { s.trip = 0 })
	if s.other != nil && s.release.layout == "input" {
		s.mend()
	}

	s.observe("read")
	s.settle(chainTime)
	for !s.unfit && s.delay() > 0 && s.now() < 10*time.Minute { // machines with a TTL can stay busy for ever
		s.settle(s.delay())
	}
	s.observe("inspect")
	s.observe("read")
	if s.unfit {
		return
	}
	s.record(exact.Entry{Kind: exact.Letters, Lines: s.letterLines()})
	if s.root.Has("ttl") {
		s.settle(3 * s.root.Time("ttl"))
		s.observe("exists")
		if !s.root.Contains("restart", "crash", "trip", "deploy", "entry") { // these delay a deletion, or make new work
			s.record(exact.Entry{Kind: exact.Aged})
		}
	}
}

func (s *entitySite) observe(op string) {
	var targets []string
	for _, n := range s.root.All() {
		targets = slices.Concat(targets, n.List("to"), n.List("keys"))
	}
	slices.Sort(targets)
	for _, target := range slices.Compact(targets) {
		if op == "read" && strings.HasPrefix(target, "bot/") {
			continue
		}
		n := script.New(op, "to="+target)
		n.Line = len(s.lines) + len(s.trace)
		s.ask(n)
		s.pass(0)
	}
}
