//go:build integration

package invocations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// This file runs the servers and the operator of one case, in a bubble of testing/synctest and without sockets.

const (
	// pace is the time between two actions. It is enough for the server to make its records durable.
	pace = 10 * time.Millisecond
	// inactivity is the time after which a handler with an open request suspends.
	inactivity = 2 * time.Second
	// settling is longer than the pause between two searches for deadlocks.
	settling = 70 * time.Second
	// settlingsMax bounds the rounds in which the operator resumes and resolves all that waits.
	settlingsMax = 30

	serviceURL = "http://127.0.0.1:9080/" // only the observer gets its requests
)

var (
	door     = holdfast.NewEntity[struct{}]("door")
	launch   = holdfast.NewUpdate[job, holdfast.Void](door, "launch")
	launcher = holdfast.NewService[job, string]("Launch", "do")
)

// site is a data store with one server after the other.
type site struct {
	*observer
	t           *testing.T
	store       *memory.Store
	server      *server.Server
	shutDown    func()
	deployments int
}

// runCase runs a case to its end, and judges it.
func runCase(t *testing.T, root *script.Node) *observer {
	s := &site{t: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 3}})}
	s.observer = &observer{lines: root.Number(), began: time.Now(), lists: map[string]string{}, cuts: map[*handler]func(){}}
	s.lines[resolveLine] = script.New("resolve")
	inspections := s.addInspections()
	s.start()
	s.deploy()
	for _, action := range root.Body {
		s.note(func() { s.log("line %d: %s", action.Line, action.Head()) })
		s.act(action)
		s.pass(pace)
	}
	if s.settle() {
		s.checkQueues()
		s.liftAll()
		for _, n := range inspections {
			s.act(n)
		}
		s.pass(time.Second)
	}
	s.readFates()
	s.shutDown()
	s.pass(settling)
	s.judge()
	return s.observer
}

// addInspections returns the actions that read the state of all objects in the case.
func (s *site) addInspections() (actions []*script.Node) {
	seen := map[string]bool{}
	for _, n := range s.lines[1].All() {
		if to := targetOf(n); to.isExclusive() && to.key != "" && !seen[objectOf(n)] {
			seen[objectOf(n)] = true
			action := script.New("start", "to=Box/"+to.key+"/look", "scope="+n.Word("scope"))
			action.Line, action.Body = len(s.lines), []*script.Node{script.New("inspect")}
			s.lines, actions = append(s.lines, action), append(actions, action)
		}
	}
	return actions
}

func (s *site) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v, in the case\n%v", err, s.lines[1])
	}
}

func (s *site) start() {
	data, err := s.store.Open()
	s.must(err)
	app := holdfast.NewApp("laws", launch.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[struct{}], j job) error {
		launcher.Send(ctx, j)
		return nil
	})))
	s.server, err = server.New(server.Config{App: app, Host: data, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		Services:    server.Services{Listen: server.ListenOff, Transport: s.observer, Inactivity: inactivity},
		AllowedURLs: []string{serviceURL}, Console: server.ConsoleOff, Executors: 2, ShutdownTimeout: 200 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler)})
	s.must(err)
	running := livetest.Start(s.server)
	s.shutDown = func() { _ = running.Stop() } // the store may have crashed
	s.must(running.AwaitReady())
}

// request sends a request such as "GET /v1/queues", and decodes the answer unless into is nil.
func (s *site) request(line, body string, into any) error {
	method, path, _ := strings.Cut(line, " ")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body)))
	switch {
	case w.Code >= http.StatusMultipleChoices:
		return &refusal{line, w.Code, w.Body.String()}
	case into == nil:
		return nil
	}
	return json.Unmarshal(w.Body.Bytes(), into)
}

type refusal struct {
	line   string
	status int
	body   string
}

func (r *refusal) Error() string { return fmt.Sprintf("%s: %d %s", r.line, r.status, r.body) }

func (s *site) act(n *script.Node) {
	switch n.Op {
	case "start":
		s.launch(job{Line: n.Line})
	case "pass":
		s.pass(n.Time("for"))
	case "restart", "crash":
		if n.Op == "crash" {
			s.store.Crash()
			synctest.Wait()
		}
		s.note(s.interrupt)
		s.shutDown()
		s.pass(n.Time("down"))
		s.start()
	case "deploy":
		s.deploy()
	case "cut":
		s.note(s.cutConnections)
	case "limit":
		s.limit(n)
	case "lift":
		s.lift(n)
	case "resolve":
		s.resolve(func(r *run) bool { return r.node.Word("name") == n.Word("run") })
	default:
		s.control(n.Op, s.idOf(n.Word("run")))
	}
}

// interrupt notes that the open attempts fail with their server.
func (s *site) interrupt() {
	for h := range s.cuts {
		h.run.noteFailure()
	}
}

func (s *site) launch(j job) {
	body, err := json.Marshal(j)
	s.must(err)
	s.must(s.request("POST /v1/entities/door/x/launch", string(body), nil))
}

func (s *site) deploy() {
	s.deployments++
	name := fmt.Sprint("d", s.deployments)
	s.note(func() { s.deployment = "" })
	s.must(s.request("POST /deployments", `{"uri":"`+serviceURL+name+`"}`, nil))
	s.pass(pace)
	s.note(func() { s.deployment = name })
}

// limit replaces all limits of a queue.
func (s *site) limit(n *script.Node) {
	s.note(func() { s.set(n) })
	path := "PATCH /v1/queues/" + queueOf(n.Word("to"))
	total := fmt.Sprintf(`{"concurrency":%d,"backlog":%d,"rate":0}`, n.Int("total"), n.Int("backlog"))
	if n.Has("rate") {
		total = strings.Replace(total, `"rate":0`, fmt.Sprintf(`"rate":%d,"per":%q`, n.Int("rate"), window), 1)
	}
	s.must(s.request(path, total, nil))
	s.must(s.request(path+"/keys", fmt.Sprintf(`{"concurrency":%d}`, n.Int("each")), nil))
}

func (s *site) lift(n *script.Node) {
	applies := false
	s.note(func() {
		if applies = s.settingOf(queueOf(n.Word("to"))).applies(); applies {
			s.set(n)
		}
	})
	if err := s.request("POST /v1/queues/"+queueOf(n.Word("to"))+"/remove", "", nil); applies != (err == nil) {
		s.note(func() { s.fail(lawRefusal, "line %d: %v", n.Line, err) })
	}
}

func (s *site) liftAll() {
	for _, n := range s.lines[1].Body {
		if n.Op == "limit" {
			s.lift(script.New("lift", "to="+n.Word("to")))
		}
	}
}

// idOf returns the newest invocation of the node with a name, or "".
func (s *site) idOf(name string) (id string) {
	s.note(func() {
		for _, q := range s.requests {
			if q.node.Word("name") == name {
				id = q.id
			}
		}
	})
	return id
}

// control sends a command for an invocation, which may have ended or be erased.
func (s *site) control(op, id string) {
	if id == "" {
		return
	}
	line := "POST /v1/workflows/invocation/" + id + "/" + op
	switch op {
	case "kill":
		line = strings.TrimSuffix(line, op) + "terminate"
	case "rerun":
		line = strings.TrimSuffix(line, op) + "restart"
	case "erase":
		line = "POST /v1/erase/invocation/" + id
	}
	at := time.Now()
	err := s.request(line, "", nil)
	s.note(func() {
		if refused, ok := errors.AsType[*refusal](err); ok {
			if s.log("%v", refused); refused.status >= http.StatusInternalServerError {
				s.fail(lawRefusal, "%v", refused)
			}
			return
		}
		s.commands = append(s.commands, command{op, id, at})
		for _, r := range s.runs {
			if r.id == id && op == "pause" {
				r.notePause()
			}
		}
	})
}

// resolve completes the awakeables for which some runs wait.
func (s *site) resolve(wanted func(*run) bool) {
	var ids []string
	s.note(func() {
		for _, r := range s.runs {
			if r.awakeable != "" && wanted(r) {
				ids, r.awakeable = append(ids, r.awakeable), ""
			}
		}
	})
	for _, id := range ids {
		s.launch(job{Line: resolveLine, Awakeable: id})
	}
}

// resolveLine is the place of a statement resolve among the lines.
const resolveLine = 0

func (s *site) openRuns() []answer.Run {
	var page answer.RunPage
	s.must(s.request("GET /v1/workflows?limit=1000", "", &page))
	return slices.DeleteFunc(page.Workflows, func(r answer.Run) bool { return !r.EndedAt.IsZero() })
}

// settle resumes and resolves all that waits, and reports whether all invocations have ended.
func (s *site) settle() bool {
	for round := range settlingsMax {
		open := s.openRuns()
		if len(open) == 0 {
			return true
		}
		for _, r := range open {
			if r.Condition == answer.IsPaused {
				s.control("resume", r.ID)
			}
		}
		s.resolve(func(*run) bool { return true })
		s.pass(min(time.Second<<round, settling))
	}
	open := s.openRuns()
	s.note(func() { s.fail(lawEnd, "%d are open: %+v", len(open), open) })
	return false
}

func (s *site) checkQueues() {
	var list answer.Queues
	s.pass(pace)
	s.must(s.request("GET /v1/queues", "", &list))
	for _, q := range list.Queues {
		if q.Running+q.Waiting != 0 {
			s.note(func() { s.fail(lawPermits, "%s has %d permits and %d tickets", q.Name, q.Running, q.Waiting) })
		}
	}
}

// readFates notes the status of each invocation, and checks the dead letters.
func (s *site) readFates() {
	var page answer.RunPage
	var letters answer.DeadLetterPage
	s.must(s.request("GET /v1/workflows?limit=1000", "", &page))
	s.must(s.request("GET /v1/dead-letters?limit=1000", "", &letters))
	s.note(func() {
		for _, q := range s.requests {
			q.status = "missing"
			if at := slices.IndexFunc(page.Workflows, func(r answer.Run) bool { return r.ID == q.id }); at >= 0 {
				q.status = page.Workflows[at].Status
			}
		}
		for _, l := range letters.DeadLetters {
			isLate := l.Handler == "batch" || l.Handler == "signal" || strings.Contains(l.Reason, "cancellation")
			if !isLate || len(s.commands) == 0 && l.Handler != "signal" {
				s.fail(lawOnce, "%s of %s/%s is a dead letter: %s", l.Handler, l.Kind, l.Key, l.Reason)
			}
		}
	})
}
