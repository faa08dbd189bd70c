package feed

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// surveyed returns the missed entries that an overview would count.
func (s *stepper) surveyed() int {
	missed := msg.EndpointMarksOf(s.state.Root.ContentType).Missed
	return missed
}

func TestKeepSparesTheBacklogOfAnEndpoint(t *testing.T) {
	for name, disturb := range map[string]func(*stepper){
		"healthy": func(*stepper) {},
		"failing": func(s *stepper) { s.status = 503; s.pass(0); s.posts = nil },
		"off":     func(s *stepper) { s.status = 410; s.expect("off", "a1"); s.posts = nil },
		"paused":  func(s *stepper) { s.do(HandlerEndpointPause, "{}") },
	} {
		s := following(t, Feed{Keep: 3}, 200)
		disturb(s)
		s.add(4, 8)
		s.want(name+": entries for a reader", len(outputOf[Page](s.do(HandlerRead, "{}")).Entries), 3)
		s.status = 200
		s.do(HandlerEndpointResume, "{}")
		s.expect("active", "a1 a2 a3 a4 a5 a6 a7 a8")
		s.want(name+": kept and missed", []any{s.show().Entries, s.missed}, []int{3, 0})
	}
}

func TestBacklogEndsAtTheBoundsOfAKey(t *testing.T) {
	paused := func(f Feed) *stepper {
		s := following(t, f, 200)
		s.pass(0)
		s.do(HandlerEndpointPause, "{}")
		return s
	}
	s := paused(Feed{Keep: 3})
	for range bytesKept/ValueBytesMax + 2 {
		s.do(HandlerAppend, strings.Repeat("1", ValueBytesMax))
	}
	s.want("missed by bytes", s.surveyed(), 2)

	s = paused(Feed{Keep: 3, For: time.Hour})
	s.add(4, 8)
	s.pass(2 * time.Hour)
	s.want("missed by age", s.surveyed(), 5)

	far := &turn{feed: &Feed{Keep: 3}, root: root{Last: Position{Number: 2 * KeepMax}}, endpoints: []*endpoint{{}}}
	s.want("entries", far.entriesToKeep(), KeepMax)
}

func TestMissedEntriesShowUntilAnOperatorResumes(t *testing.T) {
	s := following(t, Feed{For: time.Hour}, 410)
	s.expect("off", "a1")
	s.add(4, 5)
	s.pass(2 * time.Hour)
	s.add(6, 8)
	marks := msg.EndpointMarksOf(s.state.Root.ContentType)
	off, missed := marks.Off, marks.Missed
	s.want("off and missed", []any{off, missed}, "[true 5]")
	s.status = 200
	s.do(HandlerEndpointSet, `{"url":"http://a"}`)
	s.expect("active", "a6 a7 a8")
	s.want("after the customer's change", []any{s.surveyed(), s.show().Endpoints[0].NewlyMissed}, []int{5, 5})
	s.do(HandlerEndpointResume, "{}")
	e := s.show().Endpoints[0]
	s.want("after the resume", []any{s.state.Root.ContentType, e.NewlyMissed, e.Missed}, []any{codec.ContentType, 0, 5})
}
