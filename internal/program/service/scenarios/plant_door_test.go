//go:build integration

package scenarios

import (
	"context"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// request returns the reply to a request. Like a server, it makes the plan that a restart needs.
func (p *plant) request(q msg.Request) msg.Reply {
	p.t.Helper()
	if q.Operation == msg.OperationRestart {
		return translate.Restart(p.t.Context(), plantDoor{p}, &q)
	}
	return p.askPartition(q)
}

// plantDoor is the translate.Door of a plant.
type plantDoor struct{ p *plant }

func (d plantDoor) Do(_ context.Context, q *msg.Request) msg.Reply { return d.p.askPartition(*q) }

func (d plantDoor) Describe() program.Description { return d.p.program.Describe() }
