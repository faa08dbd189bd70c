// Package brokertest checks implementations of package broker, and has one in memory for the tests of its users.
//
// Invariant: the broker in memory is deterministic, and passes the same checks as the real ones.
package brokertest

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// Memory is a broker like Kafka. The zero value has no topics. Set its fields before its use.
type Memory struct {
	// Fail returns the error of a step, or nil: "bounds", "open", "read", "write" before each record, and
	// "written" after all. It runs without a lock, so it may take time.
	Fail func(ctx context.Context, step string) error
	// Refuse returns the cause of a lasting refusal of a record, or nil.
	Refuse func(*broker.Record) error
	// Wait replaces the wait of a reader for a change, for simulations. It may return early.
	Wait func(ctx context.Context) error

	mu      sync.Mutex
	topics  map[string]*topic
	created int
	epochs  map[string]int // by sink
	marks   map[string]broker.Mark
	changed chan struct{} // closed by a change; nil if no reader waits
}

var _ broker.Conn = (*Memory)(nil)

type topic struct {
	id         string
	settings   []broker.Setting
	first      []uint64
	partitions [][]broker.Record // by offset, also before first
}

// change takes the lock, and returns the function that wakes the readers and releases it.
func (m *Memory) change() (done func()) {
	m.mu.Lock()
	if m.topics == nil {
		m.topics = map[string]*topic{}
		m.epochs = map[string]int{}
		m.marks = map[string]broker.Mark{}
	}
	return func() {
		if m.changed != nil {
			close(m.changed)
		}
		m.changed = nil
		m.mu.Unlock()
	}
}

func (m *Memory) fail(ctx context.Context, step string) error {
	if m.Fail == nil {
		return ctx.Err()
	}
	return m.Fail(ctx, step)
}

// Append adds records to their partitions, and makes the topic and partitions that they need.
func (m *Memory) Append(name string, records ...broker.Record) {
	defer m.change()()
	m.append(name, records...)
}

func (m *Memory) append(name string, records ...broker.Record) {
	for _, r := range records {
		t := m.grow(name, int(r.Partition)+1)
		r.Offset, r.ID = uint64(len(t.partitions[r.Partition])), ""
		t.partitions[r.Partition] = append(t.partitions[r.Partition], r)
	}
}

func (m *Memory) grow(name string, partitions int) *topic {
	if m.topics[name] == nil {
		m.created++
		m.topics[name] = &topic{id: fmt.Sprint("topic ", m.created)}
	}
	t := m.topics[name]
	for len(t.first) < partitions {
		t.first, t.partitions = append(t.first, 0), append(t.partitions, nil)
	}
	return t
}

// Trim deletes the records of a partition before an offset.
func (m *Memory) Trim(name string, partition int, before uint64) {
	defer m.change()()
	m.topics[name].first[partition] = before
}

// Records returns the records of a topic, by partition and offset.
func (m *Memory) Records(name string) []broker.Record {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.topics[name]; t != nil {
		return slices.Concat(t.partitions...)
	}
	return nil
}

// Traits implements broker.Conn.
func (*Memory) Traits() broker.Traits {
	return broker.Traits{Transactions: true, Administers: true, Tombstones: true, Keys: true, HeaderPrefix: "ce_"}
}

// CreateTopic implements broker.Conn.
func (m *Memory) CreateTopic(_ context.Context, name string, partitions, _ int, settings ...broker.Setting) (existed bool, _ error) {
	defer m.change()()
	existed = m.topics[name] != nil
	if !existed {
		m.grow(name, max(partitions, 1)).settings = settings
	}
	return existed, nil
}

// Settings returns those with which a topic was created.
func (m *Memory) Settings(name string) []broker.Setting {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.topics[name].settings
}

// DeleteTopic implements broker.Conn.
func (m *Memory) DeleteTopic(_ context.Context, name string) (existed bool, _ error) {
	defer m.change()()
	existed = m.topics[name] != nil
	delete(m.topics, name)
	return existed, nil
}

func noTopic(name string) error { return fmt.Errorf("%w: %q", broker.ErrNoTopic, name) }

// ShareID gives a topic the id of another one, as a broker does that has no ids for its topics.
func (m *Memory) ShareID(name, other string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.topics[name].id = m.topics[other].id
}

// Bounds implements broker.Conn.
func (m *Memory) Bounds(ctx context.Context, name string, since time.Time) (b broker.Bounds, _ error) {
	if err := m.fail(ctx, "bounds"); err != nil {
		return b, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.topics[name]
	if t == nil {
		return b, noTopic(name)
	}
	b = broker.Bounds{ID: t.id, First: slices.Clone(t.first)}
	for p, records := range t.partitions {
		b.End = append(b.End, uint64(len(records)))
		for b.First[p] < b.End[p] && records[b.First[p]].Time.Std().Before(since) {
			b.First[p]++
		}
	}
	return b, nil
}

// CheckWritable implements broker.Conn.
func (m *Memory) CheckWritable(ctx context.Context, name string) error {
	_, err := m.Bounds(ctx, name, time.Time{})
	return err
}

// Close implements broker.Conn.
func (*Memory) Close() {}

type reader struct {
	*Memory
	name string
	at   broker.Position
}

// OpenReader implements broker.Conn.
func (m *Memory) OpenReader(ctx context.Context, _, name string, from broker.Position) (broker.Reader, error) {
	return &reader{m, name, from}, m.fail(ctx, "open")
}

// Read implements broker.Reader.
func (r *reader) Read(ctx context.Context, recordsMax, bytesMax int) (broker.Batch, error) {
	for {
		b, changed, err := r.read(recordsMax, bytesMax)
		switch {
		case err != nil || changed == nil:
			r.at.Next = b.Next
			return b, errors.Join(err, r.fail(ctx, "read"))
		case r.Wait != nil:
			err = r.Wait(ctx)
		default:
			select {
			case <-changed:
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		if err != nil {
			return broker.Batch{}, err
		}
	}
}

// read returns a batch, or a channel to wait for.
func (r *reader) read(recordsMax, bytesMax int) (b broker.Batch, changed chan struct{}, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch t := r.topics[r.name]; {
	case t == nil:
		return b, nil, noTopic(r.name)
	case t.id != r.at.ID:
		return b, nil, fmt.Errorf("%w: the topic was created again", broker.ErrPositionLost)
	}

	t := r.topics[r.name]
	b.Next = slices.Concat(r.at.Next, t.first[len(r.at.Next):])
	for p, records := range t.partitions {
		if slices.Contains(r.at.Held, uint64(p)) {
			continue
		}
		if b.Next[p] < t.first[p] || b.Next[p] > uint64(len(records)) {
			return b, nil, fmt.Errorf("%w: partition %d has no offset %d", broker.ErrPositionLost, p, b.Next[p])
		}

		for _, next := range records[b.Next[p]:] {
			bytesMax -= next.Size()
			if len(b.Records) == recordsMax || (len(b.Records) > 0 && bytesMax < 0) {
				break
			}
			b.Records = append(b.Records, next)
			b.Next[p] = next.Offset + 1
		}
	}

	if !slices.Equal(b.Next, r.at.Next) {
		return b, nil, nil
	}
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return b, r.changed, nil
}

type writer struct {
	*Memory
	sink, name string
	epoch      int // 0: without transactions
}

// OpenWriter implements broker.Conn.
func (m *Memory) OpenWriter(ctx context.Context, sink, name string, exactlyOnce bool) (broker.Writer, broker.Mark, error) {
	if err := m.fail(ctx, "open"); err != nil || !exactlyOnce {
		return &writer{m, sink, name, 0}, broker.Mark{}, err
	}
	defer m.change()()
	m.epochs[sink]++
	return &writer{m, sink, name, m.epochs[sink]}, m.marks[sink], nil
}

// Write implements broker.Writer.
func (w *writer) Write(ctx context.Context, records []broker.Record, mark broker.Mark) error {
	from := 0
	for n := range records {
		if err := w.fail(ctx, "write"); err != nil {
			return err
		}
		if w.Refuse != nil {
			if cause := w.Refuse(&records[n]); cause != nil {
				return &broker.RefusedError{Index: n, Cause: cause}
			}
		}
		if w.epoch > 0 && n < len(records)-1 { // a transaction is seen at once
			continue
		}
		if err := w.write(records[from:n+1], mark); err != nil {
			return err
		}
		from = n + 1
	}
	return w.fail(ctx, "written")
}

func (w *writer) write(records []broker.Record, mark broker.Mark) error {
	defer w.change()()
	switch {
	case w.topics[w.name] == nil:
		return noTopic(w.name)
	case w.epoch > 0 && w.epoch != w.epochs[w.sink]:
		return errors.New("another writer has fenced this one")
	case w.epoch > 0:
		w.marks[w.sink] = mark
	}
	for _, r := range records {
		hash := fnv.New32a()
		hash.Write(r.Key)
		r.Partition = hash.Sum32() % uint32(len(w.topics[w.name].first))
		w.append(w.name, r)
	}
	return nil
}
