package outbox

import "time"

// The pause between two polls doubles while nothing arrives. Its maximum is the delay of a row in a quiet topic.
const (
	pollPauseMin = 5 * time.Millisecond
	pollPauseMax = 100 * time.Millisecond
)

// Beside a long transaction, each poll passes the old versions of all rows since its start, and needs a longer pause.
const (
	restFactor = 20 // so an idle topic takes a twentieth of a core
	restMax    = 10 * time.Second
)

// pace has the pauses between the empty polls of one read. The zero value is ready.
type pace struct {
	pause time.Duration
	cost  time.Duration // of the last poll
}

// after returns the pause after a poll that has taken some time in the database. One slow poll may have waited for a lock.
func (p *pace) after(cost time.Duration) time.Duration {
	rest := restFactor * min(cost, p.cost)
	p.cost = cost
	p.pause = min(max(2*p.pause, pollPauseMin), pollPauseMax)
	if rest > pollPauseMax {
		return min(rest, restMax)
	}
	return p.pause
}
