package queue

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: the stored form of a queue never changes by accident. Method: a history that fills nearly every map
// leaves the bytes of the golden file, which is never edited.
func TestStoredFormStays(t *testing.T) {
	r := newRig(Options{Total: Limits{Concurrency: 2, Rate: 9, Per: time.Hour, Backlog: 50}, PerKey: Limits{Rate: 2, Per: time.Minute}})
	r.do(HandlerSet, Request{Limits: patch(`{"backlog":60}`)})
	r.do(HandlerSet, Request{Default: true, Limits: patch(`{"weight":2}`)})
	r.do(HandlerSet, Request{Key: new("quiet"), Limits: patch(`{"debounce":"1s","debounce_max":"5s"}`)})
	for _, key := range []string{"idle", "a", "b", "b", "quiet"} {
		r.ask(msg.Note{Key: key, Activity: "deliver"})
	}
	r.next()
	r.ask(msg.Note{Key: "b", Priority: 1})
	r.ask(msg.Note{Key: "c"})
	r.next()
	r.do(HandlerPause, Request{})
	r.ask(msg.Note{Key: "c", Priority: 2})
	r.wantStored(t, "testdata/state.txt")
}

func TestStoredFormOfSecondPermitsAndAnnouncementsStays(t *testing.T) {
	r := newRig(Options{Total: Limits{Concurrency: 1}})
	r.ask(msg.Note{Key: "a", Second: true})
	r.ask(msg.Note{Key: "a", Second: true})
	r.tell(msg.QueueAnnounce, r.nextID(), msg.Note{Key: "a", Affinity: "site", Work: "send"})
	r.wantStored(t, "testdata/state-of-two-limits.txt")
}

// wantStored compares the state of the queue with a golden file.
func (r *rig) wantStored(t *testing.T, file string) {
	t.Helper()
	var got strings.Builder
	fmt.Fprintf(&got, "root %x\n", r.snapshot.Root.Body)
	for _, f := range r.view.Fields {
		r.view.Entries(f.Name, func(key string, value []byte) bool {
			fmt.Fprintf(&got, "%s %q %q\n", f.Name, key, value)
			return true
		})
	}
	if want, err := os.ReadFile(file); got.String() != string(want) {
		t.Errorf("got the state\n%swant that of the golden file (%v)", got.String(), err)
	}
}
