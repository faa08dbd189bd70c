package registry

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Kind describes the registry.
func Kind() msg.Kind { panic("unbuilt") }

// Turn runs a handler of the registry.
func Turn(t *msg.Turn) *msg.Outcome { panic("unbuilt") }

// Follower has a recent Table. It is safe for concurrent use.
type Follower struct{}

// NewFollower returns a Follower. It sends nothing yet.
func NewFollower(d invoke.Door) *Follower { panic("unbuilt") }

// Run watches the registry until ctx ends. It tries again after errors.
func (f *Follower) Run(ctx context.Context) { panic("unbuilt") }

// Refresh returns a table with all changes that were answered before the call.
func (f *Follower) Refresh(ctx context.Context) (*Table, *msg.Error) { panic("unbuilt") }

// Find is Table.Find, with one Refresh after a miss. The error is not_found, or that of the door.
func (f *Follower) Find(ctx context.Context, id, service, handler string) (*Deployment, *Handler, *msg.Error) {
	panic("unbuilt")
}
