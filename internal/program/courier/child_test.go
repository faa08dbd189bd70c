package courier

import (
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// Goal: a child that release 0.9.0 has left after any turn goes on as it would have there. Method: testdata/deputies has
// journals that servers of that release have written, with one entry on each line. Each prefix is replayed, and the next
// turn must have the steps of the next entry, and the same requests. Add journals for a new form, and change none.

var storedChild = msg.Ref{Kind: "remote.shipping.shipment", Key: "id00001"}

func storedJournal(t *testing.T, name string) (journal msg.Journal) {
	text, err := os.ReadFile("testdata/deputies/" + name + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.FieldsSeq(string(text)) {
		item, err := hex.DecodeString(line)
		if err != nil {
			t.Fatal(err)
		}
		journal = append(journal, item)
	}
	return journal
}

// lists are the fields of a child: its journal, and those of its earlier runs.
type lists struct {
	msg.Journal
	earlier map[string]msg.Journal
}

func (l lists) Names() []string {
	return append(l.Journal.Names(), slices.Sorted(maps.Keys(l.earlier))...)
}

func (l lists) Items(name string, yield func(int, []byte) bool) {
	if msg.IsEarlierField(name) {
		header := msg.Journal{nil}
		append(header, l.earlier[name]...).Items(name, yield)
		return
	}
	l.Journal.Items(name, yield)
}

// newShippingCourier returns a courier that has no run in memory.
func newShippingCourier(t *testing.T) *Courier {
	runtime := workflow.New(workflow.Config{})
	t.Cleanup(func() { runtime.Evict() })
	kind := Kind{
		Name: "shipment", Form: msg.FormWorkflow, Handlers: []msg.Handler{{Name: msg.HandlerRun, Mode: msg.ModeWorkflow}},
		Output: func(shown []byte) (msg.Payload, error) { return msg.Payload{Body: shown}, nil },
	}
	return New([]Application{{Name: "shipping", Kinds: []Kind{kind}}}, runtime)
}

// resume repeats each turn of a journal after a replay of the turns before it. It returns a line for each request and
// activity, and one for the end. KEY stands for the stored key of the start.
func resume(t *testing.T, journal msg.Journal, earlier map[string]msg.Journal) string {
	var lines []string
	var key string
	header := msg.Workflow{Run: 7, Status: msg.WorkflowRunning, Seed: msg.Fingerprint{1}}
	for n, item := range journal {
		entry, err := msg.DecodeEntry(item)
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			key = entry.Deliveries[0].Marks.Remote().StartKey
		}

		c := newShippingCourier(t)
		turn := &msg.Turn{
			Run: 1, Attempt: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{Target: storedChild, Handler: msg.HandlerRun},
			State: msg.Snapshot{Exists: true, Fields: lists{journal[:n], earlier}}, Workflow: &header,
			Now: entry.Time, Deliveries: entry.Deliveries, Facts: true, Rules: msg.RulesUnified,
		}
		o := c.Route(t.Context(), turn, c.Turn(t.Context(), turn))
		if o.Fault != "" {
			t.Fatalf("turn %d: %s", n+1, o.Fault)
		}

		want(t, fmt.Sprint("steps of turn ", n+1), fmt.Sprint(o.Steps), fmt.Sprint(entry.Steps))
		lines = append(lines, effectsOf(o)...)
	}
	return strings.ReplaceAll(strings.Join(lines, "\n"), key, "KEY")
}

func effectsOf(o *msg.Outcome) (lines []string) {
	for _, out := range o.Sends {
		line := strings.Replace(string(out.Payload.Body), `,"run":7`, "", 1) // Format 8 has added this member.
		if out.Kept {
			line += " is kept"
		}
		lines = append(lines, line)
	}
	for _, task := range o.Tasks {
		lines = append(lines, task.Activity+" "+string(task.Input.Body))
	}

	switch {
	case o.Ended && o.Err != nil:
		lines = append(lines, "fails with "+o.Err.Code)
	case o.Ended:
		lines = append(lines, "returns "+string(o.Output.Body))
	}
	return lines
}

func TestChildrenOfTheFirstReleaseGoOnAfterEachTurn(t *testing.T) {
	const (
		sender    = `{"sender":"remote.shipping.shipment/id00001",`
		start     = sender + `"operation":"start","kind":"shipment","key":"id00001","input":{"Item":"book","Scans":1},`
		first     = start + `"idempotency_key":"KEY","on_conflict":"attach","of_child":true}`
		again     = start + `"idempotency_key":"KEY","on_conflict":"reject_if_open","of_child":true}`
		join      = start + `"idempotency_key":"KEY-join","of_child":true}`
		cancel    = sender + `"operation":"cancel","kind":"shipment","key":"id00001","idempotency_key":"KEY-cancel","start":"KEY"}`
		find      = `remote.shipping.find {"starts":[{"id":"id00001","key":"KEY"}],"workflow":"shipment"}`
		delivered = `returns "book delivered"`
	)

	// The later of these runs has got no end, so only a start with the mark Follows looks at the cancelled one.
	cancelledAndRefused := map[string]msg.Journal{msg.EarlierField(1): storedJournal(t, "cancelled"), msg.EarlierField(2): nil}

	for name, c := range map[string]struct {
		earlier map[string]msg.Journal
		want    []string
	}{
		"kept":      {nil, []string{first + " is kept", delivered}},
		"cancelled": {nil, []string{first, cancel, "fails with cancelled"}},
		"joined":    {cancelledAndRefused, []string{again, join, delivered}},
		"lost":      {nil, []string{first, find, delivered}},
	} {
		t.Run(name, func(t *testing.T) {
			want(t, "effects", resume(t, storedJournal(t, name), c.earlier), strings.Join(c.want, "\n"))
		})
	}
}

func TestLostRunThatIsGivenUpHasAnUnknownOutcome(t *testing.T) {
	journal := storedJournal(t, "lost")
	last, err := msg.DecodeEntry(journal[len(journal)-1])
	if err != nil {
		t.Fatal(err)
	}
	last.Deliveries[0].Payload, last.Deliveries[0].Err = msg.Payload{}, msg.Errorf(msg.CodeUnavailable, "the run is lost")

	o := newShippingCourier(t).Turn(t.Context(), &msg.Turn{
		Run: 1, Attempt: 1, Mode: msg.ModeWorkflow, Message: &msg.Message{Target: storedChild, Handler: msg.HandlerRun},
		State: msg.Snapshot{Exists: true, Fields: lists{Journal: journal[:len(journal)-1]}}, Workflow: &msg.Workflow{Run: 7, Status: msg.WorkflowRunning, Seed: msg.Fingerprint{1}},
		Now: last.Time, Deliveries: last.Deliveries, Facts: true, Rules: msg.RulesUnified,
	})
	if !o.Ended || o.Err == nil || !o.Err.Has(msg.CodeOutcomeUnknown) {
		t.Errorf("got %+v, want an end with an unknown outcome", o)
	}
}

// A restore repeats the parent's step, perhaps under a later release, and the other application must get the same key.
func TestStartOfAChildHasTheHeadersOfTheFirstRelease(t *testing.T) {
	c := newShippingCourier(t)
	parent := &msg.Workflow{Run: 7, StartedAt: 5, Seed: msg.Fingerprint{1}, Lineage: &msg.Lineage{Earlier: 1}}
	turn := &msg.Turn{Mode: msg.ModeWorkflow, Message: &msg.Message{Target: order}, Workflow: parent}
	child := msg.Outgoing{Step: 2, Serial: msg.Serial{Count: 1}, Target: storedChild, Handler: msg.HandlerRun, Kept: true}

	start := c.Route(t.Context(), turn, &msg.Outcome{Sends: []msg.Outgoing{child}}).Sends[0]

	headers, _ := msg.EncodeHeaders(start.Headers, start.Marks, start.OnConflict)
	want(t, "headers", fmt.Sprint(headers), "[{:follows true} {:kept true} {:start 72a18007be53b6b1bea9779ec7b2264e}]")
}
