package proxy

import (
	"context"
	"net"
	"time"

	"google.golang.org/grpc/status"

	"github.com/holdfast-io/holdfast/internal/base/retry"
)

// This file has a user function only while commands need it: see Config.Idle and docs/design/workers.md#demand-and-scaling-to-zero.
// Commands run inside the gate, and so does the wait for a start: demand lasts until the user function has come.

const (
	// The pause between two attempts to connect is a share of the wait so far, so it adds at most 4 % to a
	// start. More attempts would take the processor from it.
	connectShare = 25
	connectLocal = 500 * time.Microsecond // the least pause, with Config.Gate
	// A Service without an endpoint may drop packets, which TCP would repeat ever more slowly. So an
	// attempt ends after a share of the wait so far.
	dialShare = 10
	dialMin   = time.Second
	// closeMax bounds the wait for the end of idle streams, and so the delay of a command that comes meanwhile.
	closeMax = 500 * time.Millisecond
)

// Wake waits for the user function as a command does, and counts as one.
func (p *Proxy) Wake(ctx context.Context) error {
	until := time.Now().Add(p.config.CommandTimeout)
	leave, err := p.gate.Enter(ctx)
	if err != nil {
		return status.FromContextError(err).Err()
	}
	defer leave()
	_, err = p.function(ctx, until)
	return err
}

// keepOnDemand connects to the user function for the first discovery, and later whenever a command lacks it.
func (p *Proxy) keepOnDemand() error {
	defer p.gate.Open() // commands that wait there end with the proxy
	p.spawn(func() { p.worker.ReportDemand(p.life, p.gate) })
	if p.config.Gate == nil {
		p.spawn(p.releaseWhenIdle)
	}
	for {
		f, err := p.awaitStart()
		if f == nil {
			return err
		}
		p.awaitEnd(f)
		p.retire(f)
		select {
		case <-p.gate.Demanded():
		case <-p.life.Done():
			return nil
		}
	}
}

// awaitStart returns the user function once it answers. It returns nil if the proxy must stop.
func (p *Proxy) awaitStart() (*function, error) {
	began := time.Now()
	least := connectFirst
	isLate := false
	if p.config.Gate != nil {
		least = connectLocal
	}

	leave, err := p.gate.Enter(p.life)
	if err != nil {
		return nil, context.Cause(p.life)
	}
	defer leave()

	for {
		f, err := p.connect(min(max(time.Since(began)/dialShare, dialMin), callTimeout))
		if err == nil {
			p.adoptStarted(f, began)
			return f, nil
		}

		// A function that comes with an error has answered, but is invalid.
		if f != nil {
			if err := p.awaitAnother(f, err); err != nil {
				return nil, err
			}
			began = time.Now()
		}

		p.setAbsence(err)
		if !retry.Sleep(p.life, min(max(time.Since(began)/connectShare, least), connectMax)) {
			return nil, nil
		}

		if !isLate && time.Since(began) > p.config.CommandTimeout {
			isLate = true
			p.offer(nil)
			p.metrics.lateStarts.Inc()
			p.config.Logger.Error("the user function has not started in time: commands fail until it answers",
				"address", p.config.UserFunction, "waited_ms", time.Since(began).Milliseconds(), "error", err)
		}
	}
}

// connect makes one attempt, with the results of discover. It makes no client of gRPC for a closed port,
// because attempts are frequent and compete with the start.
func (p *Proxy) connect(timeout time.Duration) (*function, error) {
	socket, err := (&net.Dialer{Timeout: timeout}).DialContext(p.life, "tcp", p.config.UserFunction)
	if err != nil {
		return nil, err
	}
	var f *function
	conn, err := clientOf(p.config.UserFunction, func(context.Context) (net.Conn, error) { return p.watched(socket), nil })
	if err == nil {
		f, err = p.discover(conn)
		if f == nil {
			_ = conn.Close()
		}
	}
	if f == nil {
		_ = socket.Close() // the client may not have taken it
	}
	return f, err
}

func (p *Proxy) adoptStarted(f *function, began time.Time) {
	f.mayEnd = p.config.Gate == nil && p.latest.Load().released.Load()
	p.metrics.starts.Observe(time.Since(began).Seconds())
	p.adopt(f)
	p.config.Logger.Info("the user function has started", "address", p.config.UserFunction, "waited_ms", time.Since(began).Milliseconds())
}

// wasScaledDown reports whether a stream may have broken because the demand came too late for a scale-down.
// A command meets that at most once, because it keeps the next connection from being released.
func (f *function) wasScaledDown(ctx context.Context) bool { return f.mayEnd && f.ends(ctx) }

// releaseWhenIdle keeps the gate of a user function that others start and stop.
func (p *Proxy) releaseWhenIdle() {
	for p.gate.CloseWhenIdle(p.life, p.config.Idle) {
		if !p.latest.Load().released.Load() {
			p.Release(p.life)
			p.config.Logger.Info("the user function is idle, and may end until there is work", "address", p.config.UserFunction, "idle_ms", p.config.Idle.Milliseconds())
		}
		p.gate.Open()
	}
}

// Release ends the streams of all entities in order, and then the connection to the user function. Call
// it only while Config.Gate is closed, so that no command runs.
func (p *Proxy) Release(ctx context.Context) {
	f := p.latest.Load()
	if f.conn == nil || f.released.Swap(true) {
		return
	}
	for _, j := range p.retainAll() {
		p.closeStreamInTurn(j.entity) // an eviction runs outside the gate
		j.entity.closeReplica()
		p.release(j) // passivates it
	}
	for until := time.Now().Add(closeMax); f.streams.Load() > 0 && time.Now().Before(until) && retry.Sleep(ctx, time.Millisecond); {
	}
	_ = f.conn.Close() // it may have ended
	p.metrics.stops.Inc()
}

// retainAll returns a job for each entity, which keeps passivate away from it.
func (p *Proxy) retainAll() (jobs []*job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.entities {
		j := &job{entity: e}
		p.count(j, 1)
		jobs = append(jobs, j)
	}
	return jobs
}

// patience returns the time for which a queued command waits for the user function.
func (p *Proxy) patience() time.Duration {
	if p.gate != nil {
		return p.config.CommandTimeout
	}
	return awayAfter
}

// unlessOnDemand returns the error for an absent user function, or nil if it is expected for the next command.
func (p *Proxy) unlessOnDemand() error {
	p.mu.Lock()
	expected := p.gate != nil && p.offers != nil && p.Spec() != nil
	p.mu.Unlock()
	if expected {
		return nil
	}
	return p.noFunction()
}
