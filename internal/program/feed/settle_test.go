package feed

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func (s *stepper) settle(settlement msg.Settlement) {
	settlement.Part = "p"
	s.do(handlerSettle, string(settlement.Payload().Body))
}

func TestSettledPartHasTheRecordedExecutionOrNothing(t *testing.T) {
	const begin = `{"part":"p","begin":true}`
	for settlement, want := range map[msg.Settlement]string{
		{Writer: "shown", Succeeded: 1}:    "",
		{Writer: "replaced", Succeeded: 1}: begin,
		{Writer: "replaced"}:               begin,
		{Writer: "withheld", Succeeded: 1}: begin,
		{Succeeded: 2}:                     begin,
		{Succeeded: 1}:                     "",
		{}:                                 "",
	} {
		s := newStreamStepper(t, Feed{})
		for _, writer := range []string{"replaced", "shown"} {
			s.write(Write{Writer: writer, Attempt: 1})
			s.write(Write{Writer: writer, Attempt: 1, Number: 1, Values: []byte("[1]")})
		}
		s.write(Write{Writer: "dead", Attempt: 1})
		s.write(Write{Writer: "withheld", Attempt: 1})
		before := s.pieces()
		s.settle(settlement)
		s.settle(settlement)
		s.want("a late write", s.write(Write{Writer: "withheld", Attempt: 1, Number: 1, End: true}), msg.CodeSuperseded)
		s.want("a late beginning", s.write(Write{Writer: "late", Attempt: 2}), msg.CodeSuperseded)
		if got := strings.TrimPrefix(s.pieces(), before); got != want {
			t.Errorf("%+v: got the new pieces %q, want %q", settlement, got, want)
		}
	}
}

func TestKeyOfAStreamGoesOnceNoWriterNeedsIt(t *testing.T) {
	for name, end := range map[string]func(*stepper){
		"closed":    func(s *stepper) { s.write(Write{Writer: "a", Number: 1, End: true}) },
		"settled":   func(s *stepper) { s.settle(msg.Settlement{Writer: "a"}) },
		"abandoned": func(s *stepper) { s.pass(quietMax) },
	} {
		s := newStreamStepper(t, Feed{For: time.Minute})
		s.write(Write{Writer: "a"})
		s.pass(time.Hour)
		s.want("the key of an open part exists", s.state.Exists, true)
		end(s)
		s.pass(2 * time.Minute)
		s.settle(msg.Settlement{Writer: "b"})
		s.want("the key exists whose part is "+name, s.state.Exists, false)
	}
}

func TestEndpointKeepsTheKeyOfAStream(t *testing.T) {
	s := newStreamStepper(t, Feed{For: time.Minute})
	s.do(HandlerEndpointSet, `{"url":"http://a"}`)
	s.write(Write{Writer: "a"})
	s.write(Write{Writer: "a", Number: 1, End: true})
	s.pass(time.Hour)
	s.want("the key exists", s.state.Exists, true)
	s.do(HandlerEndpointRemove, `{}`)
	s.pass(time.Second)
	s.want("the key exists without its endpoint", s.state.Exists, false)
}
