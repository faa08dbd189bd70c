package world

import (
	"hash/fnv"
	"reflect"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// concurrent is the greatest time between two events that may change places.
	// Events that are further apart have a reason to be, such as a timer.
	concurrent = 3 * time.Millisecond
	// optionsMax bounds the events of one choice. Later ones need several deviations
	// to come first.
	optionsMax = 4
)

// choose returns the number of the event that happens next, or -1 for a crash.
func (w *World) choose() int {
	return w.config.script.choose(w.agenda.choices(optionsMax, concurrent), w.Settled() && !w.calm, w.fingerprint)
}

// fingerprint returns a hash of the state that is likely to be equal for states with
// the same future: of the log without its times, of the events that are planned, and
// of the requests and inputs in progress.
func (w *World) fingerprint() uint64 {
	h := mix(uint64(w.watch.logs[0].stored), uint64(w.result.Starts))
	for _, records := range w.watch.hashes {
		h = mix(h, records)
	}
	var pending uint64
	for _, e := range w.agenda.all() {
		if e.owner == nil || e.owner.lasts() {
			pending += mix(uint64(reflect.ValueOf(e.do).Pointer()), 1)
		}
	}
	h = mix(h, pending)
	for _, c := range w.calls {
		h = mix(h, mix(uint64(c.request.Operation), uint64(len(c.request.Payload.Body))))
	}
	for g := range w.groups {
		for i := range g.boxes {
			for n := range g.boxes[i].inputs {
				in := &g.boxes[i].inputs[n]
				h = mix(h, uint64(in.Kind)<<16|uint64(in.Partition)<<8|uint64(in.Command.Kind))
			}
		}
		h = mix(h, uint64(g.executors.queue.Len())<<8|uint64(g.executors.running))
	}
	return h
}

// hashOf returns the hash of a record without its time.
func hashOf(r *msg.Record) uint64 {
	timeless := *r
	timeless.Time = 0
	h := fnv.New64a()
	_, _ = h.Write(msg.AppendRecord(nil, &timeless))
	return h.Sum64()
}
