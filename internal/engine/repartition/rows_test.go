package repartition

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a source with rows gives the state that one with checkpoints gives. Method: each move of a rig also
// takes the rows of its last start with the records since, and compares the results.

// tinyRow gives most fields and inboxes rows of their own.
const tinyRow = 8

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// rowsOf returns the rows that a program with the kinds of the rig writes of partitions.
func (r *rig) rowsOf(all []*engine.Partition) *rows.Memory {
	store := new(rows.Memory)
	for _, p := range r.reload(all, engine.Config{Kinds: r.kinds()}) {
		r.must(p.WriteRows(engine.Rows{RowBytes: tinyRow}, store.Write))
	}
	return store
}

// withRows keeps the present rows, and the records from now on. Each move then also moves those.
func (r *rig) withRows() { r.stored, r.log = r.rowsOf(r.partitions), nil }

func (r *rig) openRows(source rows.Source, partitions int, kinds []msg.Kind) (list []*engine.Partition) {
	for n := range partitions {
		list = append(list, engine.New(engine.Config{Partition: msg.Partition(n), Partitions: partitions, Kinds: kinds,
			Rows: engine.Rows{Source: source, RowBytes: tinyRow, PageRows: 2}}))
		r.must(list[n].Open())
	}
	return list
}

// recoverRows returns the partitions as a transfer finds them in a source.
func (r *rig) recoverRows(source rows.Source) []*engine.Partition {
	old := r.openRows(source, len(r.partitions), nil)
	for _, encoded := range r.log {
		record, err := msg.DecodeRecord(encoded)
		r.must(err)
		r.must(old[record.Partition].Apply(record))
	}
	return old
}

// moveRows writes the partitions to a store.
func (r *rig) moveRows(old []*engine.Partition, partitions int, to Store) error {
	_, err := Run(old, Config{Partitions: partitions, Groups: 1, Kinds: r.kinds(), Rows: func() (*Target, error) {
		return &Target{Groups: []Store{to}, Scratch: new(rows.Memory), RowBytes: tinyRow, HeldBytes: 1 + int(r.requests)%3*4000}, nil
	}})
	return err
}

// answerIndex matches the index of an answer, which differs among answers of one time.
var answerIndex = regexp.MustCompile(`(?m)^ +\d+ at `)

func linesOf(p *engine.Partition) []string {
	return slices.Sorted(strings.Lines(answerIndex.ReplaceAllString(p.Dump(), "")))
}

// dueRows returns the times of the due rows, by partition and ref.
func dueRows(store *rows.Memory) map[string]string {
	times := map[string]string{}
	_ = store.Scan("", "\xff", func(key, _ []byte) bool {
		if key[2] == 'd' {
			times[string(key[:2])+string(key[11:])] = string(key[3:11])
		}
		return true
	})
	return times
}

// compareRows fails unless a move of the rows gives what a move of the checkpoints has given.
func (r *rig) compareRows(old, want []*engine.Partition) {
	target := new(rows.Memory)
	r.must(r.moveRows(old, len(want), target))
	want = r.reload(want, engine.Config{})
	for n, p := range r.openRows(target, len(want), nil) {
		if !slices.Equal(linesOf(p), linesOf(want[n])) {
			r.Fatalf("the rows of partition %d: got\n%s\nwant\n%s", n, p.Dump(), want[n].Dump())
		}
	}
	got := dueRows(target)
	for key, due := range dueRows(r.rowsOf(want)) {
		if got[key] == "" || got[key] > due {
			r.Fatalf("the due row of %q: got the time %x, want at most %x", key, got[key], due)
		}
	}
}

func TestInitialiserAndHiddenStartStayDue(t *testing.T) {
	for _, partitions := range []int{4, 7} {
		r := newRig(t, 1, 4)
		r.withRows()
		for _, record := range []msg.Record{
			{Instance: note("a"), Workflow: &msg.Workflow{Run: 1, Status: msg.WorkflowRunning}},
			{Accepted: &msg.Message{Kind: msg.MessageSend, Target: flow("a"), Handler: msg.HandlerRun, NotBefore: r.now.Add(time.Hour)}},
		} {
			if record.Partition = r.place(note("a")); record.Accepted != nil {
				record.Partition = r.place(flow("a"))
			}
			record.Index = r.partitions[record.Partition].Index() + 1
			r.must(r.partitions[record.Partition].Apply(&record))
			r.log = append(r.log, msg.AppendRecord(nil, &record))
		}
		r.move(partitions)
	}
}

func TestFirstStartFindsLifetimesThatATransferCannotKnow(t *testing.T) {
	for _, partitions := range []int{1, 2} {
		r := newRig(t, 1, 1)
		r.ttl = time.Hour
		r.withRows()
		r.request(msg.Request{Target: note("a"), Handler: "add"})
		r.work(10)
		target, entities := new(rows.Memory), 0
		r.must(r.moveRows(r.recoverRows(r.stored), partitions, target))
		for _, p := range r.openRows(target, partitions, r.kinds()) {
			var out engine.Output
			entities += p.Stats().Entities
			p.Recover(r.now, 1, nil, &out)
			for n := range 10 {
				for _, l := range out.Loads {
					l.Run()
					p.Loaded(l)
				}
				out.Reset()
				p.Step(&msg.Command{Kind: msg.CommandTick, Now: r.now.Add(time.Duration(n) * time.Hour)}, &out)
			}
			if got := p.Stats().Entities; got > 0 {
				t.Errorf("%d partitions: %d entities have outlived their TTL", partitions, got)
			}
		}
		if entities != 1 {
			t.Errorf("%d partitions: got %d entities at the start, want 1", partitions, entities)
		}
	}
}

// brittle is a store whose calls fail from some time on.
type brittle struct {
	*rows.Memory
	left *int
}

var errBrittle = errors.New("the disk has failed")

func (b brittle) check() error {
	if *b.left--; *b.left < 0 {
		return errBrittle
	}
	return nil
}

func (b brittle) Snapshot() rows.Reader { return brittle{b.Copy(), b.left} }

func (b brittle) Get(key string) ([]byte, bool, error) {
	value, found, _ := b.Memory.Get(key)
	return value, found, b.check()
}

func (b brittle) Scan(from, before string, yield func(key, value []byte) bool) error {
	return errors.Join(b.check(), b.Memory.Scan(from, before, yield))
}

func (b brittle) Write(changes []rows.Change) error {
	return errors.Join(b.check(), b.Memory.Write(changes))
}

func TestEachFailureOfAStoreIsAnError(t *testing.T) {
	r := newRig(t, 1, 2)
	for _, q := range workload()[:5] {
		r.request(q)
		r.work(4)
	}
	r.withRows()
	for _, partitions := range []int{2, 3} {
		for calls, left := 0, -1; left < 0; calls++ {
			left = 1 << 30
			old := r.recoverRows(brittle{r.stored, &left})
			left = calls
			if err := r.moveRows(old, partitions, brittle{new(rows.Memory), &left}); errors.Is(err, errBrittle) != (left < 0) {
				t.Fatalf("%d partitions, after %d calls: got %v", partitions, calls, err)
			}
		}
	}
}

// TestNewPartitionsEmptyTheirMemory moves entities with answers, delayed messages and one large map.
func TestNewPartitionsEmptyTheirMemory(t *testing.T) {
	r := newRig(t, 1, 2)
	for n := range 300 {
		r.request(keyed(msg.Request{Target: note(fmt.Sprint(n)), Handler: "add", Operation: msg.OperationSubmit, NotBefore: r.now.Add(time.Hour)}, "late"))
		r.request(keyed(msg.Request{Target: note("large"), Handler: "add"}, fmt.Sprint(n)))
		r.work(2)
	}
	r.withRows()
	old := r.recoverRows(r.stored)
	next, err := Run(old, Config{Partitions: 3, Groups: 1, Rows: func() (*Target, error) {
		return &Target{Groups: []Store{new(rows.Memory)}, Scratch: new(rows.Memory), RowBytes: tinyRow, HeldBytes: 12_000}, nil
	}})
	r.must(err)
	for _, p := range append(old, next.Partitions...) {
		if got := p.Stats().CacheBytes; got > 8000 {
			t.Errorf("a partition holds %d bytes, want at most 8000", got)
		}
	}
}
