package ids_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow/ids"
)

func source(run msg.Index) *ids.Source { return new(ids.NewSource(msg.FingerprintOf("seed"), run)) }

func draw(s *ids.Source, strand *ids.Position, kind msg.DrawKind) (ids.Value, msg.Draw) {
	one := strand.NextDraw(kind, 0)
	value := s.New(&one, strand)
	return value, one
}

func TestReplayMustTakeAllValuesOfASegmentOrNone(t *testing.T) {
	live, strand := source(1), new(ids.Root(0))
	first, a := draw(live, strand, msg.DrawID)
	second, b := draw(live, strand, msg.DrawID)
	for count := range 3 {
		replay := source(1)
		replay.BeginReplay([]msg.Draw{a, b}, 1)
		for _, want := range []ids.Value{first, second}[:count] {
			if got, _ := replay.Take(msg.DrawID, 1); got != want {
				t.Errorf("got %s, want %s", got.ID(), want.ID())
			}
		}
		replay.EndSegment(1)
		if got := replay.Shifted(); (got != nil) != (count == 1) {
			t.Errorf("%d of 2 values: got the mismatch %v", count, got)
		}
	}
}

func TestRestartKeepsOnlyTheOfferedValues(t *testing.T) {
	old, one := draw(source(1), new(ids.Root(0)), msg.DrawID)
	for _, offered := range [][]msg.Draw{nil, {one}} {
		restarted := source(2)
		restarted.Offer(&msg.Restart{Draws: offered})
		if got, _ := draw(restarted, new(ids.Root(0)), msg.DrawID); (got == old) != (offered != nil) {
			t.Errorf("%d offers: got %s after %s", len(offered), got.ID(), old.ID())
		}
	}
}

func TestInputOfAnotherStrandChangesIDsAtOnceAndNumbersInTheNextEntry(t *testing.T) {
	for _, kind := range []msg.DrawKind{msg.DrawID, msg.DrawNumber} {
		plain, _ := draw(source(1), new(ids.Root(0)), kind)
		for _, continues := range []bool{true, false} {
			s := source(1)
			s.Hear([]byte("signal"), new(ids.Root(1)))
			s.BeginEntry(continues, false)
			if got, _ := draw(s, new(ids.Root(0)), kind); (got == plain) != (continues && kind == msg.DrawNumber) {
				t.Errorf("kind %d, continued %v: got %s, and %s without the input", kind, continues, got.ID(), plain.ID())
			}
		}
	}
}

func TestIDAfterAChoiceNeedsARecordAndThenASync(t *testing.T) {
	s := source(1)
	want := func(record, durable bool) {
		t.Helper()
		if s.NeedsRecord() != record || s.NeedsDurable() != durable {
			t.Errorf("got %v and %v, want %v and %v", s.NeedsRecord(), s.NeedsDurable(), record, durable)
		}
	}
	s.NoteChoice()
	s.NoteID(new(ids.Root(0)))
	want(true, true)
	s.BeginEntry(true, false)
	want(false, true)
	s.NoteDurable()
	want(false, false)
}
