// Package fold computes the protocol's journal and the next steps from the deliveries of an invocation.
//
// Invariants:
//
//  1. A fold depends only on the run's id, its number, and the times and deliveries of its entries.
//  2. No command takes effect while an earlier change of state has no reply.
//  3. A Cursor returns only recorded notifications, and none after the batch of another attempt.
package fold

import (
	"errors"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Kind describes the workflow.
func Kind(retention time.Duration) msg.Kind { panic("unbuilt") }

// Fold is the state of a run after some entries. The zero value has none.
type Fold struct{}

// Turn folds the entries of t.State that f lacks, and then t.Deliveries.
func (f *Fold) Turn(t *msg.Turn) *msg.Outcome { panic("unbuilt") }

// Bytes returns about how much memory the fold keeps.
func (f *Fold) Bytes() int { panic("unbuilt") }

// Query answers each turn that is a check, or has another mode than msg.ModeWorkflow.
func Query(t *msg.Turn) *msg.Outcome { panic("unbuilt") }

// The reasons for which an attempt hangs up.
var (
	ErrPaused     = errors.New("the invocation is paused")
	ErrSuperseded = errors.New("the attempt was superseded") // by a batch, a refusal, or the end of its task or run
)

// Cursor is the stepped part of one attempt. It has a fold of its own.
type Cursor struct{}

// NewCursor returns the cursor of an attempt with a random token.
func NewCursor(t *msg.TaskRun, token [16]byte) *Cursor { panic("unbuilt") }

// Watch returns the request for the next change of the run. The first one does not wait.
func (c *Cursor) Watch() *msg.Request { panic("unbuilt") }

// Observe folds the new entries in a reply to Watch that has no error. Batches of others count only after Begin.
func (c *Cursor) Observe(r *msg.Reply) error { panic("unbuilt") }

// Settled reports whether the last batch was accepted, and no change of state lacks its reply.
func (c *Cursor) Settled() bool { panic("unbuilt") }

// Replay is the beginning of an attempt.
type Replay struct {
	Input      *invoke.Input
	Deployment string // empty before the first accepted batch
	Seed       uint64
	Retries    uint32         // failed attempts of the task since a batch had a command or proposal
	Since      msg.Time       // of that batch, or of the task
	Journal    []frames.Frame // from Input on
}

// Begin returns the replay. The attempt calls it once, when Settled, and reads the state afterwards.
func (c *Cursor) Begin() Replay { panic("unbuilt") }

// News returns the notifications since Begin or the last call, with an Ack in place of each result that this attempt
// has proposed with FlagAck. They count as seen: the attempt must not call it after it has decided to end the request.
func (c *Cursor) News() []frames.Frame { panic("unbuilt") }

// Check decodes the next frame of the service, which is no Error and no AwaitingOn. It returns an error if the frame
// breaks the protocol, has a scope, or exceeds a limit of the journal. Such a frame must not be in a batch.
func (c *Cursor) Check(f frames.Frame) (*frames.Command, error) { panic("unbuilt") }

// Seal sets Task, Attempt, Token, Number, First and Seen of the next batch, and encodes it. The cursor must be Settled.
func (c *Cursor) Seal(b *invoke.Batch) msg.Payload { panic("unbuilt") }
