// Package broker defines the interface between sources and sinks, and the clients of Kafka, NATS and outboxes.
// Package brokertest checks an implementation, and has one in memory.
//
// Invariants:
//
//  1. A broker never decides where a reader begins: the caller has the position.
//  2. A reader returns each committed record from its position on, once and in the order of its
//     partition, or an error. It skips nothing.
//  3. Each method returns when its context ends, and within about half a minute if the broker is away.
//  4. No error contains a secret.
package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// Driver returns a Conn, or an error if the configuration does not suit it. It does not connect.
type Driver func(Config) (Conn, error)

// Config says how to reach a broker.
type Config struct {
	Addresses []string    // host:port
	TLS       *tls.Config // nil: without TLS
	TLSFirst  bool        // the handshake comes before the greeting of NATS
	Fence     bool        // NATS fences the sinks of views
	Mechanism string      // Plain, SCRAM256 or SCRAM512; empty without a User
	User      string
	// Password reads the secret of User or, without one, a token. It is called for each login, so a
	// new secret needs no restart. Nil: there is no login.
	Password func() (string, error)
	// URL and PasswordIn take the place of the fields above for a database. PasswordIn returns Password for a file.
	URL        string
	PasswordIn func(file string) func() (string, error)

	// CheckEvery is the time after which a reader looks at its topic again; 0 means CheckEveryDefault.
	CheckEvery time.Duration
}

// The mechanisms of SASL.
const (
	Plain    = "plain"
	SCRAM256 = "scram-sha-256"
	SCRAM512 = "scram-sha-512"
)

// CheckEveryDefault bounds the delay of the first record of a new partition, and of a problem.
const CheckEveryDefault = 10 * time.Second

// Conn is a broker. It connects when it needs to, and is safe for concurrent use. A topic of NATS is
// a stream for reading, and a subject for writing.
type Conn interface {
	Traits() Traits
	// Bounds returns the offsets of a topic. With a time, First has those of the first records that
	// are not older, or End.
	Bounds(ctx context.Context, topic string, since time.Time) (Bounds, error)
	// OpenReader returns the reader of a source. Partitions beyond those of the position begin at
	// their oldest record.
	OpenReader(ctx context.Context, source, topic string, from Position) (Reader, error)
	// OpenWriter returns the writer of a sink. With exactlyOnce it first fences the earlier writers of
	// that sink, and then returns the mark of the last transaction, or the zero Mark.
	OpenWriter(ctx context.Context, sink, topic string, exactlyOnce bool) (Writer, Mark, error)
	// CheckWritable returns an error unless records can be addressed to a topic. It fences nothing.
	CheckWritable(ctx context.Context, topic string) error
	// CreateTopic and DeleteTopic report whether the topic existed. A count of 0 means 1. A topic that
	// existed keeps its settings. Both need Traits.Administers.
	CreateTopic(ctx context.Context, topic string, partitions, replicas int, settings ...Setting) (existed bool, err error)
	DeleteTopic(ctx context.Context, topic string) (existed bool, err error)
	// Close is called after those of the readers and writers.
	Close()
}

// Setting is an entry in the configuration of a topic, such as retention.ms of Kafka.
type Setting struct{ Name, Value string }

// Traits are the differences between brokers.
type Traits struct {
	Transactions bool   // OpenWriter takes exactlyOnce
	Fences       bool   // it takes exactlyOnce, too, but only to fence: see Writer
	ReadOnly     bool   // it has no writers
	Administers  bool   // it creates and deletes topics
	Tombstones   bool   // it has records with a null value, which compaction takes for deletions
	Keys         bool   // its records have keys of their own, and no subjects
	Text         bool   // its keys, values and headers are text, so a record that is not UTF-8 is a dead letter
	Distinct     bool   // its writers repeat no record, so equal records are separate intentions; a topic has one partition
	Owned        bool   // a topic has one source, so OpenReader gets NAME@INSTALLATION if the installation has an id
	HeaderPrefix string // of the attributes of CloudEvents: "ce_" or "ce-"
}

// Reader reads a topic, for one goroutine at a time. After an error it is only closed.
type Reader interface {
	// Read waits until the position moves: by records, by offsets without a record, or by a new
	// partition, stamp, id or warning. The batch has at most a number of records, whose Size is at most bytesMax in all; a
	// larger record comes alone. A reader holds a few MiB beside it, however long the topic is.
	//
	// A call confirms that the earlier batches are durable. The reader may then copy the position to the
	// broker for monitors, and never reads that copy.
	Read(ctx context.Context, recordsMax, bytesMax int) (Batch, error)
	Close()
}

// Writer writes to a topic, for one goroutine at a time. After an error it is only closed.
type Writer interface {
	// Write returns nil when all replicas have the records. Those with one key stay in order, and so do
	// those without a key. With exactlyOnce, the records and the mark are one transaction. After an
	// error, the records may have been written; without a transaction, some of them. See also RefusedError.
	//
	// With Traits.Fences there is no transaction. Each record has the Note of the mark, and is written only if no
	// other writer has written since this one was opened.
	Write(ctx context.Context, records []Record, mark Mark) error
	Close()
}

var (
	// ErrNoTopic is in the error for a topic that does not exist.
	ErrNoTopic = errors.New("the broker has no such topic")
	// ErrPositionLost is in the error of a reader that cannot continue without skipping or repeating
	// records: the id of its topic has changed, or its position is out of range.
	ErrPositionLost = errors.New("the position is lost")
	// ErrNoTransactions is in the error of OpenWriter or Write if the broker denies transactions to the user.
	ErrNoTransactions = errors.New("transactions are denied")
	// ErrNoTransactionLog is in the error of OpenWriter if the broker says that it lacks a topic that transactions need.
	ErrNoTransactionLog = errors.New("the broker does not create an internal topic for transactions")
)

// RefusedError is the error of a write with a record that the target will not take, however often it comes. A
// transaction has then written nothing. Otherwise the records before it are written, and later ones with other keys may be.
type RefusedError struct {
	Index int   // of the first such record
	Cause error // has the remedy at the target
}

// Error implements error.
func (e *RefusedError) Error() string { return e.Cause.Error() }

// Bounds are the offsets of a topic, by partition.
type Bounds struct {
	ID    string   // of the cluster and the topic; a topic that is created again has another one
	First []uint64 // of the oldest record, or End
	End   []uint64 // behind the last committed record

	Replaces bool // First also passes records that newer ones have replaced
	// Checked is set by a broker that can be restored to an earlier state. The offsets from it on may then have other
	// records than those that were read.
	Checked []uint64 `json:",omitempty"`
	// Unread is the offset from which no source of this installation has taken records; nil: unknown. No broker sets it.
	Unread *uint64 `json:",omitempty"`
}

// Position is the place of a reader. It is stored.
type Position struct {
	ID   string   // see Bounds; never empty for a reader
	Next []uint64 // offsets, by partition
	// Stamps describe the last record that was read in each partition, so that a reader can judge later changes of
	// the topic. Only the driver knows their meaning. A stamp that is 0 or missing is unknown.
	Stamps []uint64
	// Held has the partitions that a reader leaves out. It never has all.
	Held []uint64
	Past Past // only with Traits.Distinct
}

// Fields implements codec.Noun.
func (p *Position) Fields(v *codec.Visitor) {
	v.Text(1, &p.ID)
	v.Numbers(2, &p.Next)
	v.Numbers(1000, &p.Stamps)
	v.Numbers(1001, &p.Held)
	p.Past.fields(v)
}

// Batch is the result of a Read. The caller may keep it.
type Batch struct {
	Records []Record
	Next    []uint64 // the position behind them, of all partitions
	Stamps  []uint64 // of that position
	Notice  string   // for the log; may be empty
	Warning string   // the source shows it as a problem until the next batch, and continues

	// ID replaces that of the position, unless it is empty. A driver may know its topic under a new one. It is not encoded.
	ID string
}

// Fields implements codec.Noun.
func (b *Batch) Fields(v *codec.Visitor) {
	codec.Repeated(v, 1, &b.Records)
	v.Numbers(2, &b.Next)
	v.Numbers(1000, &b.Stamps)
	v.Text(1001, &b.Notice)
	v.Text(1819, &b.Warning)
}

// Record is a record of Kafka, a message of NATS, or the request of a webhook. It is stored.
type Record struct {
	Partition uint32   // a writer ignores it
	Offset    uint64   // likewise
	Time      msg.Time // likewise
	Key       []byte   // empty: see EmptyKey. For NATS a reader sets it to the subject, and a writer only orders by it
	Value     []byte
	Null      bool         // the value is null, not empty
	Headers   []msg.Header // as the broker has them
	ID        string       // lets a broker drop a repeat, if it can; of a webhook: the id of its delivery

	EmptyKey    bool     // the key is empty, not null
	NullHeaders []uint64 // ascending indexes of the headers whose values are null, not empty

	Distinct bool // it repeats no other record; a source sets it
}

// Fields implements codec.Noun.
func (r *Record) Fields(v *codec.Visitor) {
	codec.Number(v, 1, 32, &r.Partition)
	codec.Number(v, 2, 64, &r.Offset)
	v.Time(3, &r.Time)
	v.Bytes(4, &r.Key)
	v.Bytes(5, &r.Value)
	v.Bool(6, &r.Null)
	v.Headers(7, &r.Headers)
	v.Text(8, &r.ID)
	v.Bool(1000, &r.EmptyKey)
	v.Numbers(1001, &r.NullHeaders)
	v.Bool(1810, &r.Distinct)
}

// HasKey reports whether the key is not null.
func (r *Record) HasKey() bool { return len(r.Key) > 0 || r.EmptyKey }

// Size returns about the number of bytes of the stored record.
func (r *Record) Size() int {
	size := 32 + len(r.Key) + len(r.Value) + len(r.ID)
	for _, h := range r.Headers {
		size += 8 + len(h.Name) + len(h.Value)
	}
	return size
}

// Mark is the progress of a sink, as its broker has it.
type Mark struct {
	Next uint64 // number of the first event that is not written
	Note string // at most 200 bytes
}
