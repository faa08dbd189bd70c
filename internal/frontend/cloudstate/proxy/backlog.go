package proxy

import (
	"context"
	"errors"

	health "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/holdfast-io/holdfast/internal/frontend/remote/backlog"
)

// This file paces queued commands, and limits the time of all commands (docs/design/sidecar.md#a-backlog-waits-in-the-sidecar).

// newWindow returns the window of a function. Any answer to a health check shows that the function has time.
func (p *Proxy) newWindow(f *function) *backlog.Window {
	if p.config.NoOverloadControl {
		return backlog.NewUnbounded()
	}
	return backlog.NewWindow(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, p.config.CommandTimeout)
		defer cancel()
		_, _ = health.NewHealthClient(f.conn).Check(ctx, new(health.HealthCheckRequest))
	})
}

// isBacklog reports whether no client waits for the reply to a command.
func (j *job) isBacklog() bool { return j.queued != "" && !j.HasCaller }

// use calls try, and keeps the connection open meanwhile. If paced is set, awaitPlace waits.
func (f *function) use(j *job, paced bool, try func(*function) error) error {
	f.commands.Add(1)
	defer f.commands.Add(-1)
	j.needsPlace = paced
	err := try(f)
	if errors.Is(err, errBroken) {
		j.place.Abandon() // With a free place, the whole backlog would follow into a crash, and be blamed for it.
	} else {
		j.place.Leave()
	}
	return err
}

// awaitPlace comes right before the first message of an attempt, so that a wait for the server takes no place.
func (f *function) awaitPlace(j *job) error {
	if !j.needsPlace {
		return nil
	}
	j.needsPlace = false
	j.place = f.window.Enter()
	if j.place == nil || !f.isAlive() {
		return errUnsent
	}
	return nil
}

// startTimer starts the time of a command. A queued one would be given up for good, so only its own time counts.
func (f *function) startTimer(queued bool, expire func()) *backlog.Timer {
	if queued {
		return f.clock.Start(expire)
	}
	return f.clock.StartStrict(expire)
}
