package recovery

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Config describes the partitions to recover.
type Config struct {
	Host        host.Host
	Description program.Description
	Limits      engine.Limits
	LogOnly     bool // ignore checkpoints: the log has all records
	Rows        Rows
	Facts       engine.Facts
	Holds       func(kind string) bool   // see engine.Config
	IsElsewhere func(msg.Partition) bool // likewise
}

// Rows says how to open a host whose state is in rows.
type Rows struct {
	Open               rows.Open   // nil: such a host is refused
	Epoch              msg.Epoch   // see rows.Open
	Budget             rows.Budget // nil: nothing leaves memory
	IsFull             func() bool // see engine.Rows
	RowBytes, PageRows int         // see engine.Rows
}

func (r *Rows) sizes() engine.Rows {
	return engine.Rows{Budget: r.Budget, IsFull: r.IsFull, RowBytes: r.RowBytes, PageRows: r.PageRows}
}

// Recovery rebuilds the partitions of a host. Call its methods in this order: Load
// for every partition, From, Read with Fold for every record, Done. Load and Fold
// may run at the same time for different partitions.
type Recovery struct {
	host     host.Host
	keys     *keyring.Ring
	identity host.Identity
	list     []partition.Recovered // of the log group
	reader   partition.Reader
	store    rows.Store // nil: the host has checkpoints
}

// Begin creates empty partitions and lists their checkpoints. The caller closes the Store, if there is one.
func Begin(c Config) (*Recovery, error) {
	r := &Recovery{host: c.Host, keys: c.Description.Keys, identity: c.Host.Identity()}
	checkpoints, err := r.open(&c)
	if err != nil {
		return nil, err
	}
	config := engine.Config{
		Partitions: r.identity.Partitions, Kinds: c.Description.Kinds, Events: c.Description.EngineEvents(),
		Activities:  c.Description.EngineActivities(), // shared: engines only read it
		AtMostOnce:  c.Description.Unrepeatable(),
		CodeVersion: c.Description.CodeVersion, Limits: c.Limits,
		Indexes: c.Description.Indexes, Index: c.Description.Index, Unreadable: c.Description.Unreadable, Facts: c.Facts, Holds: c.Holds,
		IsElsewhere: c.IsElsewhere,
	}
	if r.store != nil {
		config.Rows = c.Rows.sizes()
		config.Rows.Source = r.store
	}
	owned := r.identity.Owned()
	for n, p := range engine.NewAll(config, owned) {
		r.list = append(r.list, partition.Recovered{ID: owned[n], Engine: p})
	}
	for _, found := range checkpoints {
		r.at(found.Partition).Checkpoint = found
	}
	return r, nil
}

// open returns the checkpoints of the host, and opens its rows if it has any.
func (r *Recovery) open(c *Config) (checkpoints []host.Checkpoint, err error) {
	var m host.Manifest
	files := host.FilesOf(c.Host)
	if c.LogOnly {
		return nil, nil
	}
	if files != nil && c.Rows.Open != nil {
		m, err = files.Manifest()
	}
	if checkpoints = m.Checkpoints; m.IsZero() && err == nil {
		checkpoints, err = c.Host.Snapshots().Current()
	}
	if err != nil {
		return nil, fmt.Errorf("list checkpoints: %w", err)
	}
	for _, found := range checkpoints {
		if err := r.checkPartition(found.Partition); err != nil {
			return nil, fmt.Errorf("checkpoint: %w", err)
		}
	}
	if m.IsZero() {
		return checkpoints, nil
	}
	if want := len(r.identity.Owned()); len(checkpoints) != want {
		return nil, fmt.Errorf("%w: the manifest has %d partitions, want %d", host.ErrCorrupt, len(checkpoints), want)
	}
	if r.store, err = c.Rows.Open(files, m, c.Rows.Epoch); err != nil {
		return nil, fmt.Errorf("open the stored state: %w", err)
	}
	return checkpoints, nil
}

// Store returns the rows of the log group, or nil if it has checkpoints. The partitions read it for as long as they are used.
func (r *Recovery) Store() rows.Store { return r.store }

// ReadAhead reads the rows that Fold will need for an encoded record. It is safe for concurrent use.
func (r *Recovery) ReadAhead(record []byte) {
	if decoded, err := Decode(r.keys, record); err == nil && r.checkPartition(decoded.Partition) == nil && decoded.Index > r.at(decoded.Partition).Checkpoint.Start {
		engine.ReadAhead(r.store, decoded)
	}
}

// at returns a partition of the log group.
func (r *Recovery) at(p msg.Partition) *partition.Recovered {
	return &r.list[int(p)/max(r.identity.Groups, 1)]
}

// Checkpoint returns the checkpoint of a partition; the zero value if it has none.
func (r *Recovery) Checkpoint(p msg.Partition) host.Checkpoint { return r.at(p).Checkpoint }

// Load loads the checkpoint of a partition, if it has one.
func (r *Recovery) Load(p msg.Partition) error {
	one := r.at(p)
	if one.Checkpoint.Frame == 0 {
		return nil
	}
	if r.store != nil {
		if err := one.Engine.Open(); err != nil {
			return fmt.Errorf("read the head of partition %d: %w", p, err)
		}
		return checkStart(one)
	}
	for slice, err := range r.host.Snapshots().Slices(one.Checkpoint) {
		if err != nil {
			return fmt.Errorf("read the checkpoint of partition %d: %w", p, err)
		}
		if slice, err = r.keys.Decrypt(slice); err != nil {
			return fmt.Errorf("%w: %w", host.ErrIncompatible, err)
		}
		if err := one.Engine.Load(slice); err != nil {
			return fmt.Errorf("%w: %w", host.ErrCorrupt, err)
		}
	}
	return checkStart(one)
}

// checkStart compares a loaded partition with its checkpoint.
func checkStart(one *partition.Recovered) error {
	if got := one.Engine.Index(); got != one.Checkpoint.Start {
		return fmt.Errorf("%w: the checkpoint of partition %d begins at record %d, its manifest says %d", host.ErrCorrupt, one.ID, got, one.Checkpoint.Start)
	}
	return nil
}

// From returns the first frame that Read must read. Last is the number of the last
// frame in the log.
func (r *Recovery) From(last msg.FrameNumber) (msg.FrameNumber, error) {
	from, oldest := msg.FrameNumber(0), r.host.Log().Oldest()
	for i := range r.list {
		p, f := r.list[i].ID, r.list[i].Checkpoint.Frame
		if i == 0 || f < from {
			from = f
		}
		switch {
		case f > 0 && f < oldest && !invariant.Mutated(invariant.ApplyPastHole):
			return 0, fmt.Errorf("%w: partition %d needs the log from frame %d on, the oldest frame is %d", host.ErrCorrupt, p, f, oldest)
		case f > last+1:
			return 0, fmt.Errorf("%w: the checkpoint of partition %d was taken after frame %d, the last frame in the log is %d", host.ErrCorrupt, p, f-1, last)
		}
	}
	return max(from, oldest), nil
}

// Read calls record for each record in the frames from a number on, and frame
// after the records of each frame. The bytes of a record are valid during the call.
// Read returns the first error of either function. A later call can read the frames that
// follow.
func (r *Recovery) Read(from msg.FrameNumber, record func(msg.Position, []byte) error, frame func(*host.Frame) error) error {
	for f, err := range r.host.Log().Frames(from) {
		if err != nil {
			return fmt.Errorf("read the log: %w", err)
		}
		if err := r.reader.Read(&f, record); err != nil {
			return fmt.Errorf("replay frame %d: %w", f.Number, err)
		}
		if err := frame(&f); err != nil {
			return err
		}
	}
	return nil
}

// PartitionOf returns the partition of an encoded record. It fails if the partition
// does not belong to the log group.
func (r *Recovery) PartitionOf(record []byte) (msg.Partition, error) {
	p, err := partitionOf(record)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", host.ErrCorrupt, err)
	}
	return p, r.checkPartition(p)
}

func partitionOf(stored []byte) (msg.Partition, error) {
	if p, encrypted := keyring.PartitionOf(stored); encrypted {
		return msg.Partition(p), nil
	}
	return msg.PartitionOfRecord(stored)
}

func (r *Recovery) checkPartition(p msg.Partition) error {
	if !r.identity.Owns(p) {
		return fmt.Errorf("%w: partition %d of %d in log group %d", host.ErrCorrupt, p, r.identity.Partitions, r.identity.Group)
	}
	return nil
}

// Fold applies an encoded record to its partition, unless the checkpoint contains
// the record.
func (r *Recovery) Fold(record []byte) error {
	record, err := r.keys.Decrypt(record)
	if err != nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	decoded, err := compressed.Decode(record)
	if err != nil {
		return fmt.Errorf("%w: %w", host.ErrCorrupt, err)
	}
	if err := r.checkPartition(decoded.Partition); err != nil {
		return err
	}
	one := r.at(decoded.Partition)
	if decoded.Index <= one.Checkpoint.Start {
		return nil
	}
	if decoded.Erases {
		one.Erased, one.LastErased = cmp.Or(one.Erased, decoded.Time), decoded.Time
	}
	if err = one.Engine.Apply(decoded); err != nil && !errors.As(err, new(rows.Failure)) {
		return fmt.Errorf("%w: %w", host.ErrCorrupt, err)
	}
	return err
}

// Decode returns a record of the log.
func Decode(keys *keyring.Ring, stored []byte) (*msg.Record, error) {
	plain, err := keys.Decrypt(stored)
	if err != nil {
		return nil, err
	}
	return compressed.Decode(plain)
}

// Done returns the partitions after the last Fold. It fails if the log has ended
// before a record that a checkpoint has seen.
func (r *Recovery) Done() ([]partition.Recovered, error) {
	if err := checkEnds(r.list); err != nil {
		return nil, err
	}
	return r.list, nil
}

func checkEnds(list []partition.Recovered) error {
	for i := range list {
		if one := &list[i]; one.Engine.Index() < one.Checkpoint.End {
			return fmt.Errorf("%w: the checkpoint of partition %d has seen record %d, the last record in the log is %d",
				host.ErrCorrupt, one.ID, one.Checkpoint.End, one.Engine.Index())
		}
	}
	return nil
}

// NewKinds are rules of kinds that a program has added. The first partition of a log group
// stores them.
type NewKinds struct {
	First msg.Partition
	Rules []msg.KindRule

	RestoredAt msg.Time // the last restore in the field log, once that has Rules

	// The gaps in the field log; see msg.FieldLog.Deploy.
	LeftOut      []msg.Slot
	FieldLogFull bool
}

// CheckKinds compares the kinds of a program with those that the partitions of a log group
// were made for. Only the first partition records those, so it tells the others.
func CheckKinds(group []partition.Recovered, kinds []msg.Kind) (NewKinds, error) {
	rules, err := group[0].Engine.CheckKinds(kinds)
	if err != nil {
		return NewKinds{}, fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	for _, rule := range group[0].Engine.Tables().Rules.Values() {
		for _, p := range group {
			p.Engine.Tables().Locks.Remember(rule)
		}
	}
	return NewKinds{First: group[0].ID, Rules: rules}, nil
}

// Start starts the recovered partitions of a loop and returns its first output.
// Interrupted holds, for each partition, the inputs that may have ended the last process.
func Start(l *partition.Loop, now msg.Time, epoch msg.Epoch, kinds NewKinds, interrupted map[msg.Partition][]msg.Fingerprint) *partition.Output {
	added := len(kinds.Rules) > 0 && l.Owns(kinds.First) && l.AddKinds(kinds.First, now, kinds.Rules).Appended
	first := l.Recover(now, epoch, interrupted)
	first.Appended = first.Appended || added
	return first
}
