// Package scale scales the Deployments that have the annotation holdfast.io/idle between 0 and 1, by the
// demand at a Holdfast server (docs/design/workers.md#demand-and-scaling-to-zero).
//
// Invariants:
//
//  1. The only changes are from 0 to 1 and from 1 to 0. Each names the version of the Deployment that
//     the scaler has read, so it never overwrites the choice of an autoscaler or a person.
//  2. A scale-down follows a new, complete answer in which all demand of the Deployment has been absent
//     for its idle time. The scaler has also seen the Deployment running for that time.
//  3. The scaler asks again at once after each scale-down.
//
// The scaler stores nothing: after its restart, scale-downs wait for one more idle time.
package scale

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/cli/kubernetes/kube"
	"github.com/holdfast-io/holdfast/internal/node/demand"
)

const (
	// waitMax bounds a long poll. It is below the idle limits of load balancers.
	waitMax = 20 * time.Second
	// pollPause is the least time between two long polls, which end at once while demand comes and goes.
	pollPause = 100 * time.Millisecond
	// The pause after a failure doubles from pollPause to pauseMax, which delays a scale-up at most.
	pauseMax = 5 * time.Second
)

// Config configures Run. All fields are required.
type Config struct {
	Client  *kube.Client
	Server  string       // of Holdfast: URLs or HOST:PORT, separated by commas
	HTTP    *http.Client // with the login for Server
	Log     *slog.Logger
	Metrics *Metrics
}

type scaler struct {
	Config
	source  source
	changed chan struct{} // has a token after a change of a target

	mu      sync.Mutex
	targets map[string]*target // by namespace and name
}

// Run scales until ctx ends. It outlasts all failures of both servers, which it logs and counts.
func Run(ctx context.Context, c Config) {
	s := &scaler{Config: c, source: newSource(c), changed: make(chan struct{}, 1), targets: map[string]*target{}}
	defer c.Metrics.reset()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { c.Client.Watch(ctx, "/apis/apps/v1/deployments", s.observe) })

	var state string
	for wait, pause := time.Duration(0), pollPause; ctx.Err() == nil; {
		if !s.hasTargets() {
			s.awaitChange(ctx)
			wait = 0
			continue
		}

		a, err := s.poll(ctx, state, wait)
		wait = 0
		switch {
		case err != nil:
			retry.Sleep(ctx, pause)
			pause = min(2*pause, pauseMax)
		case a != nil:
			state = a.State
			pause = pollPause
			wait = s.act(ctx, a)
			if wait > 0 {
				retry.Sleep(ctx, pollPause)
				wait = max(wait-pollPause, 0)
			}
		}
	}
}

// hasTargets reports whether a Deployment needs the demand, and counts the Deployments.
func (s *scaler) hasTargets() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := map[string]int{}
	for _, t := range s.targets {
		counts[t.state()]++
	}
	s.Metrics.count(counts)
	return len(s.targets) > counts[stateInvalid]
}

// awaitChange returns when a target has changed, or ctx has ended.
func (s *scaler) awaitChange(ctx context.Context) {
	select {
	case <-s.changed:
	case <-ctx.Done():
	}
}

// poll returns the demand. The change of a target ends a wait, and then there is neither an answer nor an error.
func (s *scaler) poll(ctx context.Context, after string, wait time.Duration) (*demand.Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	var interrupting sync.WaitGroup
	defer interrupting.Wait()
	defer cancel()
	if wait > 0 {
		interrupting.Go(func() {
			s.awaitChange(ctx)
			cancel()
		})
	}
	a, err := s.source.ask(ctx, after, wait)
	if errors.Is(err, context.Canceled) {
		return nil, nil
	}
	s.source.note(a, err)
	return a, err
}

// act makes the changes that an answer asks for. It returns how long nothing else is due, unless the demand changes.
func (s *scaler) act(ctx context.Context, a *demand.Answer) (wait time.Duration) {
	up, down, wait := s.plan(newView(a), time.Now())
	for _, t := range up {
		s.scale(ctx, t, 1)
	}
	if len(up) > 0 {
		return 0 // the answer is too old for a scale-down
	}
	if down != nil {
		s.scale(ctx, *down, 0)
		return 0
	}
	return wait
}

// plan returns copies of the targets that must start and of one that must stop, or else the time until one may.
func (s *scaler) plan(v view, now time.Time) (up []target, down *target, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait = waitMax
	for _, key := range slices.Sorted(maps.Keys(s.targets)) {
		t := s.targets[key]
		switch due, ever := t.due(v, now); {
		case !ever:
		case due > 0:
			wait = min(wait, due)
		case t.replicas == 0:
			up = append(up, *t)
		case down == nil:
			down = new(*t)
		}
	}
	return up, down, wait
}

// scale sets the replicas of a Deployment, unless it has changed since it was read.
func (s *scaler) scale(ctx context.Context, t target, replicas int) {
	var scaled struct{ Metadata kube.Metadata }
	patch := map[string]any{"metadata": kube.Metadata{ResourceVersion: t.version}, "spec": map[string]int{"replicas": replicas}}
	err := s.Client.Merge(ctx, t.path+"/scale", patch, &scaled)

	s.mu.Lock()
	if now := s.targets[t.key]; now != nil && err != nil {
		now.pause = min(max(2*now.pause, pollPause), pauseMax)
		now.retry = time.Now().Add(max(now.pause, kube.RetryAfter(err)))
	} else if now != nil {
		now.pause = 0
		if now.version == t.version { // or the watch was first
			now.replicas = replicas
			now.version = scaled.Metadata.ResourceVersion
			now.running = time.Now()
		}
	}
	s.mu.Unlock()

	switch code := kube.Code(err); {
	case ctx.Err() != nil:
	case code == http.StatusConflict || code == http.StatusNotFound:
		s.refresh(ctx, t)
	case err != nil:
		s.Metrics.failures.WithLabelValues("scale").Inc()
		if t.pause < pauseMax { // the metric has the later ones
			s.Log.Warn("a Deployment was not scaled, and is retried", "deployment", t.key, "replicas", replicas, "error", err)
		}
	case replicas > 0:
		s.Metrics.scales.WithLabelValues("up").Inc()
		s.Log.Info("there is work: scaled a Deployment to 1", "deployment", t.key, "demand", fmt.Sprint(t.keys))
	default:
		s.Metrics.scales.WithLabelValues("down").Inc()
		s.Log.Info("scaled an idle Deployment to 0", "deployment", t.key, "idle_ms", t.idle.Milliseconds())
	}
}

// refresh reads a Deployment again, because the watch may be far behind.
func (s *scaler) refresh(ctx context.Context, t target) {
	var d deployment
	if err := s.Client.Get(ctx, t.path, &d); err == nil {
		s.update(t.key, t.version, &d)
	} else if kube.Code(err) == http.StatusNotFound {
		s.update(t.key, t.version, nil)
	}
}

// observe takes an event of the watch.
func (s *scaler) observe(e kube.Event) {
	var d deployment
	switch {
	case e.Type == kube.Failed:
		s.Metrics.failures.WithLabelValues("watch").Inc()
	case e.Type == kube.Synced:
	case e.Type == kube.Deleted || !isManaged(e.Metadata):
		s.update(e.Metadata.Key(), "", nil)
	default:
		if err := json.Unmarshal(e.Object, &d); err != nil {
			s.Log.Warn("a Deployment is malformed", "deployment", e.Metadata.Key(), "error", err)
			return
		}
		s.update(e.Metadata.Key(), "", &d)
	}
}

// update replaces a target by a Deployment, or removes it for nil. With a version, it replaces only that one.
func (s *scaler) update(key, version string, d *deployment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.targets[key]
	if version != "" && (old == nil || old.version != version) {
		return
	}

	if d == nil || !isManaged(d.Metadata) {
		delete(s.targets, key)
		if old == nil {
			return
		}
	} else {
		t := newTarget(d, time.Now())
		if t.problem != "" && (old == nil || old.problem != t.problem) {
			s.Log.Warn("a Deployment is not scaled", "deployment", key, "error", t.problem)
		}
		s.targets[key] = t
		if old != nil && t.follow(old) {
			return
		}
	}

	select {
	case s.changed <- struct{}{}:
	default:
	}
}
