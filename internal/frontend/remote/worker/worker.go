package worker

import (
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

// Application runs attempts. The worker calls its methods one after the other, and
// reads nothing from the server before they return.
type Application interface {
	// Hello returns a description of the process.
	Hello() *remote.Hello
	// Actors returns the actors in the process whose attempts had chosen tokens.
	Actors(chosen func(token uint64) bool) []remote.Target
	// Evict deactivates an actor, unless an attempt of it is in progress. It must not wait. The
	// application calls Worker.Inactive in both cases. Evict is called only after Balance, or for a stale instance.
	Evict(e remote.Eviction)
	// Start starts an attempt. It must not wait. The application calls
	// Worker.Complete when the attempt has ended.
	Start(a *remote.Assignment)
	// Durable reports that the completion of an invocation is durable. Only Target,
	// Request and Sequence are set.
	Durable(i *remote.Invocation)
	// Superseded reports that the server has given an attempt in progress to another
	// process.
	Superseded(request string)
	// Expired reports that the lease of the process has expired, and whether attempts
	// were in progress.
	Expired(running bool)
}

// Config configures a Worker.
type Config struct {
	Application Application
	Server      string // see session.ClientConfig
	Path        string // see session.ClientConfig
	Login       login.Login
	Local       http.Handler // see session.ClientConfig
	Overlaps    bool         // an attempt may start while one that it supersedes is in progress
	Logger      *slog.Logger
	AwayMax     time.Duration // see session.ClientConfig
	AwayIsError bool          // see session.ClientConfig
	OnlyCalls   bool          // see session.ClientConfig
}

// Worker is a session whose process makes attempts. It is safe for concurrent use.
type Worker struct {
	*session.Client
	config Config

	mu        sync.Mutex
	running   map[uint64]remote.Attempt // by token
	completed map[uint64]*completed     // by token
	trials    []remote.Attempt          // the first is on trial, and the others wait; one for each suspect
}

var _ session.Handler = (*Worker)(nil)

// completed is an attempt that has ended and whose completion may not be durable.
type completed struct {
	completion *remote.Completion
	invocation remote.Invocation
	at         time.Time
}

// New returns a Worker, which does nothing before Run.
func New(c Config) *Worker {
	w := &Worker{config: c, running: map[uint64]remote.Attempt{}, completed: map[uint64]*completed{}}
	w.Client = session.NewClient(session.ClientConfig{
		Server: c.Server, Login: c.Login, Path: c.Path, Local: c.Local, Handler: w, Logger: c.Logger,
		AwayMax: c.AwayMax, AwayIsError: c.AwayIsError, OnlyCalls: c.OnlyCalls,
	})
	return w
}

// Hello implements session.Handler.
func (w *Worker) Hello() *remote.Hello {
	h := w.config.Application.Hello()
	h.Keeps = true
	return h
}

// Report implements session.Handler.
func (w *Worker) Report(chosen func(token uint64) bool) *remote.Report {
	r := &remote.Report{Actors: w.config.Application.Actors(chosen)}
	w.mu.Lock()
	defer w.mu.Unlock()
	for token, a := range w.running {
		if chosen(token) {
			r.Live = append(r.Live, a)
		}
	}
	for token, c := range w.completed {
		if chosen(token) {
			r.Live = append(r.Live, remote.Attempt{Token: token, Attempt: c.completion.Attempt, Request: c.completion.Request})
		}
	}
	return r
}

// Evict implements session.Handler.
func (w *Worker) Evict(e remote.Eviction) { w.config.Application.Evict(e) }

// Inactive reports that an actor was deactivated, or answers an eviction. It does not wait. No
// attempt of the actor may start between the deactivation and this call.
func (w *Worker) Inactive(i remote.Inactive) {
	_ = w.SendFrame(i.Token, session.FrameInactive, &i) // if it is lost, the actor comes back here
}

// Assigned implements session.Handler.
func (w *Worker) Assigned(a *remote.Assignment) {
	w.mu.Lock()
	before, runs := w.running[a.Token]
	if runs && w.config.Overlaps && before.Attempt < a.Attempt {
		runs = false
	}
	c := w.completed[a.Token]
	again := c != nil && c.completion.Attempt == a.Attempt
	if !runs && !again {
		delete(w.completed, a.Token) // of an earlier attempt, which was lost
		w.running[a.Token] = remote.Attempt{Token: a.Token, Attempt: a.Attempt, Request: a.Invocation.Request}
	}
	w.mu.Unlock()
	switch {
	case runs && before.Attempt != a.Attempt:
		w.config.Application.Superseded(before.Request)
	case runs:
	case again:
		go func() { _ = w.SendFrame(a.Token, session.FrameCompletion, c.completion) }()
	default:
		w.config.Application.Start(a)
	}
}

// Stale implements session.Handler. Later attempts of the invocation are not stale.
func (w *Worker) Stale(a remote.Attempt) {
	w.mu.Lock()
	if c := w.completed[a.Token]; c != nil && c.completion.Attempt <= a.Attempt {
		delete(w.completed, a.Token)
	}
	running, runs := w.running[a.Token]
	w.mu.Unlock()
	if runs && running.Attempt <= a.Attempt {
		w.config.Application.Superseded(a.Request)
	}
}

// Taken implements session.Handler.
func (w *Worker) Taken(tokens []uint64) {
	for _, token := range tokens {
		w.mu.Lock()
		c := w.completed[token]
		delete(w.completed, token)
		w.mu.Unlock()
		if c != nil {
			w.config.Application.Durable(&c.invocation)
		}
	}
}

// Expired implements session.Handler.
func (w *Worker) Expired() {
	w.mu.Lock()
	w.completed = map[uint64]*completed{}
	running := len(w.running) > 0
	w.mu.Unlock()
	w.config.Application.Expired(running)
}

// Complete ends an attempt. If there is no connection, the server gets the completion
// at the next one. An error for the caller replaces a completion that is too large.
func (w *Worker) Complete(a *remote.Assignment, c *remote.Completion) {
	if excess := w.Excess(c); excess != "" {
		c = &remote.Completion{Result: remote.Failed(http.StatusRequestEntityTooLarge, "%s", excess)}
	}
	i := &a.Invocation
	c.Token, c.Attempt, c.Request = a.Token, a.Attempt, i.Request
	w.mu.Lock()
	if w.running[a.Token].Attempt != a.Attempt { // see Config.Overlaps
		w.mu.Unlock()
		return
	}
	w.endTrial(w.running[a.Token])
	delete(w.running, a.Token)
	w.completed[a.Token] = &completed{c, remote.Invocation{Target: i.Target, Request: i.Request, Sequence: i.Sequence}, time.Now()}
	w.mu.Unlock()
	if err := w.SendFrame(a.Token, session.FrameCompletion, c); err != nil {
		w.config.Logger.Debug("a completion waits for a connection", "request", c.Request, "error", err)
	}
}

// KeptFor bounds how long the completion of a lost attempt is kept, because the server never
// reports that as durable. If the server assigns the attempt again later, it starts again,
// and nothing of the first one has happened.
const KeptFor = time.Minute

// Forget forgets the completions of lost attempts that have been kept for KeptFor. Call it now and then.
func (w *Worker) Forget(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for token, c := range w.completed {
		if now.Sub(c.at) > KeptFor && c.completion.Lost != "" {
			delete(w.completed, token)
		}
	}
}
