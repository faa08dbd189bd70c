package survey

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

const (
	// slicesMax is the number of partitions that a survey reads at once. Partitions share
	// goroutines, so another request may wait for that many slices.
	slicesMax = 4
	// requestsMax is the number of requests about single rows that are in progress at once. They
	// share a sync of the log.
	requestsMax = 64
)

// Config configures a Reader. All fields are required.
type Config struct {
	Door translate.Door
	Now  func() time.Time
}

// Reader reads across partitions. It is safe for concurrent use.
type Reader struct {
	config Config
	census *lastCensus
	// partialCensus is the census of partial Readers, which must not wait for a complete one.
	partialCensus *lastCensus
	retired       *sync.Map // msg.Form by name: the retired kinds that surveys have reported
	clean         *sync.Map // the msg.Survey of each sample that has no name without code
	outage        *outage   // nil: the Reader is not partial
	prompt        bool      // see Prompt
	pager         *translate.RunPager
	largeRun      chan struct{} // has an element while a list reads a large run
}

// New returns a Reader.
func New(c Config) *Reader {
	return &Reader{
		config: c, census: newLastCensus(), partialCensus: newLastCensus(), retired: new(sync.Map), clean: new(sync.Map),
		pager: new(translate.RunPager), largeRun: make(chan struct{}, 1),
	}
}

// slices yields the findings of one partition, until yield returns false. It advances q.From.
func (r *Reader) slices(ctx context.Context, q *msg.Survey, yield func(*msg.Findings) bool) *msg.Error {
	err := translate.SlicesOfPartition(ctx, r.Do, q, yield)
	if err != nil && r.outage.leavesOut(q.Partition) {
		return nil
	}
	return err
}

// gather returns the sum of the findings of all partitions. The first one reports their number.
func (r *Reader) gather(ctx context.Context, q msg.Survey) (*scan.Sum, *msg.Error) {
	return r.gatherWith(ctx, q, func(*scan.Sum) {})
}

// gatherWith is gather with a function that sees the sum after each slice, one at a time.
func (r *Reader) gatherWith(ctx context.Context, q msg.Survey, progress func(*scan.Sum)) (*scan.Sum, *msg.Error) {
	var mutex sync.Mutex
	sum := &scan.Sum{Survey: q}
	read := func(partition int) *msg.Error {
		mutex.Lock()
		one := sum.Survey
		mutex.Unlock()
		one.Partition = msg.Partition(partition)
		return r.slices(ctx, &one, func(f *msg.Findings) bool {
			mutex.Lock()
			defer mutex.Unlock()
			sum.Partitions = f.Partitions
			sum.Add(f)
			r.noteRetired(f.Rules)
			progress(sum)
			one.Before = sum.Before
			return true
		})
	}
	if r.outage != nil {
		sum.Partitions = r.outage.partitions // the first one may be left out
	}
	err := read(0)
	if err == nil {
		err = inParallel(sum.Partitions-1, slicesMax, func(n int) *msg.Error { return read(n + 1) })
	}
	sum.Cut()
	return sum, err
}

// inParallel calls do with the numbers below count on some goroutines, until one call fails.
func inParallel(count, goroutines int, do func(n int) *msg.Error) *msg.Error {
	var next atomic.Int64
	var failed atomic.Pointer[msg.Error]
	var all sync.WaitGroup
	for range min(count, goroutines) {
		all.Go(func() {
			for n := int(next.Add(1)) - 1; n < count && failed.Load() == nil; n = int(next.Add(1)) - 1 {
				failed.CompareAndSwap(nil, do(n))
			}
		})
	}
	all.Wait()
	return failed.Load()
}

// kind returns a kind of the program, or nil.
func (r *Reader) kind(name string) *msg.Kind {
	kinds := r.config.Door.Describe().Kinds
	for n := range kinds {
		if kinds[n].Name == name {
			return &kinds[n]
		}
	}
	return nil
}

func (r *Reader) noteRetired(rules []msg.KindRule) {
	for _, rule := range rules {
		r.retired.LoadOrStore(rule.Kind, rule.Form)
	}
}

// formOf returns the form of a kind of the program or, after a survey, of a retired one.
func (r *Reader) formOf(name string) (form msg.Form, known bool) {
	if k := r.kind(name); k != nil {
		return k.Form, true
	}
	stored, _ := r.retired.Load(name)
	form, known = stored.(msg.Form)
	return form, known
}

func (r *Reader) isWorkflow(name string) bool {
	form, _ := r.formOf(name)
	return form == msg.FormWorkflow
}

// view returns the view of a hidden kind, or nil. A kind of the program hides a view with its name.
func (r *Reader) view(kind string) *program.View {
	views := r.config.Door.Describe().Views
	for n := range views {
		if views[n].Kind == kind && r.kind(views[n].Name()) == nil {
			return &views[n]
		}
	}
	return nil
}

// storedKind returns the kind that operators mean by a name.
func (r *Reader) storedKind(name string) string {
	if v := r.view(`\` + name); v != nil {
		return v.Kind
	}
	return name
}

// shownKind returns the name of a kind for operators. It is empty for a hidden kind without a view.
func (r *Reader) shownKind(kind string) string {
	if k := (msg.Kind{Name: kind}); !k.Hidden() {
		return kind
	}
	if v := r.view(kind); v != nil {
		return v.Name()
	}
	return ""
}
