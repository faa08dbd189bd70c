package leader

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// cutReplica reaches a leader only with the connections of a channel.
type cutReplica struct {
	fixedReplica
	conns chan net.Conn
	stall error
}

func (r cutReplica) StallErr() error { return r.stall }

func (r cutReplica) DialLeader(ctx context.Context) (net.Conn, error) {
	select {
	case conn := <-r.conns:
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// wantRefusalAfter checks how long a door holds a request with a deadline.
func wantRefusalAfter(t *testing.T, d *Door, deadline, want time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	began := time.Now()
	if err := d.Do(ctx, new(msg.Request)).Err; err == nil || err.Code != msg.CodeUnavailable || time.Since(began) != want {
		t.Errorf("got %v after %v, want unavailable after %v", err, time.Since(began), want)
	}
}

func TestReplicaThatIsCutOffStopsHoldingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := cutReplica{conns: make(chan net.Conn)}
		d := &Door{forwarded: map[*msg.Request]bool{}, replica: r, life: t.Context()}
		d.opening.Store(new(opening))
		for range holdMax / time.Second {
			wantRefusalAfter(t, d, time.Second, time.Second)
		}
		wantRefusalAfter(t, d, time.Second, 0)

		near, silent := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, silent) }()
		r.conns <- near
		synctest.Wait()
		wantRefusalAfter(t, d, time.Hour, pingAfter+holdMax)
		synctest.Wait()
		wantRefusalAfter(t, d, time.Hour, holdMax)
	})
}

func TestLeaderThatStandsStillRefusesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stall := errors.New("the disk hangs")
		d := &Door{forwarded: map[*msg.Request]bool{}, replica: cutReplica{stall: stall}}
		d.opening.Store(&opening{term: &Term{Host: endlessHost{}}})
		wantRefusalAfter(t, d, time.Hour, 0)
		if err := d.Ready(); !errors.Is(err, stall) {
			t.Errorf("got the readiness %v, want %v", err, stall)
		}
	})
}

// slowReplica has a leader that announces a delay of 20 s at some time.
type slowReplica struct {
	cutReplica
	from time.Time
}

func (r slowReplica) LeaderDelay() time.Duration {
	if time.Now().Before(r.from) {
		return 0
	}
	return 20 * time.Second
}

func TestForwardedCallWaitsForTheDelayOfItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := slowReplica{cutReplica{conns: make(chan net.Conn, 1)}, time.Now().Add(2 * pingAfter)}
		d := &Door{forwarded: map[*msg.Request]bool{}, replica: r, life: t.Context()}
		d.opening.Store(new(opening))
		near, silent := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, silent) }()
		r.conns <- near
		wantRefusalAfter(t, d, time.Hour, pingAfter+holdMax+20*time.Second)
		synctest.Wait()
		wantRefusalAfter(t, d, time.Hour, holdMax+20*time.Second)
	})
}
