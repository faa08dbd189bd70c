package pools

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file takes the keys of streams from a running function to its task, which needs them if the worker is lost.

// isOpening reports whether a frame has only the keys that a function has opened so far. Release 0.5.0 ignores it.
func (p *Progress) isOpening() bool { return len(p.Streams) > 0 && !p.Answered }

// ReportStream passes on that the function of a job opens a stream.
func (w *Worker) ReportStream(j *Job, o msg.Opened) {
	known := slices.ContainsFunc(j.opened, func(earlier msg.Opened) bool { return earlier.Key == o.Key })
	if !known && len(j.opened) < msg.StreamsMax {
		j.opened = append(j.opened, o)
		w.sendOpened(j)
	}
}

func (w *Worker) sendOpened(j *Job) {
	if len(j.opened) > 0 && !j.state.Answered {
		w.send(j.group, &Progress{Token: j.Token, Streams: j.opened})
	}
}

func (a *attempt) noteOpened(keys []msg.Opened) {
	if !a.silent {
		o := a.outcome()
		o.Streams = keys
		a.group.Heartbeat(a.run.Partition, o)
	}
}
