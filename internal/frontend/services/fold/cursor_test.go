package fold

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

func TestResultOfARunIsAcknowledgedOnlyToItsProposer(t *testing.T) {
	r := entered(t)
	r.turn(r.begin().batch(sideEffect(1), sideEffect(2)))
	winner, loser := r.begin(), r.begin()
	plain := proposal(2, "")
	plain.Flags = 0
	r.turn(winner.batch(proposal(1, "4"), plain), loser.batch(proposal(1, "5"))).made("local local")
	winner.hears(frames.Ack(1), frames.Complete(frames.TypeRun, 2, value("")))
	equal(t, loser.Observe(r.watched()), ErrSuperseded)
	equal(t, loser.News(), nil)
	equal(t, r.begin().Journal, []frames.Frame{frames.Input(nil, []byte("1")), sideEffect(1), sideEffect(2),
		frames.Complete(frames.TypeRun, 1, value("4")), frames.Complete(frames.TypeRun, 2, value(""))})
}

func TestCursorSettlesAfterItsBatchAndItsWrite(t *testing.T) {
	r := entered(t)
	a := r.begin()
	for _, d := range []msg.Delivery{a.batch(set, sideEffect(1), proposal(1, "4")), reply(3, "")} {
		a.hears()
		equal(t, a.Settled(), false)
		r.turn(d)
	}
	a.hears(frames.Ack(1))
	equal(t, a.Settled(), true)
}

func TestCursorStopsWithItsTask(t *testing.T) {
	r := entered(t)
	a := r.begin()
	equal(t, a.Observe(&msg.Reply{Version: a.Watch().Version}), nil)
	equal(t, a.Observe(&msg.Reply{}), ErrSuperseded)
	r.header = msg.Workflow{Run: 7, Status: msg.WorkflowTerminated}
	equal(t, a.Observe(r.watched()), ErrSuperseded)
	r.header = msg.Workflow{Run: 8, Status: msg.WorkflowRunning}
	equal(t, a.Observe(r.watched()), ErrSuperseded)
	r.header = msg.Workflow{Run: 7, Status: msg.WorkflowRunning, Paused: true}
	equal(t, a.Observe(r.watched()), ErrPaused)
	equal(t, a.Observe(r.turn(reply(2, "")).watched()), ErrSuperseded)
}

func TestReplayCountsRetriesSinceTheJournalGrew(t *testing.T) {
	r := entered(t)
	first, second := r.begin(), r.begin()
	third := r.turn(second.batch(sideEffect(1))).begin()
	fourth := r.turn(third.batch()).begin()
	next := r.turn(reply(2, "")).begin()
	equal(t, []uint32{first.Retries, second.Retries, third.Retries, fourth.Retries, next.Retries}, []uint32{0, 1, 1, 2, 0})
	equal(t, []msg.Time{second.Since, fourth.Since, next.Since}, []msg.Time{2e9, 3e9, 5e9})
	equal(t, next.Deployment, "dp_2")
	equal(t, next.Seed, first.Seed)
}

// indexed is a journal that counts the reads of its entries.
type indexed struct {
	msg.Journal
	reads *int
}

func (j indexed) Item(_ string, index int) []byte {
	*j.reads++
	return j.Journal[index]
}

func TestCursorReadsEachEntryOnce(t *testing.T) {
	r := entered(t)
	a, reads := r.begin(), 0
	for range 10 {
		watched := r.turn(cancellation).watched()
		watched.State.Fields = indexed{r.journal, &reads}
		equal(t, a.Observe(watched), nil)
	}
	equal(t, reads, 10)
}

func TestCheckRefusesTheFrameThatBreaksARule(t *testing.T) {
	type list = []frames.Frame
	large := frame(frames.TypeCustom, make([]byte, invoke.FrameBytesMax))
	many := make(list, invoke.JournalEntriesMax-3) // beside the recorded ones
	for i := range many {
		many[i].Type = frames.TypeCustom
	}
	for _, c := range []struct {
		frames list
		want   string
	}{
		{list{frame(frames.TypeSleep, body{8})}, "malformed"},
		{list{frame(frames.TypeSend+1, nil)}, "no such frame"},
		{list{frames.Input(nil, nil)}, "no such frame"},
		{list{frames.Signal(1, "", void)}, "no such frame"},
		{list{sleep(1, 0)}, "repeats"},
		{list{sleep(3, 0), call(2, "")}, "repeats"},
		{list{frame(frames.TypeCall, nil)}, "repeats"},
		{list{proposal(1, "")}, "no open run"},
		{list{sideEffect(2), proposal(2, ""), proposal(2, "")}, "no open run"},
		{list{end}, "without an output"},
		{list{output, sleep(2, 0)}, "follows the output"},
		{list{output, suspension}, "follows the output"},
		{list{set}, "shared handler"},
		{list{frame(frames.TypeSend, body{}.Text(8, "s"))}, "scopes need"},
		{list{frame(frames.TypeSend, body{}.Text(8, "s/t"))}, "the scope is"},
		{list{frame(frames.TypeSend, body{}.Text(9, ".."))}, "the limit key is"},
		{list{call(2, "\xff")}, "UTF-8"},
		{list{frame(frames.TypeCustom, make([]byte, invoke.FrameBytesMax+1))}, "want at most"},
		{list{large, large, large, large, large, large, large, large, large}, "bytes: divide"},
		{append(many, sleep(2, 0)), "entries: divide"},
	} {
		r := start(t, invoke.SortShared, "k")
		a, last := r.turn(r.begin().batch(sideEffect(1), proposal(1, ""))).begin(), len(c.frames)-1
		for i, f := range c.frames {
			if _, err := a.Check(f); (err != nil) != (i == last) || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Fatalf("frame %d: got %v, want %q for frame %d", i, err, c.want, last)
			}
		}
	}
	if _, err := start(t, invoke.SortService, "").begin().Check(command(frames.TypeGetPromise, 1, "p")); err == nil {
		t.Error("a service without a key may use a promise")
	}
}

func FuzzCheckedFramesNeverParkARun(f *testing.F) {
	for sort := range byte(invoke.SortGoMessage) {
		f.Add(sort, frames.Append(nil, everyCommand()...))
	}
	f.Fuzz(func(t *testing.T, sort byte, stream []byte) {
		r := entered(t)
		a, b := r.begin(), new(invoke.Batch)
		list, _ := frames.Split(stream)
		for _, frame := range list {
			if _, err := a.Check(frame); err == nil {
				b.Frames, b.Sorts = append(b.Frames, frame), append(b.Sorts, sort%byte(invoke.SortGoMessage)+1)
			}
		}
		for _, out := range r.turn(reply(2, string(a.Seal(b).Body))).last.Sends {
			equal(t, msg.ValidKey(out.Target.Key), nil)
		}
	})
}
