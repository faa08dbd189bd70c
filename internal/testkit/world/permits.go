package world

import (
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// permits is a witness of the real starts and returns of work in queues.
type permits struct {
	world   *World
	running []*start // oldest first
}

// start is one use of a permit.
type start struct {
	permits *permits
	task    msg.TaskID
	ticket  msg.TicketName
	in      *life // of the code; it has returned when that is over
	at      time.Duration
	ended   bool
}

// begin notes that the function of an attempt begins. It returns nil if the attempt has no permit.
func (p *permits) begin(r *msg.TaskRun, in *life) *start {
	if r.Ticket == nil {
		return nil
	}
	s := &start{permits: p, task: r.ID(), ticket: r.Ticket.Name, in: in, at: p.world.clock}
	p.running = append(slices.DeleteFunc(p.running, func(o *start) bool { return o.ended || !o.in.lasts() }), s)
	return s
}

// use returns the report on a start.
func (s *start) use() *msg.Use {
	return &msg.Use{Ticket: s.ticket, Ended: s.ended, Began: true, Ago: s.permits.world.clock - s.at}
}

// end notes that the function has returned, and returns the report. For a nil start that is nil.
func (s *start) end() *msg.Use {
	if s == nil {
		return nil
	}
	s.ended = true
	return s.use()
}
