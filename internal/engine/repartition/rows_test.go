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

// Goal: a source with rows gives the state that one without gives. Method: the first move of a rig also begins
// from the rows of a random moment with the records since, and compares the results.

// tinyRow gives most fields and inboxes rows of their own.
const tinyRow = 8

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// apply folds records into their partitions, and returns those.
func (r *rig) apply(all []*engine.Partition, log [][]byte) []*engine.Partition {
	for _, encoded := range log {
		record, err := msg.DecodeRecord(encoded)
		r.must(err)
		r.must(all[record.Partition].Apply(record))
	}
	return all
}

// fold returns partitions without rows that have the first records of a rig, as recovery makes them of old data.
func (r *rig) fold(log [][]byte, kinds []msg.Kind) (all []*engine.Partition) {
	for n := range r.partitions {
		all = append(all, engine.New(engine.Config{Partition: msg.Partition(n), Partitions: len(r.partitions), Kinds: kinds}))
	}
	return r.apply(all, log)
}

// rowsOf returns the rows that a program with the kinds of the rig writes of its first records.
func (r *rig) rowsOf(log [][]byte) *rows.Memory {
	store := new(rows.Memory)
	for _, p := range r.fold(log, r.kinds()) {
		r.must(p.WriteRows(engine.Rows{RowBytes: tinyRow}, store.Write))
	}
	return store
}

// convert replaces the log of a rig that has not moved by rows.
func (r *rig) convert() {
	r.stored = r.rowsOf(r.log)
	r.log = nil
	r.hasWholeLog = false
}

func (r *rig) openRows(source rows.Source, partitions int, c engine.Config) (list []*engine.Partition) {
	c.Partitions = partitions
	c.Rows = engine.Rows{Source: source, RowBytes: tinyRow, PageRows: 2}
	for n := range partitions {
		c.Partition = msg.Partition(n)
		list = append(list, engine.New(c))
		r.must(list[n].Open())
	}
	return list
}

// recoverRows returns the partitions as a transfer finds them in a source.
func (r *rig) recoverRows(source rows.Source) []*engine.Partition {
	return r.apply(r.openRows(source, len(r.partitions), engine.Config{}), r.log)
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

// dueRows returns the times of the due rows, by ref.
func dueRows(store *rows.Memory) map[string]string {
	times := map[string]string{}
	_ = store.Scan("", "\xff", func(key, _ []byte) bool {
		if key[2] == 'd' {
			times[string(key[11:])] = string(key[3:11])
		}
		return true
	})
	return times
}

// compareSources fails unless a move from rows gives what a move without them gives. Each result must wake an
// instance no later than the program's own rows would.
func (r *rig) compareSources(partitions int) {
	cut := r.random.IntN(len(r.log) + 1)
	withRows := r.apply(r.openRows(r.rowsOf(r.log[:cut]), len(r.partitions), engine.Config{}), r.log[cut:])
	got, want := new(rows.Memory), new(rows.Memory)
	gotErr, wantErr := r.moveRows(withRows, partitions, got), r.moveRows(r.fold(r.log, nil), partitions, want)
	if fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
		r.Fatalf("from rows: got the error %v, want %v", gotErr, wantErr)
	}
	if wantErr != nil {
		return
	}

	wanted := r.openRows(want, partitions, engine.Config{})
	for n, p := range r.openRows(got, partitions, engine.Config{}) {
		if !slices.Equal(linesOf(p), linesOf(wanted[n])) {
			r.Fatalf("the rows of partition %d: got\n%s\nwant\n%s", n, p.Dump(), wanted[n].Dump())
		}
	}

	for _, times := range []map[string]string{dueRows(got), dueRows(want)} {
		for key, due := range dueRows(r.rowsOf(r.log)) {
			if strings.HasPrefix(key, "\x00") { // the key of a lock has no kind; a move sends its requests anew
				continue
			}
			if times[key] == "" || times[key] > due {
				r.Fatalf("the due row of %q: got the time %x, want at most %x", key, times[key], due)
			}
		}
	}
}

func TestInitialiserAndHiddenStartStayDue(t *testing.T) {
	for _, partitions := range []int{4, 7} {
		r := newRig(t, 1, 4)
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
		r.convert()
		r.request(msg.Request{Target: note("a"), Handler: "add"})
		r.work(10)
		target, entities := new(rows.Memory), 0
		r.must(r.moveRows(r.recoverRows(r.stored), partitions, target))
		for _, p := range r.openRows(target, partitions, engine.Config{Kinds: r.kinds()}) {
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
	r.convert()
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
	r.convert()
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
